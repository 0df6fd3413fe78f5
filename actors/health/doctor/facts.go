// Package doctor judges how a node gets on. It holds no clock and asks nobody: facts
// go in, findings come out. What a symptom is and how long it must last stands in
// limits.go; [Record] remembers since when it is seen.
package doctor

import (
	"time"

	"chronik/actors/runtime"
	"chronik/actors/serve/conn"
	"chronik/actors/shards/retention"
	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

// Facts are what a node knows about itself at one moment.
type Facts struct {
	Now      time.Time
	Node     int32             // broker id
	Actors   []Actor           // that are waited for longer than [HotAfter]
	Requests []conn.Unanswered // that wait longer than [AnswerAfter]
	Credits  Credits
	Shards   []Shard
	Groups   []Group
	// Transactions are those that should have ended.
	Transactions []Transaction
	Disk         Disk
	Clock        Clock
	// Compaction lists the partitions whose compaction is stuck.
	Compaction []retention.Stall
	// Certificates are those that the node shows.
	Certificates []Certificate
	// Weaknesses are the security problems that the node knows of.
	Weaknesses []Weakness
	// Members are the running members of the cluster, this node included.
	Members []Member
	Memory  Memory
	Racks   Racks
	// WithoutThem says how to go on if the majority of a shard never comes back.
	WithoutThem string
	// Unreached are the nodes to which this one has no link.
	Unreached []Peer
	// Unready is how long a shard has been led here without being ready to serve.
	Unready time.Duration
}

// Peer is another node.
type Peer struct {
	ID   int32
	Name string
	Via  int32 // a node that has links to both, 0 for none
}

// Actor is one that somebody waits for.
type Actor struct {
	Name  string
	Cause runtime.Cause
	// Waited is how long its first message waits or its turn lasts, the longer.
	Waited time.Duration
}

// Credits are those for the bytes of requests.
type Credits struct {
	InUse int64
	// Held are those that requests in flight account for. The two are not read at
	// the same moment: on a busy node they differ a little, in both directions.
	Held int64
}

// Shard is one of the cluster's. What only its leader knows is there if that is
// this node.
type Shard struct {
	adminapi.Shard
	Leaderless string   // says that there is no leader, else empty
	Lost       bool     // it has none because a majority of its voters is away
	Away       []int32  // its voters that are away, if it has no leader
	Faults     []string // say what is wrong with its replicas' files and states
	// Waited is how long the oldest proposal of this node has had no outcome.
	Waited time.Duration
}

// Group is a consumer group with members that this node coordinates.
type Group struct {
	groupfsm.Status
	// Behind are those of its quiet partitions that have records for it.
	Behind []groupfsm.Commit
}

// Transaction is one that should have ended: it is decided and some partitions do not take that,
// or it hangs in a partition and nobody will end it.
type Transaction struct {
	ID         string // the transactional id; empty if it hangs
	Commit     bool   // the outcome, if it is decided
	Producer   int64  // of one that hangs
	Offset     int64  // where that begins
	Since      time.Time
	Partitions []adminapi.TopicPartitions
}

// Disk is how fast the write-ahead log's disk is, and if there is room on it.
type Disk struct {
	Full    bool          // too little is free: the node refuses records
	Fsync   time.Duration // mean of those that ended since the last look, 0 for none
	Writing time.Duration // how long the write under way has lasted, 0 for none
}
