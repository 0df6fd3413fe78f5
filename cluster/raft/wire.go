package raft

// Lane identifies the connection to a peer over which a frame travels. A backlog in one lane does
// not delay another.
type Lane uint8

// The lanes.
const (
	// LaneUrgent carries small, latency-sensitive messages: votes, heartbeats, read indexes and
	// responses.
	LaneUrgent Lane = iota
	// LaneLog carries log entries, in order: every Replicate, also an empty
	// one, because one that overtakes the entries before it is rejected and
	// makes the leader send everything since the last reply again.
	LaneLog
	// LaneSnapshot carries the pieces of snapshots, of about 2 MiB each.
	LaneSnapshot
	// Lanes is the number of lanes.
	Lanes = 3
)

// String returns the lane's name for logs and metrics.
func (l Lane) String() string {
	switch l {
	case LaneUrgent:
		return "urgent"
	case LaneLog:
		return "log"
	case LaneSnapshot:
		return "snapshot"
	default:
		return "unknown"
	}
}

// Frame is the unit of Post: the concatenation of Bufs. The buffers must not be modified after
// Post; they reference the commands of log entries without copying them.
type Frame struct {
	Lane Lane
	Bufs [][]byte
}

// Bytes returns the length of the frame.
func (f Frame) Bytes() int {
	n := 0
	for _, b := range f.Bufs {
		n += len(b)
	}
	return n
}

// Wire is the transport between nodes that Raft uses.
type Wire interface {
	// Post queues a frame for the named peer. It never blocks and may be called from any goroutine.
	// Frames that one goroutine posts to one lane are not reordered. It returns false if the frame
	// was dropped because the peer is unknown or disconnected or the lane's byte window is full.
	// Raft retransmits what it needs.
	Post(peer string, f Frame) bool
}
