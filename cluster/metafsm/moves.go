package metafsm

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// BeginMove starts moving a partition to another shard (R17) and reserves its ID there. The
// proposer chooses EpochBase so that it plus the target shard's term exceeds every epoch that the
// partition has had (R2); AdvanceMove may raise it. Repeating the command has no effect.
type BeginMove struct {
	Partition uint64
	To        uint64
	EpochBase int32
}

func (c *BeginMove) kind() Kind { return KindBeginMove }

func (c *BeginMove) fields(x *codec) { x.u64(&c.Partition); x.u64(&c.To); x.i32(&c.EpochBase) }

func (c *BeginMove) apply(d *draft) Result {
	i := &d.image
	t, p, ok := i.Partition(c.Partition)
	if !ok {
		return refuse(kerr.UnknownTopicOrPartition, "there is no partition with id %d", c.Partition)
	}
	if m := i.Move(c.Partition); m != nil {
		if m.To == c.To {
			return Result{Move: m}
		}
		return refuse(kerr.ReassignmentInProgress, "partition %d is moving to shard %d", c.Partition, m.To)
	}
	from, to := i.Shard(p.Shard), i.Shard(c.To)
	switch {
	case to == nil:
		return unknownShard(c.To)
	case from.ID == to.ID || from.Kind != to.Kind:
		return refuse(kerr.InvalidReplicaAssignment, "partition %d cannot move from shard %d to shard %d", c.Partition, from.ID, to.ID)
	case c.EpochBase < p.EpochBase:
		return refuse(kerr.InvalidRequest, "the epoch base %d of partition %d cannot be lowered to %d", p.EpochBase, c.Partition, c.EpochBase)
	case i.next.partition >= maxCounter:
		return refuse(kerr.PolicyViolation, "partition ids are exhausted")
	}
	m := &Move{
		Partition: c.Partition, NewID: i.next.partition, Topic: t.ID, Index: p.Index,
		From: p.Shard, To: c.To, EpochBase: c.EpochBase, Phase: MovePulling,
	}
	i.next.partition++
	at, _ := i.moveAt(c.Partition)
	i.moves = with(i.moves, at, m)
	return Result{Move: m}
}

// AdvanceMove advances a move: to MoveSealed when the source shard has applied Seal, or to
// completion when a majority of the target shard has applied Open. Completion switches the
// partition to its new shard, ID and epoch base, and adds the old ID to the source shard's closing
// set. EpochBase raises the move's epoch base; 0 keeps it. NewID identifies the move, so that a
// command for an aborted move cannot complete a later one.
type AdvanceMove struct {
	Partition uint64
	Done      bool // false: sealed
	EpochBase int32
	NewID     uint64
}

func (c *AdvanceMove) kind() Kind { return KindAdvanceMove }

func (c *AdvanceMove) fields(x *codec) {
	x.u64(&c.Partition)
	x.boolean(&c.Done)
	x.i32(&c.EpochBase)
	x.u64(&c.NewID)
}

func (c *AdvanceMove) apply(d *draft) Result {
	i := &d.image
	at, ok := i.moveAt(c.Partition)
	if !ok || i.moves[at].NewID != c.NewID {
		return refuse(kerr.NoReassignmentInProgress, "partition %d has no move in progress with new id %d", c.Partition, c.NewID)
	}
	m := *i.moves[at]
	if c.EpochBase != 0 && c.EpochBase < m.EpochBase {
		return refuse(kerr.InvalidRequest, "the epoch base %d of the move of partition %d cannot be lowered to %d", m.EpochBase, c.Partition, c.EpochBase)
	}
	m.EpochBase = max(m.EpochBase, c.EpochBase)
	if !c.Done {
		m.Phase = MoveSealed
		if m != *i.moves[at] {
			d.setMove(at, &m)
		}
		return Result{Move: i.moves[at]}
	}
	if m.Phase != MoveSealed {
		return refuse(kerr.InvalidRequest, "partition %d has not been sealed", c.Partition)
	}
	d.flip(&m)
	i.moves = without(i.moves, at)
	return Result{Move: &m, Topic: i.TopicByID(m.Topic)}
}

func (d *draft) flip(m *Move) {
	t := *d.image.TopicByID(m.Topic)
	t.Partitions = slices.Clone(t.Partitions)
	p := Partition{ID: m.NewID, Shard: m.To, Index: m.Index, EpochBase: m.EpochBase}
	t.Partitions[m.Index] = p
	x := &d.image.topics
	x.partitions = x.partitions.drop(m.Partition, m.Partition)
	d.closePartition(m.From, m.Partition)
	d.linkPartition(&t, p)
	d.putTopic(&t)
}

// CancelMove aborts a move. The source shard must then unseal the partition, and the target shard
// must close its copy. It fails with NO_REASSIGNMENT_IN_PROGRESS if there is no such move. NewID
// identifies the move; 0 matches any.
type CancelMove struct {
	Partition uint64
	NewID     uint64
}

func (c *CancelMove) kind() Kind { return KindCancelMove }

func (c *CancelMove) fields(x *codec) { x.u64(&c.Partition); x.u64(&c.NewID) }

func (c *CancelMove) apply(d *draft) Result {
	m := d.image.Move(c.Partition)
	if m == nil || c.NewID != 0 && c.NewID != m.NewID {
		return refuse(kerr.NoReassignmentInProgress, "partition %d is not moving", c.Partition)
	}
	d.endMove(m)
	return Result{Move: m}
}

// RestartMoveLevel is the feature level that [RestartMove] needs.
const RestartMoveLevel = 3

// RestartMove replaces a move by one to the same shard under a new id, in one step. The new
// shard discards what it has imported and copies the partition again (R24). NewID identifies
// the move to replace.
type RestartMove struct {
	Partition uint64
	NewID     uint64
}

func (c *RestartMove) kind() Kind { return KindRestartMove }

func (c *RestartMove) level() uint32 { return RestartMoveLevel }

func (c *RestartMove) fields(x *codec) { x.u64(&c.Partition); x.u64(&c.NewID) }

func (c *RestartMove) apply(d *draft) Result {
	m := d.image.Move(c.Partition)
	if m == nil || c.NewID != m.NewID {
		return refuse(kerr.NoReassignmentInProgress, "partition %d has no move in progress with new id %d", c.Partition, c.NewID)
	}
	d.endMove(m)
	return (&BeginMove{Partition: m.Partition, To: m.To, EpochBase: m.EpochBase}).apply(d)
}

// endMove removes a move and adds its reserved ID to the closing set of the target shard, which may
// already have opened it.
func (d *draft) endMove(m *Move) {
	at, _ := d.image.moveAt(m.Partition)
	d.image.moves = without(d.image.moves, at)
	d.closePartition(m.To, m.NewID)
}

func (d *draft) setMove(at int, m *Move) {
	d.image.moves = slices.Clone(d.image.moves)
	d.image.moves[at] = m
}

// ConfirmClosed records that a shard has closed partitions and removes them from its Closing set.
// Other IDs are ignored.
type ConfirmClosed struct {
	Shard      uint64
	Partitions []uint64
}

func (c *ConfirmClosed) kind() Kind { return KindConfirmClosed }

func (c *ConfirmClosed) fields(x *codec) {
	x.u64(&c.Shard)
	list(x, &c.Partitions, (*codec).u64)
}

func (c *ConfirmClosed) apply(d *draft) Result {
	s := d.image.Shard(c.Shard)
	if s == nil {
		return unknownShard(c.Shard)
	}
	closing := s.closing
	for _, id := range c.Partitions {
		closing = closing.drop(id, id)
	}
	if closing.size != s.closing.size {
		d.shard(c.Shard).closing = closing
	}
	return Result{ShardID: c.Shard}
}
