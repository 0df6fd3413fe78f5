package metafsm

import (
	"iter"

	"chronik/cluster/topicconfig"
)

// All values that an Image hands out are shared by every reader and by later
// images. Never modify them, nor the slices in them.

// TopicID is a topic's 16-byte id (KIP-516), chosen by the proposer. The zero
// value is never a topic.
type TopicID [16]byte

// Listener is one named address at which a broker takes connections.
type Listener struct {
	Name string // as in advertised.listeners, for example "INTERNAL"
	Host string
	Port uint16
}

// Broker is a registered node.
type Broker struct {
	ID        int32  // from 1, never given to another name
	Name      string // the stable logical name, unique
	BootEpoch uint64 // grows with every start of the node; stale processes are told by it
	Listeners []Listener
	Rack      string
	Fenced    bool       // not to be given leaders, replicas or clients
	MaxLevel  uint32     // the highest level this broker's program supports
	Cordoned  bool       // gets no new replicas, leaders or partitions until the operator says so
	Label     string     // what people call it, if they have named it; need not be unique
	Overrides []Override // configurations that were set while it ran, sorted by key
}

// Override returns the value of a key that was set while the broker ran.
func (b *Broker) Override(key string) (string, bool) { return overrideOf(b.Overrides, key) }

// ShardKind says what a shard carries.
type ShardKind uint8

// The kinds of shards.
const (
	Meta         ShardKind = iota + 1 // this machine
	Coordination                      // partitions of internal topics
	Data                              // everybody else's partitions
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

// The roles. A replica joins as NonVoter and becomes Voter when it is whole
// (R16); it is Leaving from the decision to remove it until Raft has done so.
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
	Factor int16  // wanted voters; 0 follows TargetFactor (R19)
	Level  uint32 // what the shard's own machine may do (R5)
	// Replicas are the members now; the first is the preferred leader.
	Replicas []Replica
	// Initial is the membership that the group was started with. A replica in
	// it starts the group with exactly this list, whatever happened since; all
	// others join.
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

// Forgotten tells that a replica id was given and is no member any more. It is
// true for ever once it is true, so an older image only knows fewer of them.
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

// Override is one configuration key that a topic or a broker sets itself.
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
	// Factor is the replication factor when the topic was created. The factor
	// in force is the number of replicas of each partition's shard.
	Factor        int16
	FollowsTarget bool // created with factor -1: follows the number of nodes (R19)
	Partitions    []Partition
	Overrides     []Override // sorted by key
	// Config is derived from Overrides and is not part of the state: two
	// versions of the program may see different defaults.
	Config *topicconfig.Config
}

// Override returns the value of a key that the topic sets itself.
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

// MovePhase is how far a move of a partition between shards has come (R17).
type MovePhase uint8

// The phases of a move. After the last step the move is no longer listed.
const (
	MovePulling MovePhase = iota + 1 // the new shard's replicas copy ahead
	MoveSealed                       // the old shard has fixed end offset and state
)

// Move is a partition on its way from one shard to another. It is listed under
// the id the partition has now.
type Move struct {
	Partition uint64 // its id in the shard it leaves
	NewID     uint64 // its id in the shard it goes to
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

// Name returns what people call a role.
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
