package adminapi

import "time"

// Cluster describes the nodes and shards of a cluster. Its lists are never null.
type Cluster struct {
	ClusterID       string   `json:"cluster_id"`       // Kafka cluster id
	Node            int32    `json:"node"`             // broker id of the responding node
	Controller      int32    `json:"controller"`       // broker id of the metadata shard's leader; -1 if unknown
	MetadataVersion uint64   `json:"metadata_version"` // Raft index of the last metadata change that the responding node applied
	Level           uint32   `json:"level"`            // finalized feature level (R5)
	UpgradeTo       uint32   `json:"upgrade_to"`       // highest feature level that all nodes support
	Topics          int      `json:"topics"`           // number of topics
	Partitions      int      `json:"partitions"`       // number of partitions
	Nodes           []Node   `json:"nodes"`            // sorted by id
	Shards          []Shard  `json:"shards"`           // sorted by id
	Moves           []Move   `json:"moves"`            // partitions that are moving between shards
	Problems        []string `json:"problems"`         // what needs an operator's attention, most severe first
	Notes           []string `json:"notes"`            // what is missing because a node did not respond
}

// Node is a registered broker.
type Node struct {
	ID         int32  `json:"id"`          // broker id
	Name       string `json:"name"`        // name in Raft memberships
	Label      string `json:"label"`       // display name: the node's --name, or its Kafka address
	Rack       string `json:"rack"`        // rack; empty if none is set
	Fenced     bool   `json:"fenced"`      // the node is down and gets no leaders, replicas or clients
	Cordoned   bool   `json:"cordoned"`    // the node is drained and gets no leaders, replicas or partitions
	KafkaAddr  string `json:"kafka_addr"`  // address for Kafka clients
	RaftAddr   string `json:"raft_addr"`   // address for replication; empty if unknown
	GossipAddr string `json:"gossip_addr"` // address for gossip; empty if unknown
	AdminAddr  string `json:"admin_addr"`  // address of the admin API; empty if unknown
	// Gossip is the gossip state: alive, gone (unresponsive), left (shut down gracefully),
	// remembered (not seen since the responding node started) or unknown.
	Gossip    string     `json:"gossip"`
	BootEpoch uint64     `json:"boot_epoch"` // epoch of the registration; increases with each start
	Version   string     `json:"version"`    // version of the binary; empty if unknown
	LinkUp    bool       `json:"link_up"`    // the responding node reaches this node; true for itself
	LastSeen  *time.Time `json:"last_seen"`  // last gossip update; null if there was none
	MaxLevel  uint32     `json:"max_level"`  // highest feature level that the binary supports
	Leads     int        `json:"leads"`      // number of data and coordination shards that the node leads
	Preferred int        `json:"preferred"`  // number of shards whose preferred leader the node is
	Replicas  int        `json:"replicas"`   // number of shard replicas on the node
}

// Shard is a Raft group that holds partitions.
type Shard struct {
	ID          uint64    `json:"id"`           // shard id
	Kind        string    `json:"kind"`         // one of meta, coordination and data
	Factor      int       `json:"factor"`       // target number of voters
	Level       uint32    `json:"level"`        // feature level of the shard's state machine; follows the cluster's
	Leader      int32     `json:"leader"`       // broker id of the leader; -1 if unknown
	Term        uint64    `json:"term"`         // Raft term of the leader; 0 if unknown
	Preferred   int32     `json:"preferred"`    // broker id of the preferred leader; -1 for the metadata shard, which has none
	Partitions  int       `json:"partitions"`   // number of partitions
	LastIndex   *uint64   `json:"last_index"`   // last entry of the leader's log; null if the leader did not respond
	CommitIndex *uint64   `json:"commit_index"` // last entry that a majority holds; null if the leader did not respond
	Replicas    []Replica `json:"replicas"`     // preferred leader first
	Divided     []int32   `json:"divided"`      // broker ids of replicas whose states differ while no state has a majority
}

// Replica is a member of a shard. Values that only the leader knows are null if it did not respond.
type Replica struct {
	Node       int32   `json:"node"`        // broker id
	Replica    uint64  `json:"replica"`     // id within the shard; never reused
	Role       string  `json:"role"`        // one of voter, non-voter and leaving
	MatchIndex *uint64 `json:"match_index"` // last entry known to be on the replica's disk
	LagEntries *uint64 `json:"lag_entries"` // number of the leader's entries that the replica lacks
	InSync     *bool   `json:"in_sync"`     // the replica responds and lacks only entries in flight
	// Damaged is the number of partitions that the replica cannot serve because their files are
	// corrupt. Such a replica does not lead if another one can.
	Damaged  int   `json:"damaged"`
	Diverged bool  `json:"diverged"` // the replica's state differs from the majority's, so it serves nothing
	Fill     *Fill `json:"fill"`     // snapshot transfer to the replica; null if there is none
}

// Fill is the progress of a snapshot transfer.
type Fill struct {
	BytesDone  int64    `json:"bytes_done"`  // bytes transferred
	BytesTotal int64    `json:"bytes_total"` // estimated size
	ETASeconds *float64 `json:"eta_seconds"` // estimated remaining time; null if not known yet
}

// Move is a partition that is moving to another shard. Its progress is null if the leader of the
// target shard did not respond.
type Move struct {
	Topic          string   `json:"topic"`            // topic name
	Partition      int32    `json:"partition"`        // partition index
	From           uint64   `json:"from"`             // source shard
	To             uint64   `json:"to"`               // target shard
	Phase          string   `json:"phase"`            // either pulling or sealed
	BytesDone      *int64   `json:"bytes_done"`       // bytes in the target shard
	BytesTotal     *int64   `json:"bytes_total"`      // estimated size
	BytesPerSecond *float64 `json:"bytes_per_second"` // transfer rate
	ETASeconds     *float64 `json:"eta_seconds"`      // remaining time at that rate; null if the move is stalled
	Problem        string   `json:"problem"`          // why the last step failed; empty if it succeeded
}
