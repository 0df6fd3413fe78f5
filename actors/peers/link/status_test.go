package link

import (
	"strconv"

	"chronik/cluster/raft"
)

// Traffic is what a peer's lane has carried.
type Traffic struct {
	Lane       string
	Generation uint64 // of the connection, 0 if there is none
	Queued     int64  // bytes of the window in use
}

// Status is how a link is doing.
type Status struct {
	Peer  string
	Up    bool
	RTTms string
	Lanes [raft.Lanes]Traffic
}

// Status returns how the links are doing, by peer name.
func (n *Network) Status() []Status {
	var out []Status
	for _, p := range n.sortedPeers() {
		s := Status{Peer: p.name, Up: p.up.Load(), RTTms: strconv.FormatFloat(float64(p.rtt.Load())/1e6, 'f', 3, 64)}
		for i := range s.Lanes {
			s.Lanes[i].Lane = raft.Lane(i).String()
			if o := p.lanes[i].Load(); o != nil {
				s.Lanes[i].Generation, s.Lanes[i].Queued = o.gen, o.out.used()
			}
		}
		out = append(out, s)
	}
	return out
}
