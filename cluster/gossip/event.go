package gossip

// Member is the last known state of another node.
type Member struct {
	Node
	Addr string // host:port of its gossip
}

// Event is one of *Seen, *Changed, *Gone, *Refused, *Stranger and *Conflict. Receivers own it.
type Event interface{ event() }

type (
	// Seen is a node that has become visible: it is new, has returned, or is no longer rejected.
	Seen struct {
		Seq    uint64 // orders Seen, Changed and Gone of one Gossip
		Member Member
	}
	// Changed is a node with new attributes; a higher boot epoch means that it has restarted.
	Changed struct {
		Seq    uint64
		Member Member
	}
	// Gone is a node that left, stopped answering, or turned out to be foreign.
	Gone struct {
		Seq     uint64
		Member  Member // as last heard of
		Foreign bool   // it belongs to another cluster
	}
	// Refused is a node that was rejected. Repeated rejections are rate-limited.
	Refused struct {
		Peer   string // name, empty if unknown
		Addr   string
		Reason string // for display
	}
	// Stranger is a live node of another cluster than ours. It is reported each time that
	// an exchange shows it.
	Stranger struct {
		Name      string
		ClusterID string
	}
	// Conflict is another process that uses this node's name.
	Conflict struct {
		Name   string
		Ours   string // gossip address
		Theirs string
		Fatal  bool // this process is the newer one: peers reject it, and it must exit
	}
)

func (*Seen) event()     {}
func (*Changed) event()  {}
func (*Gone) event()     {}
func (*Refused) event()  {}
func (*Stranger) event() {}
func (*Conflict) event() {}
