package mover_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/actors/shards/mover"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
)

const nodes = 3

// world is a cluster of three nodes with three data shards and one partition,
// which is moved to and fro while a producer writes to it. The metadata and the
// shards are the real machines. Images, entries and answers are late, proposals
// and answers are lost, leaders change, moves are given up, movers are killed.
type world struct {
	sim     *runtime.Sim
	meta    *metafsm.Machine
	index   uint64
	shards  map[uint64]*simShard
	refs    [nodes]*runtime.Ref
	images  [nodes]*metafsm.Image
	calm    bool
	stopped bool
	err     error
	counts  map[string]int

	seq     int32                 // of the next batch
	acked   map[int64]int32       // offset -> sequence
	written map[int64]batch.Batch // offset -> what some incarnation has appended
	current *coroutine
	held    []func() // proposals of moves that were given up
}

func (w *world) failf(format string, a ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, a...)
	}
}

// coroutine is a job of an actor: it runs until it calls a port, and goes on when
// the world has the answer.
type coroutine struct {
	resume chan struct{}
	ask    chan func(done func())
}

func (w *world) run(job func()) {
	co := &coroutine{resume: make(chan struct{}), ask: make(chan func(func()))}
	w.sim.Go("job", func() {
		go func() {
			<-co.resume
			job()
			close(co.ask)
		}()
		w.step(co)
	})
}

func (w *world) step(co *coroutine) {
	w.current = co
	co.resume <- struct{}{}
	ask, more := <-co.ask
	if more {
		ask(func() { w.sim.Go("answer", func() { w.step(co) }) })
	}
}

// await is called on a job: it waits until ask's done is called.
func (w *world) await(ask func(done func())) {
	co := w.current
	co.ask <- ask
	<-co.resume
}

// port is what one node's mover sees.
type port struct {
	w    *world
	node int
}

// anyLeader returns a replica that believes that it leads.
func (s *simShard) anyLeader() *simReplica {
	var found []*simReplica
	for _, r := range s.at {
		if r.ready {
			found = append(found, r)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return found[s.w.sim.Rand().IntN(len(found))]
}

// Pull implements mover.Source.
func (p port) Pull(_ context.Context, m *metafsm.Move, from int64, maxBytes int) (c replica.Chunk, leads bool, err error) {
	w, s := p.w, p.w.shards[m.From]
	w.await(func(done func()) {
		w.sim.After(w.delay(30), "pull", func() {
			r := s.at[p.node]
			if own, e := r.pull(m.Partition, from, maxBytes); e == nil && from >= 0 && own.End > from && !r.ready {
				c, err = own, nil // a follower on this node
			} else if r = s.anyLeader(); r == nil || w.chance(0.1) {
				err = errLost
			} else {
				c, err = r.pull(m.Partition, from, maxBytes)
				leads = r.ready
			}
			done()
		})
	})
	return c, leads, err
}

// Seal implements mover.Source.
func (p port) Seal(_ context.Context, m *metafsm.Move) (out replica.Moved, err error) {
	w, s := p.w, p.w.shards[m.From]
	w.await(func(done func()) {
		w.sim.After(w.delay(50), "seal", func() {
			r := s.anyLeader()
			err = errLost
			if r == nil {
				done()
				return
			}
			known := w.images[r.node].Move(m.Partition)
			v, open := r.m.Partition(m.Partition)
			if known == nil || known.NewID != m.NewID || !open {
				done()
				return
			}
			item := entry.Seal{Partition: m.Partition, EpochBase: v.EpochBase(), For: m.NewID}
			if w.chance(0.3) {
				w.held = append(w.held, func() { s.propose(r.node, item, func(shardfsm.ItemResult, error) {}) })
				w.overtake(m.Partition)
				done()
				return
			}
			s.propose(r.node, item, func(res shardfsm.ItemResult, e error) {
				if e == nil && res.Code.Success() {
					if state, ok := r.m.EncodeMoved(nil, m.Partition, m.NewID); ok {
						v, _ := r.m.Partition(m.Partition)
						out, err = replica.Moved{State: state, Start: v.LogStart(), End: v.NextOffset(), Epoch: v.LeaderEpoch()}, nil
						w.counts["sealed"]++
						w.release()
					}
				}
				done()
			})
		})
	})
	return out, err
}

// Holding implements mover.Target.
func (p port) Holding(m *metafsm.Move) replica.Holding {
	return p.w.shards[m.To].at[p.node].holding(m.NewID)
}

// Bytes implements mover.Target.
func (p port) Bytes(*metafsm.Move) int64 { return 0 }

// Prepare implements mover.Target.
func (p port) Prepare(_ context.Context, m *metafsm.Move, start int64) error {
	return p.apply(m, entry.Prepare{Partition: m.NewID, StartOffset: start, EpochBase: m.EpochBase})
}

// Import implements mover.Target. The batches are proposed together; the world
// lets some of them get lost.
func (p port) Import(_ context.Context, m *metafsm.Move, _ uint64, batches []byte) (err error) {
	all := p.w.batches(batches)
	left := len(all)
	p.w.await(func(done func()) {
		var items []any
		for _, b := range all {
			items = append(items, entry.Import{Partition: m.NewID, Batch: b})
		}
		p.w.shards[m.To].proposeAll(p.node, items, func(res shardfsm.ItemResult, e error) {
			switch {
			case e != nil:
				err = e
			case !res.Code.Success():
				err = fmt.Errorf("import: %v", res.Code)
			}
			p.w.counts[res.Code.String()]++
			if left--; left == 0 {
				done()
			}
		})
	})
	return err
}

// Open implements mover.Target.
func (p port) Open(_ context.Context, m *metafsm.Move, state replica.Moved) error {
	return p.apply(m, entry.Open{Partition: m.NewID, StartOffset: state.Start, EpochBase: m.EpochBase, State: state.State})
}

func (p port) apply(m *metafsm.Move, item any) (err error) {
	p.w.await(func(done func()) {
		p.w.shards[m.To].propose(p.node, item, func(res shardfsm.ItemResult, e error) {
			err = e
			if e == nil && !res.Code.Success() {
				err = fmt.Errorf("%T: %v", item, res.Code)
				p.w.counts[res.Code.String()]++
			}
			done()
		})
	})
	return err
}

func (p port) propose(_ context.Context, cmd metafsm.Command) (res metafsm.Result, err error) {
	p.w.await(func(done func()) {
		if c := cmd.(*metafsm.AdvanceMove); c.Done && p.w.chance(0.3) {
			p.w.held = append(p.w.held, func() { p.w.apply(cmd) })
			p.w.overtake(c.Partition)
			err = errLost
			done()
			return
		}
		p.w.command(cmd, func(r metafsm.Result, e error) {
			res, err = r, e
			if e == nil && r.Code != 0 {
				err = fmt.Errorf("%T: %s", cmd, r.Message)
			}
			done()
		})
	})
	return res, err
}

// release lets go of what was held back: it comes when it can do most harm.
func (w *world) release() {
	for _, late := range w.held {
		w.counts["late"]++
		w.sim.After(w.delay(100), "late", late)
	}
	w.held = nil
}

// overtake gives a move up and begins another one.
func (w *world) overtake(partition uint64) {
	w.command(&metafsm.CancelMove{Partition: partition}, func(metafsm.Result, error) {
		w.command(&metafsm.BeginMove{Partition: partition, To: uint64(3 + w.sim.Rand().IntN(3)), EpochBase: w.meta.Image().Topic("t").Partitions[0].EpochBase}, func(metafsm.Result, error) {})
	})
}

// command applies a command to the metadata, or loses it or its answer, or
// applies it long after it was given up.
func (w *world) command(cmd metafsm.Command, done func(metafsm.Result, error)) {
	w.sim.After(w.delay(60), "command", func() {
		if w.chance(0.1) {
			w.sim.After(w.delay(3000), "late command", func() { w.apply(cmd) })
			done(metafsm.Result{}, errLost)
			return
		}
		if w.chance(0.05) {
			done(metafsm.Result{}, errLost)
			return
		}
		res := w.apply(cmd)
		if w.chance(0.05) {
			done(metafsm.Result{}, errLost)
			return
		}
		done(res, nil)
	})
}

func (w *world) apply(cmd metafsm.Command) metafsm.Result {
	b, err := metafsm.Encode(cmd)
	if err != nil {
		w.failf("encode: %v", err)
		return metafsm.Result{}
	}
	w.index++
	res := w.meta.Apply(w.index, b)
	image := w.meta.Image()
	for n := range nodes {
		late := 200
		if w.chance(0.05) {
			late = 2000
		}
		w.sim.After(w.delay(late), "image", func() { w.tellImage(n, image) })
	}
	return res
}

func (w *world) tellImage(n int, image *metafsm.Image) {
	if old := w.images[n]; old != nil && old.Version() >= image.Version() {
		return
	}
	w.images[n] = image
	if w.refs[n] != nil {
		w.refs[n].Send(events.ImageChanged{Image: image})
	}
	for _, id := range []uint64{3, 4, 5} {
		if s := w.shards[id]; s != nil {
			s.at[n].reconcile(image)
		}
	}
}

func (w *world) tellRole(r *simReplica) {
	if ref := w.refs[r.node]; ref != nil {
		ref.Send(events.RoleChanged{ShardID: r.s.id, Serves: r.ready})
	}
	if image := w.images[r.node]; image != nil {
		r.reconcile(image)
	}
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{
		sim: runtime.NewSim(seed, runtime.SimOptions{
			Faults:      runtime.SimFaults{Kill: 0.005, Budget: 10},
			Supervision: runtime.Supervision{MaxFailures: 1 << 20, BackoffMax: 100 * time.Millisecond},
		}),
		meta: metafsm.New(), shards: make(map[uint64]*simShard), counts: make(map[string]int),
		acked: make(map[int64]int32), written: make(map[int64]batch.Batch),
	}
	var members []metafsm.Member
	var ids []int32
	for n := range nodes {
		members = append(members, metafsm.Member{Name: fmt.Sprintf("n%d", n), ReplicaID: uint64(n + 1)})
		ids = append(ids, int32(n+1))
	}
	w.apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: members})
	for n := range nodes {
		w.apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", n), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	for _, kind := range []metafsm.ShardKind{metafsm.Coordination, metafsm.Data, metafsm.Data, metafsm.Data} {
		id := w.meta.Image().NextShardID()
		require.Zero(t, w.apply(&metafsm.CreateShard{ID: id, ShardKind: kind, Nodes: ids}).Code)
		if kind == metafsm.Data {
			w.shards[id] = newShard(w, id)
		}
	}
	require.Contains(t, w.shards, uint64(3))
	res := w.apply(&metafsm.CreateTopic{Name: "t", ID: metafsm.TopicID{1}, Factor: 3, Shards: []uint64{3}})
	require.Zero(t, res.Code, res.Message)
	for n := range nodes {
		w.images[n] = w.meta.Image()
		ref, err := w.sim.System().Spawn(runtime.Props{Name: fmt.Sprintf("n%d", n), New: func() runtime.Actor {
			p := port{w, n}
			return mover.New(mover.Options{
				Source: p, Target: p, Propose: p.propose, ChunkBytes: 1000, BytesPerSecond: 100_000, Run: w.run,
				Resume: func(self *runtime.Ref) {
					self.Send(events.ImageChanged{Image: w.images[n]})
					for _, id := range []uint64{3, 4, 5} {
						self.Send(events.RoleChanged{ShardID: id, Serves: w.shards[id].at[n].ready})
					}
				},
			})
		}})
		require.NoError(t, err)
		w.refs[n] = ref
	}
	for _, id := range []uint64{3, 4, 5} {
		w.shards[id].elect(w.sim.Rand().IntN(nodes))
	}
	return w
}

// produce is a client with one idempotent batch in flight: it asks the node that
// leads the partition as some node believes, and repeats until it is told.
func (w *world) produce() {
	if w.stopped {
		return
	}
	n := w.sim.Rand().IntN(nodes)
	p := w.images[n].Topic("t").Partitions[0]
	r := w.shards[p.Shard].at[n]
	again := func() { w.sim.After(w.delay(20), "produce", w.produce) }
	if !r.ready {
		again()
		return
	}
	seq := w.seq
	r.s.propose(n, entry.Append{Partition: p.ID, Batch: record(seq)}, func(res shardfsm.ItemResult, err error) {
		switch {
		case err != nil || res.Code == shardfsm.CodeSealed || res.Code == shardfsm.CodeClosed || res.Code == shardfsm.CodeUnknownPartition:
		case res.Code.Success():
			w.acked[res.BaseOffset] = seq
			w.seq++
			w.counts["acknowledged"]++
		default:
			w.failf("a client is told %v for sequence %d", res.Code, seq)
		}
		again()
	})
}

func record(seq int32) batch.Batch {
	b := batch.NewBuilder(batch.Options{Producer: &batch.Producer{ID: 7, BaseSequence: seq}})
	if err := b.Append(0, nil, binary.BigEndian.AppendUint32(nil, uint32(seq))); err != nil {
		panic(err)
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// committed checks that no two incarnations of the partition take records.
func (w *world) committed(partition uint64, b batch.Batch) {
	at := b.BaseOffset()
	if other, twice := w.written[at]; twice {
		w.failf("offset %d is given to sequence %d and to %d, in partition %d", at, other.BaseSequence(), b.BaseSequence(), partition)
	}
	w.written[at] = b
}

// disturb does one thing that moves must live with.
func (w *world) disturb() {
	rng := w.sim.Rand()
	ignore := func(metafsm.Result, error) {}
	p := w.meta.Image().Topic("t").Partitions[0]
	begin := &metafsm.BeginMove{Partition: p.ID, To: uint64(3 + rng.IntN(3)), EpochBase: p.EpochBase}
	switch rng.IntN(6) {
	case 0, 1:
		w.command(begin, ignore)
	case 2, 3:
		again := rng.IntN(2) == 0
		w.command(&metafsm.CancelMove{Partition: p.ID}, func(res metafsm.Result, err error) {
			if err == nil && res.Code == 0 {
				w.counts["cancelled"]++
			}
			if again {
				w.command(begin, ignore)
			}
		})
	default:
		w.shards[uint64(3+rng.IntN(3))].elect(rng.IntN(nodes))
	}
}

// R17: whatever fails, a partition is never writable in two shards, nothing that
// was acknowledged is lost or moves to another offset, leader epochs do not fall,
// and in the end no move is left over.
func TestMovesAreSafeAndEnd(t *testing.T) {
	counts := make(map[string]int)
	for seed := range uint64(40) {
		w := newWorld(t, seed)
		w.sim.After(0, "produce", w.produce)
		for range 60 {
			w.sim.After(w.delay(15_000), "disturb", w.disturb)
		}
		w.sim.After(18*time.Second, "calm", func() {
			w.calm = true
			for _, id := range []uint64{3, 4, 5} {
				w.shards[id].elect(w.shards[id].leader)
			}
		})
		ended := false
		w.sim.After(22*time.Second, "stop", func() { w.stopped = true })
		w.sim.After(36*time.Second, "end", func() { ended = true })
		for !ended && w.err == nil {
			w.sim.Run(1000)
		}
		require.NoError(t, w.err, "seed %d", seed)
		w.check(t, seed)
		for k, n := range w.counts {
			counts[k] += n
		}
		counts["moved"] += int(w.meta.Image().Topic("t").Partitions[0].EpochBase / mover.EpochBaseAbove(0))
		counts["killed"] += w.sim.Injected().Killed
	}
	t.Log(counts)
	for _, what := range []string{"acknowledged", "sealed", "cancelled", "unseal", "moved", "killed", "duplicate", "late"} {
		require.Positive(t, counts[what], "%s never happened: %v", what, counts)
	}
}

func (w *world) check(t *testing.T, seed uint64) {
	image := w.meta.Image()
	require.Empty(t, image.Moves(), "seed %d: a move has not ended", seed)
	p := image.Topic("t").Partitions[0]
	for n := range nodes {
		for id, s := range w.shards {
			r := s.at[n]
			require.Equal(t, len(s.log), r.applied, "seed %d", seed)
			if id != p.Shard {
				require.Zero(t, r.m.Len(), "seed %d: shard %d still has partitions %v", seed, id, r.m.IDs())
			}
		}
		r := w.shards[p.Shard].at[n]
		require.Equal(t, []uint64{p.ID}, r.m.IDs(), "seed %d", seed)
		v, _ := r.m.Partition(p.ID)
		require.False(t, v.Sealed(), "seed %d", seed)
		seen, epoch := make(map[int32]bool), int32(0)
		next := int64(0)
		for _, b := range r.logs[p.ID] {
			require.Equal(t, next, b.BaseOffset(), "seed %d", seed)
			require.False(t, seen[b.BaseSequence()], "seed %d: sequence %d twice", seed, b.BaseSequence())
			require.GreaterOrEqual(t, b.LeaderEpoch(), epoch, "seed %d", seed)
			require.Contains(t, w.written, next, "seed %d", seed)
			seen[b.BaseSequence()], epoch, next = true, b.LeaderEpoch(), b.NextOffset()
			if seq, ok := w.acked[b.BaseOffset()]; ok {
				require.Equal(t, seq, b.BaseSequence(), "seed %d: offset %d", seed, b.BaseOffset())
			}
		}
		require.Len(t, w.written, int(next), "seed %d: records were lost", seed)
		for at := range w.acked {
			require.Less(t, at, next, "seed %d: an acknowledged record was lost", seed)
		}
	}
}
