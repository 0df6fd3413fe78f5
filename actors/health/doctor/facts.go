// Package doctor turns facts about a node into health findings. It reads no clock and does no I/O:
// the caller collects [Facts] and passes them to [Record.Examine], which reports the symptoms that
// have lasted long enough. [Merge] combines the findings of several nodes. The thresholds are in
// limits.go.
package doctor

import (
	"time"

	"chronik/actors/runtime"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/quota"
	"chronik/actors/shards/retention"
	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

// Facts is a snapshot of a node's state.
type Facts struct {
	Now      time.Time
	Node     int32             // broker id
	Names    Names             // configured names
	Actors   []Actor           // backlogged for longer than [HotAfter]
	Requests []conn.Unanswered // without a response for longer than [AnswerAfter]
	Credits  Credits
	Shards   []Shard
	Groups   []Group
	// Transactions lists the transactions that should have completed.
	Transactions []Transaction
	Disk         Disk
	Clock        Clock
	// Compaction lists the partitions whose compaction is stuck.
	Compaction []retention.Stall
	// Throttled lists the clients that quotas have throttled in the last minute, the most throttled
	// first.
	Throttled []quota.Throttling
	// Certificates has one entry for each of the node's TLS servers.
	Certificates []Certificate
	// Weaknesses lists the known security problems.
	Weaknesses []Weakness
	// Members are the running members of the cluster, this node included.
	Members []Member
	Memory  Memory
	Racks   Racks
	// Unworkable lists the stored configurations that cannot work.
	Unworkable []adminapi.Finding
	// WithoutThem is the advice for a shard that has permanently lost its quorum.
	WithoutThem string
	// Unreached lists the peers to which this node has no link.
	Unreached []Peer
	// Unready is the longest time for which a shard has been led here without being ready.
	Unready time.Duration
}

// Peer is another node.
type Peer struct {
	ID   int32
	Name string
	Via  int32 // a node that is linked to both this node and the peer; 0 for none
}

// Actor is an actor with a backlog.
type Actor struct {
	Name  string
	Cause runtime.Cause
	// Waited is the age of its oldest message or the duration of its current turn, whichever is
	// longer.
	Waited time.Duration
}

// Credits describes the memory reserved for client requests, in bytes.
type Credits struct {
	InUse int64
	// Held is the part that in-flight requests account for. The two values are not read atomically,
	// so on a busy node they differ slightly in either direction.
	Held int64
}

// Shard is the state of one of the cluster's shards. Replication progress is known only if this
// node leads it.
type Shard struct {
	adminapi.Shard
	Leaderless string   // describes the missing leader; empty if there is one
	Lost       bool     // there is no leader because a quorum of voters is unreachable
	Away       []int32  // the unreachable voters, if there is no leader
	Faults     []string // describe corrupt or diverged replicas
	// Waited is the age of this node's oldest unresolved proposal.
	Waited time.Duration
}

// Group is a non-empty consumer group that this node coordinates.
type Group struct {
	groupfsm.Status
	// Behind lists the partitions that have unread records but no recent offset commit.
	Behind []groupfsm.Commit
}

// Transaction is a transaction that should have completed. Either it is decided and some partitions
// do not accept its marker, or it is hanging: open in a partition with no coordinator to end it.
type Transaction struct {
	ID         string // the transactional id; empty if it hangs
	Commit     bool   // the outcome, if it is decided
	Producer   int64  // the producer id of a hanging transaction
	Offset     int64  // the first offset of a hanging transaction
	Since      time.Time
	Partitions []adminapi.TopicPartitions
}

// Disk describes the latency and free space of the disk that holds the write-ahead log.
type Disk struct {
	Full    bool          // free space is so low that the node rejects writes
	Fsync   time.Duration // mean fsync time since the last check; 0 for none
	Writing time.Duration // duration of the write in flight; 0 for none
}
