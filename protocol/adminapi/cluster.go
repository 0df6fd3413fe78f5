package adminapi

import (
	"fmt"
	"time"
)

// Cluster is the answer of GET /api/v1/cluster. Other programs read it: fields
// keep their names and meaning, and new ones may be added. Lists are never null.
type Cluster struct {
	ClusterID  string `json:"cluster_id"`
	Node       int32  `json:"node"`       // broker id of the node that answers
	Controller int32  `json:"controller"` // broker id of the metadata's leader, -1 if it is not known
	// MetadataVersion is the Raft index of the last change of the metadata that
	// the answering node has applied.
	MetadataVersion uint64 `json:"metadata_version"`
	// Level is the finalized level of the cluster's formats (R5), UpgradeTo the
	// highest one that all nodes support.
	Level      uint32  `json:"level"`
	UpgradeTo  uint32  `json:"upgrade_to"`
	Topics     int     `json:"topics"`
	Partitions int     `json:"partitions"`
	Nodes      []Node  `json:"nodes"`  // by id
	Shards     []Shard `json:"shards"` // by id
	Moves      []Move  `json:"moves"`  // partitions on their way between shards
	// Problems says in words what a person should know or do something about,
	// the worst first; empty if all is well.
	Problems []string `json:"problems"`
	// Notes say what is missing in the answer, because a node did not give it.
	Notes []string `json:"notes"`
}

// Node is a registered broker.
type Node struct {
	ID         int32  `json:"id"`
	Name       string `json:"name"`  // in Raft's memberships
	Label      string `json:"label"` // what people call it: its --name, or its address for Kafka clients
	Rack       string `json:"rack"`
	Fenced     bool   `json:"fenced"`   // away: gets no leaders, replicas or clients
	Cordoned   bool   `json:"cordoned"` // drained: gets no leaders, replicas or partitions
	KafkaAddr  string `json:"kafka_addr"`
	RaftAddr   string `json:"raft_addr"`   // empty: not heard of
	GossipAddr string `json:"gossip_addr"` // empty: not heard of
	AdminAddr  string `json:"admin_addr"`  // empty: not heard of
	// Gossip is alive, gone (does not answer), left (said goodbye), remembered
	// (not met since the answering node started) or unknown.
	Gossip    string     `json:"gossip"`
	BootEpoch uint64     `json:"boot_epoch"` // of its registration; grows with each start
	Version   string     `json:"version"`    // of its program, empty if it does not say
	LinkUp    bool       `json:"link_up"`    // the answering node reaches it; true for itself
	LastSeen  *time.Time `json:"last_seen"`  // last news of it in gossip; null for never
	MaxLevel  uint32     `json:"max_level"`  // highest level that its program supports
	Leads     int        `json:"leads"`      // data and coordination shards that it leads
	Preferred int        `json:"preferred"`  // those that it is the preferred leader of
	Replicas  int        `json:"replicas"`   // of all shards
}

// Shard is a Raft group with the partitions that it carries.
type Shard struct {
	ID   uint64 `json:"id"`
	Kind string `json:"kind"` // meta, coordination or data
	// Factor is how many voters it wants.
	Factor int    `json:"factor"`
	Level  uint32 `json:"level"`  // what its own machine may do; follows the cluster's
	Leader int32  `json:"leader"` // broker id, -1 if none is known
	Term   uint64 `json:"term"`   // Raft term of the leader, 0 if it is not known
	// Preferred is the broker id of the preferred leader, -1 for the metadata
	// shard, which has none.
	Preferred  int32 `json:"preferred"`
	Partitions int   `json:"partitions"`
	// LastIndex is the last entry in the leader's log, CommitIndex the last one
	// that a majority holds. Null if the leader did not tell.
	LastIndex   *uint64   `json:"last_index"`
	CommitIndex *uint64   `json:"commit_index"`
	Replicas    []Replica `json:"replicas"` // preferred leader first
	// Divided are broker ids of replicas that have different states while no
	// majority says which is right.
	Divided []int32 `json:"divided"`
}

// Replica is a member of a shard. What only the leader knows is null if it did
// not tell.
type Replica struct {
	Node       int32   `json:"node"`
	Replica    uint64  `json:"replica"`     // id within the shard, never used again
	Role       string  `json:"role"`        // voter, non-voter or leaving
	MatchIndex *uint64 `json:"match_index"` // entries up to here are known to be on its disk
	LagEntries *uint64 `json:"lag_entries"` // what it lacks of the leader's log
	InSync     *bool   `json:"in_sync"`     // answers and lacks no more than what is on its way
	// Damaged is the number of partitions that it cannot serve, because their
	// files there are damaged. It does not lead meanwhile if another one can.
	Damaged int `json:"damaged"`
	// Diverged tells that its state differs from what most others have: it serves
	// nothing.
	Diverged bool `json:"diverged"`
	// Fill is the copy of the shard's state that is on its way to the replica, null
	// if there is none.
	Fill *Fill `json:"fill"`
}

// Fill is how far a copy of a shard's state is.
type Fill struct {
	BytesDone  int64    `json:"bytes_done"`
	BytesTotal int64    `json:"bytes_total"` // about
	ETASeconds *float64 `json:"eta_seconds"` // null if not known yet
}

// Move is a partition on its way to another shard. What only the node that leads
// the new shard knows is null if it did not tell.
type Move struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      uint64 `json:"from"`  // shard
	To        uint64 `json:"to"`    // shard
	Phase     string `json:"phase"` // pulling or sealed
	// BytesDone are in the new shard, of about BytesTotal.
	BytesDone      *int64   `json:"bytes_done"`
	BytesTotal     *int64   `json:"bytes_total"`
	BytesPerSecond *float64 `json:"bytes_per_second"`
	ETASeconds     *float64 `json:"eta_seconds"` // at that rate; null if it stands still
	Problem        string   `json:"problem"`     // why the last step failed, empty if it did not
}

// Change is a request to POST /api/v1/cluster/ACTION. Fields that an action has
// no use for are ignored.
type Change struct {
	Action string `json:"-"`
	Shard  uint64 `json:"shard"`
	// Node is a broker id in digits, or a node name.
	Node   string `json:"node"`
	Force  bool   `json:"force"`
	DryRun bool   `json:"dry_run"`
}

// The actions.
const (
	ActionTransfer  = "transfer-leader" // Shard to Node, which becomes its preferred leader
	ActionDrain     = "drain"           // Node of its leaders and of the replicas that others can take; it gets nothing new
	ActionUndrain   = "undrain"         // Node, which may get leaders and replicas again
	ActionRemove    = "remove"          // Node from the cluster; a running one only with Force
	ActionRebalance = "rebalance"       // leaders, and bytes by moving partitions
	ActionUpgrade   = "upgrade"         // finalizes the highest level that all nodes support
)

// Progress answers a Change. Changes take their time and a request only takes
// the next steps: it is to be repeated until Done, by anybody, at any node.
type Progress struct {
	Done bool `json:"done"`
	// Steps are what this request did, with DryRun what it would have done.
	Steps []string `json:"steps"`
	// Waiting says what has to happen before the next steps.
	Waiting []string `json:"waiting"`
}

// Refusal is an error that repeating does not cure: the change would do harm, or
// makes no sense. It is answered with status 409, other errors with 503.
type Refusal struct{ Reason string }

// Refuse returns a [Refusal].
func Refuse(format string, a ...any) error { return &Refusal{Reason: fmt.Sprintf(format, a...)} }

// Error returns the sentence.
func (r *Refusal) Error() string { return r.Reason }

// HTTPStatus returns 409.
func (*Refusal) HTTPStatus() int { return statusConflict }
