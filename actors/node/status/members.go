package status

import (
	"chronik/actors/health/doctor"
	"chronik/actors/node/core"
	"chronik/actors/peers/discovery"
	"chronik/cluster/metafsm"
)

// members returns the settings of the running members. Absent ones are left out: a node that
// replaces one has its name and often its addresses.
func (x *Monitor) members(image *metafsm.Image) (out []doctor.Member) {
	view := x.Peers.View()
	for _, b := range image.Brokers() {
		e, known := view.Find(b.Name)
		if !known || e.State != discovery.Alive || e.BootEpoch != b.BootEpoch {
			continue
		}
		m := doctor.Member{ID: b.ID, Name: core.LabelOf(b), Addrs: []string{e.RaftAddr}, ClusterName: e.ClusterName, Protection: doctor.Protection(e.Protection)}
		for _, l := range b.Listeners {
			m.Addrs = append(m.Addrs, core.HostPort(l))
		}
		out = append(out, m)
	}
	return out
}
