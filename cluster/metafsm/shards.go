package metafsm

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	maxShards   = 1 << 16
	maxReplicas = 64 // members of one shard; the metadata shard has one on every node up to this
)

// CreateShard makes a shard with one voter on each of the nodes; the first is
// the preferred leader. ID must be the image's NextShardID, otherwise the plan
// is stale; repeating a command that was applied does nothing.
type CreateShard struct {
	ID        uint64
	ShardKind ShardKind // Coordination or Data
	Factor    int16     // see Shard.Factor
	Nodes     []int32
}

func (c *CreateShard) kind() Kind { return KindCreateShard }

func (c *CreateShard) fields(x *codec) {
	x.u64(&c.ID)
	small(x, &c.ShardKind)
	x.i16(&c.Factor)
	list(x, &c.Nodes, small)
}

func (c *CreateShard) apply(d *draft) Result {
	i := &d.image
	if old := i.Shard(c.ID); old != nil && old.Kind == c.ShardKind && old.Factor == c.Factor && old.startedOn(c.Nodes) {
		return Result{ShardID: c.ID}
	}
	if c.ID != i.next.shard {
		return stale("the next shard id is %d, not %d", i.next.shard, c.ID)
	}
	if c.ShardKind != Coordination && c.ShardKind != Data {
		return refuse(kerr.InvalidRequest, "a shard of kind %s cannot be created", c.ShardKind)
	}
	if len(i.shards) >= maxShards || c.ID >= maxCounter {
		return refuse(kerr.PolicyViolation, "a cluster can have at most %d shards", maxShards)
	}
	if c.Factor < 0 || c.Factor > maxReplicas {
		return refuse(kerr.InvalidReplicationFactor, "a shard cannot have %d voters", c.Factor)
	}
	s := &Shard{ID: c.ID, Kind: c.ShardKind, Factor: c.Factor, Level: 1, nextReplica: 1}
	if res := s.addVoters(i, c.Nodes); res.Code != 0 {
		return res
	}
	s.Initial = s.Replicas
	i.next.shard++
	i.shards = with(i.shards, len(i.shards), s)
	d.shardsOwned = true
	return Result{ShardID: s.ID}
}

// startedOn reports whether the group was started with voters on these nodes.
func (s *Shard) startedOn(nodes []int32) bool {
	return slices.EqualFunc(s.Initial, nodes, func(r Replica, n int32) bool { return r.NodeID == n })
}

func (s *Shard) hasReplica(id uint64) bool {
	return slices.ContainsFunc(s.Replicas, func(r Replica) bool { return r.ReplicaID == id })
}

// addVoters appends a voter with a fresh replica id for each node.
func (s *Shard) addVoters(i *Image, nodes []int32) Result {
	if len(nodes) == 0 || len(nodes) > maxReplicas {
		return refuse(kerr.InvalidReplicaAssignment, "a shard needs between 1 and %d replicas", maxReplicas)
	}
	// Append to a copy: the slice may be shared with an image.
	s.Replicas = slices.Clone(s.Replicas)
	for _, n := range nodes {
		if i.Broker(n) == nil {
			return refuse(kerr.InvalidReplicaAssignment, "broker %d is not registered", n)
		}
		if _, ok := s.Replica(n); ok {
			return refuse(kerr.InvalidReplicaAssignment, "broker %d appears twice", n)
		}
		s.Replicas = append(s.Replicas, Replica{NodeID: n, ReplicaID: s.nextReplica, Role: Voter})
		s.nextReplica++
	}
	return Result{}
}

// AddReplica adds a non-voter on a node. If the node already has a replica that is not leaving, it
// changes nothing and returns that replica's ID.
type AddReplica struct {
	Shard uint64
	Node  int32
}

func (c *AddReplica) kind() Kind { return KindAddReplica }

func (c *AddReplica) fields(x *codec) { x.u64(&c.Shard); x.i32(&c.Node) }

func (c *AddReplica) apply(d *draft) Result {
	s := d.image.Shard(c.Shard)
	if s == nil {
		return unknownShard(c.Shard)
	}
	if d.image.Broker(c.Node) == nil {
		return refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", c.Node)
	}
	if r, ok := s.Replica(c.Node); ok {
		if r.Role == Leaving {
			return refuse(kerr.ReassignmentInProgress, "the replica of shard %d on broker %d is leaving", c.Shard, c.Node)
		}
		return Result{ShardID: c.Shard, ReplicaID: r.ReplicaID}
	}
	if len(s.Replicas) >= maxReplicas {
		return refuse(kerr.InvalidReplicaAssignment, "a shard can have at most %d replicas", maxReplicas)
	}
	s = d.shard(c.Shard)
	r := Replica{NodeID: c.Node, ReplicaID: s.nextReplica, Role: NonVoter}
	s.nextReplica++
	s.Replicas = with(s.Replicas, len(s.Replicas), r)
	return Result{ShardID: c.Shard, ReplicaID: r.ReplicaID}
}

// SetReplicaRole promotes a caught-up non-voter (R16), or marks a replica as Leaving. The last
// voter cannot leave, and a leaving replica cannot return.
type SetReplicaRole struct {
	Shard     uint64
	ReplicaID uint64
	Role      Role
}

func (c *SetReplicaRole) kind() Kind { return KindSetReplicaRole }

func (c *SetReplicaRole) fields(x *codec) {
	x.u64(&c.Shard)
	x.u64(&c.ReplicaID)
	small(x, &c.Role)
}

func (c *SetReplicaRole) apply(d *draft) Result {
	at, res := findReplica(&d.image, c.Shard, c.ReplicaID)
	if res.Code != 0 {
		return res
	}
	s := d.image.Shard(c.Shard)
	from := s.Replicas[at].Role
	switch {
	case from == c.Role:
		return Result{ShardID: c.Shard, ReplicaID: c.ReplicaID}
	case from == NonVoter && c.Role == Voter:
	case from == NonVoter && c.Role == Leaving:
	case from == Voter && c.Role == Leaving && s.Voters() > 1:
	default:
		return refuse(kerr.InvalidRequest, "replica %d of shard %d cannot change from role %d to %d", c.ReplicaID, c.Shard, from, c.Role)
	}
	s = d.shard(c.Shard)
	s.Replicas = slices.Clone(s.Replicas)
	s.Replicas[at].Role = c.Role
	return Result{ShardID: c.Shard, ReplicaID: c.ReplicaID}
}

// PreferReplica makes a voter the shard's preferred leader: the first of its
// replicas. The metadata shard has none.
type PreferReplica struct {
	Shard     uint64
	ReplicaID uint64
}

func (c *PreferReplica) kind() Kind { return KindPreferReplica }

func (c *PreferReplica) fields(x *codec) { x.u64(&c.Shard); x.u64(&c.ReplicaID) }

func (c *PreferReplica) apply(d *draft) Result {
	at, res := findReplica(&d.image, c.Shard, c.ReplicaID)
	if res.Code != 0 {
		return res
	}
	s := d.image.Shard(c.Shard)
	if s.Kind == Meta || s.Replicas[at].Role != Voter {
		return refuse(kerr.InvalidRequest, "replica %d of shard %d cannot be its preferred leader", c.ReplicaID, c.Shard)
	}
	if at > 0 {
		r := s.Replicas[at]
		s = d.shard(c.Shard)
		s.Replicas = with(without(s.Replicas, at), 0, r)
	}
	return Result{ShardID: c.Shard, ReplicaID: c.ReplicaID}
}

// RemoveReplica deletes a leaving replica that Raft has removed. Its ID is never reused. It
// succeeds if the shard no longer has the replica.
type RemoveReplica struct {
	Shard     uint64
	ReplicaID uint64
}

func (c *RemoveReplica) kind() Kind { return KindRemoveReplica }

func (c *RemoveReplica) fields(x *codec) { x.u64(&c.Shard); x.u64(&c.ReplicaID) }

func (c *RemoveReplica) apply(d *draft) Result {
	s := d.image.Shard(c.Shard)
	if s == nil {
		return unknownShard(c.Shard)
	}
	at := slices.IndexFunc(s.Replicas, func(r Replica) bool { return r.ReplicaID == c.ReplicaID })
	if at < 0 {
		return Result{ShardID: c.Shard}
	}
	if s.Replicas[at].Role != Leaving {
		return refuse(kerr.InvalidRequest, "replica %d of shard %d is not leaving", c.ReplicaID, c.Shard)
	}
	s = d.shard(c.Shard)
	s.Replicas = without(s.Replicas, at)
	return Result{ShardID: c.Shard}
}

// RecoverRaise is the default amount by which RecoverShard raises epoch bases. It exceeds the
// number of terms that the lost replicas can have reached without the survivors.
const RecoverRaise = 1 << 16

// RecoverShard gives a shard that has lost quorum a new membership with new replica IDs. It raises
// the epoch base of all its partitions (R20), so that clients abandon the old leaders. The result
// holds the first new replica ID.
type RecoverShard struct {
	Shard uint64
	Nodes []int32
	Raise int32 // added to every epoch base, at least 1
	// From is the replica whose data the shard continues with. If it is no longer a member, the
	// command fails with RESOURCE_NOT_FOUND, so that only one of two survivors can be chosen. 0
	// skips the check.
	From uint64
}

func (c *RecoverShard) kind() Kind { return KindRecoverShard }

func (c *RecoverShard) fields(x *codec) {
	x.u64(&c.Shard)
	list(x, &c.Nodes, small)
	x.i32(&c.Raise)
	x.u64(&c.From)
}

func (c *RecoverShard) apply(d *draft) Result {
	if d.image.Shard(c.Shard) == nil {
		return unknownShard(c.Shard)
	}
	if c.Raise < 1 {
		return refuse(kerr.InvalidRequest, "epoch bases must be raised by at least 1")
	}
	if c.From != 0 {
		if _, res := findReplica(&d.image, c.Shard, c.From); res.Code != 0 {
			return res
		}
	}
	s := d.shard(c.Shard)
	s.Replicas = nil
	if res := s.addVoters(&d.image, c.Nodes); res.Code != 0 {
		return res
	}
	s.Initial = s.Replicas
	res := d.raiseEpochs(s, c.Raise)
	res.ReplicaID = s.Replicas[0].ReplicaID
	return res
}

// raiseEpochs raises the epoch base of every partition in a shard and of every move from or to it.
func (d *draft) raiseEpochs(s *Shard, raise int32) Result {
	changed := make(map[TopicID]*Topic) // lookup only: order comes from sorted ids
	for _, id := range slices.Sorted(s.Partitions()) {
		t, p, _ := d.image.Partition(id)
		if p.EpochBase > math.MaxInt32-raise {
			return refuse(kerr.InvalidRequest, "the epoch base of partition %d is exhausted", id)
		}
		own := changed[t.ID]
		if own == nil {
			c := *t
			c.Partitions = slices.Clone(t.Partitions)
			own = &c
			changed[t.ID] = own
			d.putTopic(own)
		}
		own.Partitions[p.Index].EpochBase += raise
	}
	for at, m := range d.image.moves {
		if m.From != s.ID && m.To != s.ID {
			continue
		}
		if m.EpochBase > math.MaxInt32-raise {
			return refuse(kerr.InvalidRequest, "the epoch base of partition %d is exhausted", m.NewID)
		}
		c := *m
		c.EpochBase += raise
		d.setMove(at, &c)
	}
	return Result{ShardID: s.ID}
}

// RetireShard deletes an empty shard that has no partitions left to close (R18). It succeeds if the
// shard does not exist.
type RetireShard struct{ Shard uint64 }

func (c *RetireShard) kind() Kind { return KindRetireShard }

func (c *RetireShard) fields(x *codec) { x.u64(&c.Shard) }

func (c *RetireShard) apply(d *draft) Result {
	at, ok := d.image.shardAt(c.Shard)
	if !ok {
		return Result{ShardID: c.Shard}
	}
	s := d.image.shards[at]
	incoming := slices.ContainsFunc(d.image.moves, func(m *Move) bool { return m.To == s.ID })
	if s.Kind == Meta || s.NumPartitions() > 0 || s.NumClosing() > 0 || incoming {
		return refuse(kerr.InvalidRequest, "shard %d is still in use", c.Shard)
	}
	d.image.shards = without(d.image.shards, at)
	return Result{ShardID: c.Shard}
}

// SetShardLevel raises the feature level of a shard's state machine (R5). The level never
// decreases.
type SetShardLevel struct {
	Shard uint64
	Level uint32
}

func (c *SetShardLevel) kind() Kind { return KindSetShardLevel }

func (c *SetShardLevel) fields(x *codec) { x.u64(&c.Shard); x.u32(&c.Level) }

func (c *SetShardLevel) apply(d *draft) Result {
	s := d.image.Shard(c.Shard)
	if s == nil {
		return unknownShard(c.Shard)
	}
	if c.Level < s.Level {
		return refuse(kerr.InvalidUpdateVersion, "shard %d is already at feature level %d", c.Shard, s.Level)
	}
	if c.Level > s.Level {
		d.shard(c.Shard).Level = c.Level
	}
	return Result{ShardID: c.Shard}
}

func findReplica(i *Image, shard, replica uint64) (int, Result) {
	s := i.Shard(shard)
	if s == nil {
		return 0, unknownShard(shard)
	}
	at := slices.IndexFunc(s.Replicas, func(r Replica) bool { return r.ReplicaID == replica })
	if at < 0 {
		return 0, refuse(kerr.ResourceNotFound, "shard %d has no replica %d", shard, replica)
	}
	return at, Result{}
}

func unknownShard(id uint64) Result { return refuse(kerr.ResourceNotFound, "there is no shard %d", id) }
