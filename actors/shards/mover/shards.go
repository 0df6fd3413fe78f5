package mover

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
)

// Hosted is a shard that this node has a replica of.
type Hosted struct {
	Data  *replica.Data
	Queue *runtime.Ref
	Role  *commit.RoleCell
}

// Local gives moves access to this node's metadata and shards.
type Local struct {
	Image func() *metafsm.Image
	Shard func(id uint64) (Hosted, bool)
	// Await waits until done is closed, or returns ctx's error if ctx ends first.
	Await func(ctx context.Context, done <-chan struct{}) error
}

// Shards is the local side of moves. It is the [Target] for shards that this node leads, and it
// serves the [Source] requests of other nodes.
type Shards struct {
	local Local
	mu    sync.Mutex // guards lanes
	// lanes are the commit queue lanes of the imports, by new ID.
	lanes map[uint64]*lane
}

type lane struct {
	queue *runtime.Ref
	commit.Lane
}

// NewShards returns the local side of moves.
func NewShards(local Local) *Shards { return &Shards{local: local, lanes: make(map[uint64]*lane)} }

// pullBytesMax bounds what one call pulls, apart from a larger single batch.
const pullBytesMax = 8 << 20

// Pull returns records from the local replica of a partition's source shard, and reports whether
// that replica is the leader. See [replica.Data.Pull].
func (s *Shards) Pull(shard, partition uint64, from int64, maxBytes int) (c replica.Chunk, leads bool, err error) {
	h, ok := s.local.Shard(shard)
	if !ok {
		return c, false, fmt.Errorf("source node has no replica of shard %d", shard)
	}
	ready := h.Role.Load().Ready // checked before the log is read
	c, err = h.Data.Pull(partition, from, min(max(maxBytes, 0), pullBytesMax))
	return c, ready && h.Role.Load().Ready, err
}

// Seal seals a partition for the move to newID; this node must lead its shard. The seal is applied
// in this leader's term before the state is read, so a deposed leader cannot return stale state.
func (s *Shards) Seal(ctx context.Context, partition, newID uint64) (replica.Moved, error) {
	m := s.local.Image().Move(partition)
	if m == nil || m.NewID != newID {
		return replica.Moved{}, fmt.Errorf("source node's metadata has no move of partition %d to new ID %d", partition, newID)
	}
	from, ok := s.local.Shard(m.From)
	if !ok || !from.Role.Load().Ready {
		return replica.Moved{}, fmt.Errorf("source node is not the leader of shard %d", m.From)
	}
	h := from.Data.Holding(partition)
	if h.Held != replica.Open {
		return replica.Moved{}, fmt.Errorf("partition %d is not open in shard %d", partition, m.From)
	}
	err := s.apply(ctx, from.Queue, &commit.Op{
		Partition: partition, Control: entry.Seal{Partition: partition, EpochBase: h.EpochBase, For: newID},
	})
	if err != nil {
		return replica.Moved{}, err
	}
	moved, ok := from.Data.Moved(partition, newID)
	if !ok {
		return moved, fmt.Errorf("partition %d is no longer sealed", partition)
	}
	return moved, nil
}

// itemError is the state machine's rejection of an item.
type itemError struct{ code shardfsm.Code }

// Error names the code.
func (e *itemError) Error() string { return "shard rejected the operation: " + e.code.String() }

// apply proposes items to a shard in order and waits for all results. It returns the first error,
// or nil if all took effect. After an error, the outcome of the other items is unknown.
func (s *Shards) apply(ctx context.Context, queue *runtime.Ref, ops ...*commit.Op) error {
	w := &outcomes{left: len(ops), ended: make(chan struct{})}
	for i, op := range ops {
		op.Done, op.Timeout = w, stepTimeout
		if i > 0 {
			ops[i-1].Chain(op)
		}
	}
	queue.Send(ops[0])
	if err := s.local.Await(ctx, w.ended); err != nil {
		return err
	}
	return w.err
}

// outcomes collects the results of several operations.
type outcomes struct {
	mu    sync.Mutex // guards the rest
	left  int
	err   error
	ended chan struct{} // closed after the last result
}

// OpDone implements commit.Completer.
func (w *outcomes) OpDone(op *commit.Op) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		switch {
		case op.Result.Err != nil:
			w.err = op.Result.Err
		case !op.Result.Code.Success():
			w.err = &itemError{op.Result.Code}
		}
	}
	if w.left--; w.left == 0 {
		close(w.ended)
	}
}

var errNoShard = errors.New("this node no longer hosts the target shard")

// Holding implements [Target].
func (s *Shards) Holding(m *metafsm.Move) replica.Holding {
	to, ok := s.local.Shard(m.To)
	if !ok {
		return replica.Holding{}
	}
	return to.Data.Holding(m.NewID)
}

// Bytes implements [Target].
func (s *Shards) Bytes(m *metafsm.Move) int64 {
	to, ok := s.local.Shard(m.To)
	if !ok {
		return 0
	}
	if l := to.Data.Log(m.NewID); l != nil {
		return l.View().KnownBytes()
	}
	return 0
}

// Prepare implements [Target].
func (s *Shards) Prepare(ctx context.Context, m *metafsm.Move, start int64) error {
	return s.control(ctx, m, entry.Prepare{Partition: m.NewID, StartOffset: start, EpochBase: m.EpochBase})
}

// Open implements [Target].
func (s *Shards) Open(ctx context.Context, m *metafsm.Move, state replica.Moved) error {
	return s.control(ctx, m, entry.Open{Partition: m.NewID, StartOffset: state.Start, EpochBase: m.EpochBase, State: state.State})
}

func (s *Shards) control(ctx context.Context, m *metafsm.Move, item entry.Item) error {
	to, ok := s.local.Shard(m.To)
	if !ok {
		return errNoShard
	}
	return s.apply(ctx, to.Queue, &commit.Op{Partition: m.NewID, Control: item})
}

// Import implements [Target]. Batches come from another node or from files: each is checked
// before it is proposed.
func (s *Shards) Import(ctx context.Context, m *metafsm.Move, term uint64, batches []byte) error {
	to, ok := s.local.Shard(m.To)
	if !ok {
		return errNoShard
	}
	lane := s.lane(m, to.Queue)
	var ops []*commit.Op
	for len(batches) > 0 {
		b, rest, err := batch.Next(batches)
		if err != nil {
			return err
		}
		if !b.VerifyCRC() {
			return fmt.Errorf("batch at offset %d is corrupt: CRC mismatch", b.BaseOffset())
		}
		ops = append(ops, &commit.Op{
			Lane: lane, Term: term, Partition: m.NewID, Bytes: len(b), Control: entry.Import{Partition: m.NewID, Batch: b},
		})
		batches = rest
	}
	return s.apply(ctx, to.Queue, ops...)
}

// lane returns the commit queue lane for a move's imports. The queue references it while operations
// are in flight. Lanes of finished moves are dropped.
func (s *Shards) lane(m *metafsm.Move, queue *runtime.Ref) *commit.Lane {
	s.mu.Lock()
	defer s.mu.Unlock()
	live := make(map[uint64]bool)
	for _, other := range s.local.Image().Moves() {
		live[other.NewID] = true
	}
	for id := range s.lanes {
		if !live[id] {
			delete(s.lanes, id)
		}
	}
	l := s.lanes[m.NewID]
	if l == nil || l.queue != queue {
		l = &lane{queue: queue}
		s.lanes[m.NewID] = l
	}
	return &l.Lane
}
