package adminapi

import "time"

// Diagnosis holds a node's findings about itself and the shards that it leads. The diagnoses of
// all nodes together cover the cluster.
type Diagnosis struct {
	Node     int32     `json:"node"`     // broker id
	Name     string    `json:"name"`     // internal node name
	Label    string    `json:"label"`    // configured name, or the Kafka address if the node has none
	Peers    []Peer    `json:"peers"`    // the other nodes of the cluster
	Findings []Finding `json:"findings"` // empty if the node is healthy
}

// Peer is another node of the cluster.
type Peer struct {
	ID        int32  `json:"id"`         // broker id
	Name      string `json:"name"`       // internal node name
	Label     string `json:"label"`      // configured name, or the Kafka address if the node has none
	AdminAddr string `json:"admin_addr"` // address of the admin API; empty if unknown
}

// The kinds of findings, causes before their effects.
const (
	KindSilentNode      = "silent-node"         // a node does not report its health
	KindMisconfigured   = "misconfigured"       // settings conflict with other nodes, the cluster or the machine
	KindCutLink         = "cut-link"            // two nodes cannot reach each other
	KindFullDisk        = "full-disk"           // writes are rejected because the disk is full
	KindSlowDisk        = "slow-disk"           // fsyncs are slow
	KindStuckActor      = "stuck-actor"         // an actor does not handle its messages
	KindDamaged         = "damaged"             // a replica's files or state are corrupt
	KindLeaderless      = "leaderless"          // a shard has no leader
	KindLostAppend      = "lost-append"         // a proposed append has no result
	KindLostRequest     = "lost-request"        // a client request has no response
	KindCreditLeak      = "credit-leak"         // credits are held although no request uses them
	KindWrongClock      = "wrong-clock"         // the wall clock jumped or was never set
	KindUnderReplicated = "under-replicated"    // too few replicas are in sync
	KindRackQuorum      = "rack-quorum"         // shards would lose their quorum if one rack failed
	KindHotMailbox      = "hot-mailbox"         // an actor receives more messages than it can handle
	KindHangingTxn      = "hanging-transaction" // a transaction does not complete
	KindStuckCompaction = "stuck-compaction"    // a partition's compaction is due and makes no progress
	KindThrottled       = "throttled"           // a quota holds a client back most of the time
	KindStalledGroup    = "stalled-group"       // a consumer group makes no progress
	KindCertificate     = "certificate"         // a certificate or CRL expires, or cannot be used
	KindInsecure        = "insecure"            // a secured cluster has a gap in its protection
)

// Finding is a detected health problem.
type Finding struct {
	Kind    string            `json:"kind"`              // category, such as leaderless or slow-disk
	Subject string            `json:"subject"`           // the affected actor, shard, group, client or node
	Nodes   []int32           `json:"nodes"`             // broker ids of the nodes that report it
	Since   time.Time         `json:"since,omitzero"`    // start of the problem; omitted if unknown
	Problem string            `json:"problem"`           // description for operators
	Advice  string            `json:"advice"`            // recommended action
	Shard   uint64            `json:"shard"`             // the affected shard; 0 for none
	Shards  []uint64          `json:"shards,omitempty"`  // the affected shards, if there are several
	Missing []int32           `json:"missing,omitempty"` // broker ids of the unreachable nodes that cause it
	Topics  []TopicPartitions `json:"topics"`            // affected topics, at most 100
	Groups  []string          `json:"groups"`            // affected groups, at most 100
	Actor   *ActorState       `json:"actor"`             // state of a stuck actor; otherwise null
}

// TopicPartitions lists partitions of one topic.
type TopicPartitions struct {
	Topic      string  `json:"topic"`      // topic name
	Partitions []int32 `json:"partitions"` // sorted partition indexes
}

// ActorState is the mailbox and stack of an actor.
type ActorState struct {
	Depth    int              `json:"depth"`    // number of queued messages
	Messages []MailboxMessage `json:"messages"` // queued messages by type
	Stack    string           `json:"stack"`    // stack trace; empty while no worker runs the actor
}

// MailboxMessage summarizes the queued messages of one type.
type MailboxMessage struct {
	Type          string  `json:"type"`           // Go type of the messages
	Count         int     `json:"count"`          // number of messages
	WaitedSeconds float64 `json:"waited_seconds"` // upper bound on how long the first one has waited
}
