package metafsm

import (
	"fmt"
	"iter"

	"chronik/cluster/topicconfig"
)

// All values returned by an Image are shared with other readers and with later images. Never modify
// them or the slices in them.

// TopicID is a topic's 16-byte id (KIP-516), chosen by the proposer. The zero
// value is never a topic.
type TopicID [16]byte

// Listener is a named address at which a broker accepts connections.
type Listener struct {
	Name string // as in advertised.listeners, for example "INTERNAL"
	Host string
	Port uint16
}

// Broker is a registered node.
type Broker struct {
	ID        int32  // from 1, never reused for another name
	Name      string // the stable logical name, unique
	BootEpoch uint64 // increases with every start of the node; identifies stale processes
	Listeners []Listener
	Rack      string
	Fenced    bool       // receives no leaders, replicas or clients
	MaxLevel  uint32     // the highest feature level that the broker's binary supports
	Cordoned  bool       // receives no new replicas, leaders or partitions until an operator clears it
	Label     string     // the name that an operator gave it, if any; need not be unique
	Overrides []Override // dynamic configuration, sorted by key
}

// Override returns the value of a key in the broker's dynamic configuration.
func (b *Broker) Override(key string) (string, bool) { return overrideOf(b.Overrides, key) }

// Display returns the broker's ID and, if it has one, its configured name, as in "2 (kafka-2)".
func (b *Broker) Display() string {
	if b.Label == "" {
		return fmt.Sprint(b.ID)
	}
	return fmt.Sprintf("%d (%s)", b.ID, b.Label)
}

// ShardKind identifies what a shard holds.
type ShardKind uint8

// The kinds of shards.
const (
	Meta         ShardKind = iota + 1 // the cluster's metadata
	Coordination                      // partitions of internal topics
	Data                              // partitions of all other topics
)

// String returns the kind's name for logs and tools.
func (k ShardKind) String() string {
	switch k {
	case Meta:
		return "meta"
	case Coordination:
		return "coordination"
	case Data:
		return "data"
	default:
		return "unknown"
	}
}

// Role is the part a replica plays in its shard's Raft group.
type Role uint8

// The roles. A replica joins as NonVoter and becomes Voter when it has caught up (R16). It is
// Leaving from the decision to remove it until Raft has removed it.
const (
	Voter Role = iota + 1
	NonVoter
	Leaving
)

// Replica is one member of a shard.
type Replica struct {
	NodeID    int32
	ReplicaID uint64 // never reused within the shard (R20)
	Role      Role
}

// Shard is one Raft group.
type Shard struct {
	ID     uint64
	Kind   ShardKind
	Factor int16  // desired number of voters; 0 follows TargetFactor (R19)
	Level  uint32 // feature level of the shard's state machine (R5)
	// Replicas are the members now; the first is the preferred leader.
	Replicas []Replica
	// Initial is the membership with which the group was created. A replica in it always bootstraps
	// the group with exactly this list, regardless of later changes; all other replicas join.
	Initial []Replica

	nextReplica uint64
	partitions  trie[uint64, struct{}]
	closing     trie[uint64, struct{}]
}

// NumPartitions returns how many partitions live in the shard.
func (s *Shard) NumPartitions() int { return s.partitions.size }

// HasPartition reports whether a live partition with this id is in the shard.
func (s *Shard) HasPartition(id uint64) bool {
	_, ok := s.partitions.get(id, id)
	return ok
}

// Partitions yields the ids of the live partitions in no meaningful order. A
// reconciler on the shard's leader opens them (R6).
func (s *Shard) Partitions() iter.Seq[uint64] { return keysOf(s.partitions) }

// NumClosing returns how many partitions the shard has yet to close.
func (s *Shard) NumClosing() int { return s.closing.size }

// IsClosing reports whether the shard has yet to close this partition.
func (s *Shard) IsClosing(id uint64) bool {
	_, ok := s.closing.get(id, id)
	return ok
}

// Closing yields the ids that a reconciler must close in this shard and then
// confirm with ConfirmClosed, in no meaningful order.
func (s *Shard) Closing() iter.Seq[uint64] { return keysOf(s.closing) }

// Replica returns the member on a node.
func (s *Shard) Replica(node int32) (Replica, bool) {
	for _, r := range s.Replicas {
		if r.NodeID == node {
			return r, true
		}
	}
	return Replica{}, false
}

// Forgotten reports whether a replica ID was assigned and is no longer a member. Once true it stays
// true, so an older image can only give a false negative.
func (s *Shard) Forgotten(replicaID uint64) bool {
	return replicaID < s.nextReplica && !s.hasReplica(replicaID)
}

// Voters returns the number of members that are neither joining nor leaving.
func (s *Shard) Voters() int {
	n := 0
	for _, r := range s.Replicas {
		if r.Role == Voter {
			n++
		}
	}
	return n
}

func keysOf(t trie[uint64, struct{}]) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		t.root.each(func(k uint64, _ struct{}) bool { return yield(k) })
	}
}

// Partition is one partition of a topic.
type Partition struct {
	ID        uint64 // never reused (R6)
	Shard     uint64
	Index     int32 // its number in the topic, from 0
	EpochBase int32 // leader epoch = EpochBase + Raft term (R2)
}

// Override is a configuration key that is set on a topic or broker.
type Override struct {
	Key   string
	Value string
}

// Topic is a topic with its partitions.
type Topic struct {
	Name string
	ID   TopicID
	// Internal topics are carried by coordination shards; clients may not
	// produce to them.
	Internal bool
	// Factor is the replication factor at creation. The current factor is the number of replicas of
	// each partition's shard.
	Factor        int16
	FollowsTarget bool // created with factor -1: follows the number of nodes (R19)
	Partitions    []Partition
	Overrides     []Override // sorted by key
	// Config is derived from Overrides and the cluster's defaults. It is not part of the replicated
	// state: two versions may have different built-in defaults.
	Config *topicconfig.Config
}

// Override returns the value of a key that is set on the topic.
func (t *Topic) Override(key string) (string, bool) { return overrideOf(t.Overrides, key) }

func overrideOf(os []Override, key string) (string, bool) {
	for i := range os {
		if os[i].Key == key {
			return os[i].Value, true
		}
	}
	return "", false
}

// OverrideMap returns the overrides as a new map.
func (t *Topic) OverrideMap() map[string]string {
	m := make(map[string]string, len(t.Overrides))
	for _, o := range t.Overrides {
		m[o.Key] = o.Value
	}
	return m
}

// MovePhase is the progress of a partition move between shards (R17).
type MovePhase uint8

// The phases of a move. After the last step the move is no longer listed.
const (
	MovePulling MovePhase = iota + 1 // the target shard's replicas are copying the data
	MoveSealed                       // the source shard has frozen the end offset and state
)

// Move is a partition move in progress from one shard to another. It is listed under the
// partition's current ID.
type Move struct {
	Partition uint64 // ID in the source shard
	NewID     uint64 // ID in the target shard
	Topic     TopicID
	Index     int32
	From, To  uint64
	EpochBase int32 // in the new shard (R2)
	Phase     MovePhase
}

// Feature is a finalized feature as ApiVersions reports it (KIP-584).
type Feature struct {
	Name  string
	Level int16
}

// Name returns the role's display name.
func (r Role) Name() string {
	switch r {
	case Voter:
		return "voter"
	case NonVoter:
		return "non-voter"
	case Leaving:
		return "leaving"
	default:
		return "unknown"
	}
}
