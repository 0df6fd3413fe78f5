package metafsm

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// MaxPartitions bounds the partitions of one topic.
const MaxPartitions = 100_000

// CreateTopic creates a topic. The proposer chooses the ID, a shard for each partition (package
// placement) and the replication factor (ResolveFactor). Repeating it with the existing topic's ID
// has no effect.
type CreateTopic struct {
	Name          string
	ID            TopicID
	Internal      bool
	Factor        int16
	FollowsTarget bool
	Shards        []uint64   // by partition index
	Overrides     []Override // sorted by key, without duplicates
	Terms         []ShardTerm
}

func (c *CreateTopic) kind() Kind    { return KindCreateTopic }
func (c *CreateTopic) level() uint32 { return levelOf(c.Terms) }

func (o *Override) fields(x *codec) { x.str(&o.Key); x.str(&o.Value) }

func (c *CreateTopic) fields(x *codec) {
	x.str(&c.Name)
	x.id(&c.ID)
	x.boolean(&c.Internal)
	x.i16(&c.Factor)
	x.boolean(&c.FollowsTarget)
	list(x, &c.Shards, (*codec).u64)
	list(x, &c.Overrides, recordOf[Override])
	terms(x, &c.Terms)
}

func (c *CreateTopic) apply(d *draft) Result {
	i := &d.image
	if reason := CheckTopicName(c.Name); reason != "" {
		return refuse(kerr.InvalidTopicException, "%s", reason)
	}
	if old := i.Topic(c.Name); old != nil {
		if old.ID == c.ID {
			return Result{Topic: old}
		}
		return refuse(kerr.TopicAlreadyExists, "Topic '%s' already exists.", c.Name)
	}
	if other, ok := i.topics.collidesWith(c.Name); ok {
		return refuse(kerr.InvalidTopicException, "Topic '%s' collides with existing topic: %s", c.Name, other)
	}
	if c.ID == (TopicID{}) || i.TopicByID(c.ID) != nil {
		return refuse(kerr.InvalidRequest, "the id of topic '%s' is zero or already in use", c.Name)
	}
	if c.Factor < 1 || c.Factor > maxReplicas {
		return refuse(kerr.InvalidReplicationFactor, "Replication factor %d must be between 1 and %d.", c.Factor, maxReplicas)
	}
	if !validOverrides(c.Overrides) {
		return refuse(kerr.InvalidConfig, "the configuration of topic '%s' is not sorted or too large", c.Name)
	}
	t := &Topic{
		Name: c.Name, ID: c.ID, Internal: c.Internal, Factor: c.Factor, FollowsTarget: c.FollowsTarget,
		Overrides: c.Overrides,
	}
	if res := d.addPartitions(t, c.Shards, c.Terms); res.Code != 0 {
		return res
	}
	d.insertTopic(t)
	return Result{Topic: t}
}

func (c *CreateTopic) policy(before, after *Image) Result {
	if old := before.Topic(c.Name); old != nil {
		return Result{} // a repeated command
	}
	if reason := CheckFactor(c.Factor, len(before.brokers)); reason != "" && !c.FollowsTarget {
		return refuse(kerr.InvalidReplicationFactor, "%s", reason)
	}
	return checkOverrides(after, c.Overrides, c.Factor)
}

// addPartitions adds one partition to t for each of the shards. It modifies t, which must not be
// shared yet.
func (d *draft) addPartitions(t *Topic, shards []uint64, ts []ShardTerm) Result {
	i := &d.image
	total := len(t.Partitions) + len(shards)
	if len(shards) == 0 || total > MaxPartitions {
		return refuse(kerr.InvalidPartitions, "Number of partitions must be between 1 and %d.", MaxPartitions)
	}
	if i.next.partition > maxCounter-uint64(total) { //nolint:gosec // total is at most MaxPartitions
		return refuse(kerr.PolicyViolation, "partition ids are exhausted")
	}
	want := Data
	if t.Internal {
		want = Coordination
	}
	ps := make([]Partition, len(t.Partitions), total)
	copy(ps, t.Partitions)
	for _, id := range shards {
		s := i.Shard(id)
		if s == nil { // it was retired after this was planned
			return stale("partition %d of topic '%s' was assigned to shard %d, which does not exist", len(ps), t.Name, id)
		}
		if s.Kind != want {
			return refuse(kerr.InvalidReplicaAssignment, "partition %d of topic '%s' was assigned to shard %d, which is a %s shard", len(ps), t.Name, id, s.Kind)
		}
		p := Partition{ID: i.next.partition, Shard: id, Index: int32(len(ps)), EpochBase: d.epochBase(id, ts)} //nolint:gosec // at most MaxPartitions
		i.next.partition++
		ps = append(ps, p)
		d.linkPartition(t, p)
	}
	t.Partitions = ps
	return Result{}
}

// linkPartition adds a partition to the ID index and to its shard.
func (d *draft) linkPartition(t *Topic, p Partition) {
	x := &d.image.topics
	x.partitions = x.partitions.put(p.ID, p.ID, partitionRef{topic: t.ID, index: p.Index})
	s := d.shard(p.Shard)
	s.partitions = s.partitions.put(p.ID, p.ID, struct{}{})
}

// insertTopic adds a topic that is not in the image.
func (d *draft) insertTopic(t *Topic) {
	t.deriveConfig(&d.image)
	d.putTopic(t)
	if canCollide(t.Name) {
		x := &d.image.topics
		key := collisionKey(t.Name)
		x.ambiguous = x.ambiguous.put(hashString(key), key, t.Name)
	}
}

// DeleteTopic removes a topic, by ID if one is given, otherwise by name. The shards close its
// partitions asynchronously.
type DeleteTopic struct {
	Name  string
	ID    TopicID
	Terms []ShardTerm
}

func (c *DeleteTopic) kind() Kind    { return KindDeleteTopic }
func (c *DeleteTopic) level() uint32 { return levelOf(c.Terms) }

func (c *DeleteTopic) fields(x *codec) { x.str(&c.Name); x.id(&c.ID); terms(x, &c.Terms) }

func (c *DeleteTopic) apply(d *draft) Result {
	i := &d.image
	var t *Topic
	if c.ID != (TopicID{}) {
		if t = i.TopicByID(c.ID); t == nil {
			return refuse(kerr.UnknownTopicID, "there is no topic with this id")
		}
	} else if t = i.Topic(c.Name); t == nil {
		return unknownTopic(c.Name)
	}
	d.retireEpochs(t.Partitions, c.Terms)
	x := &i.topics
	for _, p := range t.Partitions {
		x.partitions = x.partitions.drop(p.ID, p.ID)
		d.closePartition(p.Shard, p.ID)
		if m := i.Move(p.ID); m != nil {
			d.endMove(m)
		}
	}
	x.byName = x.byName.drop(hashString(t.Name), t.Name)
	x.byID = x.byID.drop(hashID(t.ID), t.ID)
	if canCollide(t.Name) {
		key := collisionKey(t.Name)
		x.ambiguous = x.ambiguous.drop(hashString(key), key)
	}
	return Result{Topic: t}
}

// CreatePartitions grows a topic to Count partitions and assigns the new ones to Shards in order.
// The command is stale if len(Shards) differs from the number of missing partitions.
type CreatePartitions struct {
	Topic  string
	Count  int32
	Shards []uint64
	Terms  []ShardTerm
}

func (c *CreatePartitions) kind() Kind    { return KindCreatePartitions }
func (c *CreatePartitions) level() uint32 { return levelOf(c.Terms) }

func (c *CreatePartitions) fields(x *codec) {
	x.str(&c.Topic)
	x.i32(&c.Count)
	list(x, &c.Shards, (*codec).u64)
	terms(x, &c.Terms)
}

func (c *CreatePartitions) apply(d *draft) Result {
	old := d.image.Topic(c.Topic)
	if old == nil {
		return unknownTopic(c.Topic)
	}
	has := len(old.Partitions)
	switch missing := int(c.Count) - has; {
	case missing == 0:
		return refuse(kerr.InvalidPartitions, "Topic already has %d partition(s).", has)
	case missing < 0:
		return refuse(kerr.InvalidPartitions, "The topic %s currently has %d partition(s); %d would not be an increase.", c.Topic, has, c.Count)
	case c.Count > MaxPartitions:
		return refuse(kerr.InvalidPartitions, "Number of partitions must be between 1 and %d.", MaxPartitions)
	case missing != len(c.Shards):
		return stale("topic '%s' needs %d more partitions, the plan has %d", c.Topic, missing, len(c.Shards))
	}
	t := *old
	if res := d.addPartitions(&t, c.Shards, c.Terms); res.Code != 0 {
		return res
	}
	d.putTopic(&t)
	return Result{Topic: &t}
}

func unknownTopic(name string) Result {
	return refuse(kerr.UnknownTopicOrPartition, "there is no topic '%.300s'", name)
}
