package adminapi

import "time"

// Diagnosis is the answer of GET /api/v1/doctor: what the node knows to be wrong
// with itself and with the shards that it leads. The whole cluster's is that of all
// nodes together.
type Diagnosis struct {
	Node     int32     `json:"node"` // broker id
	Name     string    `json:"name"`
	Peers    []Peer    `json:"peers"`    // the other nodes of the cluster
	Findings []Finding `json:"findings"` // empty if all is well
}

// Peer is another node, and where it can be asked.
type Peer struct {
	ID        int32  `json:"id"`
	Name      string `json:"name"`
	AdminAddr string `json:"admin_addr"` // empty: not heard of
}

// The kinds of findings, causes before what they lead to.
const (
	KindSilentNode      = "silent-node"         // it does not tell how it is
	KindMisconfigured   = "misconfigured"       // settings conflict with other nodes or with the machine
	KindCutLink         = "cut-link"            // two nodes do not reach each other
	KindFullDisk        = "full-disk"           // records are refused for want of space
	KindSlowDisk        = "slow-disk"           // fsyncs take long
	KindStuckActor      = "stuck-actor"         // an actor does not handle its messages
	KindDamaged         = "damaged"             // files or state of a replica
	KindLeaderless      = "leaderless"          // a shard has no leader
	KindLostAppend      = "lost-append"         // what was proposed has no outcome
	KindLostRequest     = "lost-request"        // a client waits for an answer
	KindCreditLeak      = "credit-leak"         // credits are held by no request
	KindWrongClock      = "wrong-clock"         // the machine's clock was set, or never
	KindUnderReplicated = "under-replicated"    // fewer replicas in sync than there should be
	KindRackQuorum      = "rack-quorum"         // shards would lose their quorum with one rack
	KindHotMailbox      = "hot-mailbox"         // an actor gets more than it can handle
	KindHangingTxn      = "hanging-transaction" // a transaction does not end
	KindStuckCompaction = "stuck-compaction"    // a partition's compaction is due and makes no progress
	KindStalledGroup    = "stalled-group"       // a consumer group does not get on
	KindCertificate     = "certificate"         // a certificate or CRL expires, or cannot be used
	KindInsecure        = "insecure"            // a secured cluster has a gap in its protection
)

// Finding is something that is wrong.
type Finding struct {
	Kind string `json:"kind"`
	// Subject is what it is found in: an actor, a shard, a group, a client, a node.
	Subject string    `json:"subject"`
	Nodes   []int32   `json:"nodes"`          // broker ids of those who found it
	Since   time.Time `json:"since,omitzero"` // left out if nobody knows
	Problem string    `json:"problem"`        // a sentence
	Advice  string    `json:"advice"`         // what to do about it
	Shard   uint64    `json:"shard"`          // 0 if it is none's
	// Shards are those of a finding that several have in common.
	Shards []uint64 `json:"shards,omitempty"`
	// Missing are the nodes without which it would not be.
	Missing []int32 `json:"missing,omitempty"`
	// Topics and Groups are hurt by it; of either at most 100 are named.
	Topics []TopicPartitions `json:"topics"`
	Groups []string          `json:"groups"`
	Actor  *ActorState       `json:"actor"` // of a stuck actor, else null
}

// TopicPartitions are partitions of one topic, in order.
type TopicPartitions struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// ActorState is what an actor does, and what waits for it.
type ActorState struct {
	Depth    int              `json:"depth"` // messages that wait
	Messages []MailboxMessage `json:"messages"`
	Stack    string           `json:"stack"` // empty while no worker runs it
}

// MailboxMessage are the waiting messages of one type.
type MailboxMessage struct {
	Type          string  `json:"type"`
	Count         int     `json:"count"`
	WaitedSeconds float64 `json:"waited_seconds"` // the first one, at most
}
