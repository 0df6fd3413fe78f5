package metafsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unsafe"

	"chronik/cluster/authz"
	"chronik/cluster/quota"
)

// Image is the state of the cluster's metadata at one applied index. It is
// immutable and safe for any number of goroutines; lookups do not allocate.
type Image struct {
	version   uint64
	clusterID string
	level     uint32
	features  []Feature // sorted by name
	brokers   []*Broker // sorted by id
	shards    []*Shard  // sorted by id
	topics    topicIndex
	moves     []*Move // sorted by partition id
	next      counters

	credentials []*Credential // sorted by user and mechanism
	decoySeed   Secret
	acls        *authz.Rules // nil: none
	access      access
	quotas      *quota.Index // nil: none

	defaults     *Defaults // nil: none
	groupConfigs trie[string, *GroupConfig]
}

// counters holds the next IDs to assign. They never decrease.
type counters struct {
	broker    int32
	shard     uint64
	partition uint64
	producer  int64
	epoch     int32 // exceeds every leader epoch of a deleted partition
}

// topicIndex holds four indexes of the topics. They share the Topic values.
type topicIndex struct {
	byName trie[string, *Topic]
	byID   trie[TopicID, *Topic]
	// ambiguous maps a name with every '.' replaced by '_' to the topic that
	// has it, for names that contain either (see checkCollision).
	ambiguous  trie[string, string]
	partitions trie[uint64, partitionRef]
}

type partitionRef struct {
	topic TopicID
	index int32
}

// Version returns the Raft index of the last applied command.
func (i *Image) Version() uint64 { return i.version }

// ClusterID returns the cluster's id, empty before InitCluster.
func (i *Image) ClusterID() string { return i.clusterID }

// Level returns the cluster's feature level (R5), or 0 before InitCluster.
func (i *Image) Level() uint32 { return i.level }

// Features returns the finalized features, sorted by name.
func (i *Image) Features() []Feature { return i.features }

// Feature returns the finalized level of a feature, 0 if it is not finalized.
func (i *Image) Feature(name string) int16 {
	for _, f := range i.features {
		if f.Name == name {
			return f.Level
		}
	}
	return 0
}

// Brokers returns all registered brokers, sorted by id, fenced ones included.
func (i *Image) Brokers() []*Broker { return i.brokers }

// Broker returns the broker with this id, or nil.
func (i *Image) Broker(id int32) *Broker {
	at, ok := slices.BinarySearchFunc(i.brokers, id, func(b *Broker, id int32) int { return cmp.Compare(b.ID, id) })
	if !ok {
		return nil
	}
	return i.brokers[at]
}

// BrokerByName returns the broker with this logical name, or nil.
func (i *Image) BrokerByName(name string) *Broker {
	for _, b := range i.brokers {
		if b.Name == name {
			return b
		}
	}
	return nil
}

// LiveBrokers returns the number of brokers that are not fenced.
func (i *Image) LiveBrokers() int {
	n := 0
	for _, b := range i.brokers {
		if !b.Fenced {
			n++
		}
	}
	return n
}

// Shards returns all shards, sorted by id.
func (i *Image) Shards() []*Shard { return i.shards }

// Shard returns the shard with this id, or nil.
func (i *Image) Shard(id uint64) *Shard {
	at, ok := i.shardAt(id)
	if !ok {
		return nil
	}
	return i.shards[at]
}

func (i *Image) shardAt(id uint64) (int, bool) {
	return slices.BinarySearchFunc(i.shards, id, func(s *Shard, id uint64) int { return cmp.Compare(s.ID, id) })
}

// NextShardID returns the id that the next CreateShard must name.
func (i *Image) NextShardID() uint64 { return i.next.shard }

// NextBrokerID returns an ID above that of every current or former broker.
func (i *Image) NextBrokerID() int32 { return i.next.broker }

// NextProducerID returns the lowest producer ID that has not been allocated.
func (i *Image) NextProducerID() int64 { return i.next.producer }

// Topic returns the topic with this name, or nil.
func (i *Image) Topic(name string) *Topic {
	t, _ := i.topics.byName.get(hashString(name), name)
	return t
}

// TopicBytes is Topic for a name that is still in a request's buffer.
func (i *Image) TopicBytes(name []byte) *Topic {
	// The string lives only for the lookup, during which the caller's buffer
	// does not change; a conversion would allocate once per partition entry of
	// a produce request.
	return i.Topic(unsafe.String(unsafe.SliceData(name), len(name)))
}

// TopicByID returns the topic with this id, or nil.
func (i *Image) TopicByID(id TopicID) *Topic {
	t, _ := i.topics.byID.get(hashID(id), id)
	return t
}

// NumTopics returns the number of topics.
func (i *Image) NumTopics() int { return i.topics.byName.size }

// NumPartitions returns the number of partitions of all topics.
func (i *Image) NumPartitions() int { return i.topics.partitions.size }

// Topics yields all topics in no meaningful order.
func (i *Image) Topics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		i.topics.byName.root.each(func(_ string, t *Topic) bool { return yield(t) })
	}
}

// SortedTopics returns all topics, sorted by name. It costs a sort.
func (i *Image) SortedTopics() []*Topic {
	ts := slices.Collect(i.Topics())
	slices.SortFunc(ts, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
	return ts
}

// Partition returns a partition by its id, with its topic.
func (i *Image) Partition(id uint64) (*Topic, Partition, bool) {
	ref, ok := i.topics.partitions.get(id, id)
	if !ok {
		return nil, Partition{}, false
	}
	t := i.TopicByID(ref.topic)
	return t, t.Partitions[ref.index], true
}

// Moves returns the moves in progress, sorted by partition id.
func (i *Image) Moves() []*Move { return i.moves }

// Move returns the move of the partition that has this id now, or nil.
func (i *Image) Move(partition uint64) *Move {
	at, ok := i.moveAt(partition)
	if !ok {
		return nil
	}
	return i.moves[at]
}

// MoveAborted reports whether the move that would have given a partition the ID newID was aborted.
// Once true it stays true, and an older image can only give a false negative: IDs increase and are
// never reused, and a completed move removes the partition's old ID.
func (i *Image) MoveAborted(partition, newID uint64) bool {
	m := i.Move(partition)
	_, _, there := i.Partition(partition)
	return there && newID < i.next.partition && (m == nil || m.NewID != newID)
}

func (i *Image) moveAt(partition uint64) (int, bool) {
	return slices.BinarySearchFunc(i.moves, partition, func(m *Move, id uint64) int { return cmp.Compare(m.Partition, id) })
}
