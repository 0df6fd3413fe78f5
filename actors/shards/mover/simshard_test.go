package mover_test

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
)

var errLost = errors.New("lost")

// simShard is a Raft group whose log is one list. Its replicas, the real
// machine, apply it one after the other, each at its own pace; leaders come and
// go, and old ones believe in themselves for a while.
type simShard struct {
	w       *world
	id      uint64
	term    uint64
	seq     uint64
	leader  int
	log     [][]byte
	waiting map[int]func(shardfsm.ItemResult) // who waits for the entry at an index
	at      [nodes]*simReplica
}

// simReplica is one node's replica.
type simReplica struct {
	s       *simShard
	node    int
	m       *shardfsm.Machine
	out     shardfsm.Result
	applied int
	term    uint64                   // in which it leads as it believes, 0 if it does not
	ready   bool                     // it has applied its fence
	logs    map[uint64][]batch.Batch // by partition
}

func newShard(w *world, id uint64) *simShard {
	s := &simShard{w: w, id: id, waiting: make(map[int]func(shardfsm.ItemResult))}
	for n := range nodes {
		s.at[n] = &simReplica{s: s, node: n, m: shardfsm.New(id), logs: make(map[uint64][]batch.Batch)}
	}
	return s
}

func (s *simShard) build(h entry.Header, item any) []byte {
	var b entry.Builder
	h.TimeMs = s.w.sim.Now().UnixMilli()
	b.Reset(h)
	if a, ok := item.(entry.Append); ok {
		b.AddAppendItem(a)
	} else if err := b.Add(item.(entry.Item)); err != nil {
		s.w.failf("shard %d: %T: %v", s.id, item, err)
	}
	return bytes.Clone(b.Bytes())
}

// elect makes a node the leader. The old one finds out later.
func (s *simShard) elect(node int) {
	old := s.leader
	s.term++
	s.seq, s.leader = 0, node
	s.append(s.build(entry.Header{Term: s.term}, entry.Fence{}))
	r, term := s.at[node], s.term
	r.term, r.ready = term, false
	s.w.tellRole(r)
	if old != node {
		o := s.at[old]
		s.w.sim.After(s.w.delay(300), "deposed", func() {
			if o.term < term {
				o.term, o.ready = 0, false
				s.w.tellRole(o)
			}
		})
	}
}

// append adds an entry, which the replicas will apply.
func (s *simShard) append(cmd []byte) int {
	s.log = append(s.log, cmd)
	for _, r := range s.at {
		s.w.sim.After(s.w.delay(40), "apply", r.applyOne)
	}
	return len(s.log) - 1
}

// propose proposes an item at a node and calls done once, perhaps with an error
// that tells nothing.
func (s *simShard) propose(node int, item any, done func(shardfsm.ItemResult, error)) {
	s.proposeAll(node, []any{item}, done)
}

// proposeAll proposes items in order, each as an entry, and calls done for each.
// Some of them get lost.
func (s *simShard) proposeAll(node int, items []any, done func(shardfsm.ItemResult, error)) {
	term := s.at[node].term
	s.w.sim.After(s.w.delay(30), "proposed", func() {
		for _, item := range items {
			switch {
			case term == 0 || s.w.chance(0.03):
				done(shardfsm.ItemResult{}, errLost)
			case s.w.chance(0.03): // it waits in the queue for longer than its proposer
				s.w.sim.After(s.w.delay(3000), "late", func() {
					if term == s.term {
						s.seq++
						s.append(s.build(entry.Header{Term: term, Seq: s.seq}, item))
					}
				})
				done(shardfsm.ItemResult{}, errLost)
			case term != s.term:
				s.append(s.build(entry.Header{Term: term, Seq: s.seq + 1}, item)) // refused by every machine
				done(shardfsm.ItemResult{}, errLost)
			default:
				s.seq++
				at := s.append(s.build(entry.Header{Term: term, Seq: s.seq}, item))
				if s.w.chance(0.03) {
					s.w.sim.After(s.w.delay(200), "unknown", func() { done(shardfsm.ItemResult{}, errLost) })
					continue
				}
				s.waiting[at*nodes+node] = func(res shardfsm.ItemResult) { done(res, nil) }
			}
		}
	})
}

func (r *simReplica) applyOne() {
	s := r.s
	if r.applied == len(s.log) {
		return
	}
	at := r.applied
	r.applied++
	r.m.Apply(uint64(r.applied), s.log[at], &r.out)
	if r.out.Fenced && r.out.Term == r.term {
		r.ready = true
		s.w.tellRole(r)
	}
	for i := range r.out.Items {
		r.perform(&r.out.Items[i])
	}
	if done := s.waiting[at*nodes+r.node]; done != nil {
		delete(s.waiting, at*nodes+r.node)
		if r.out.Outcome != shardfsm.Applied {
			s.w.failf("shard %d: entry %d of the leader is %v", s.id, at, r.out.Outcome)
			return
		}
		done(r.out.Items[0])
	}
}

func (r *simReplica) perform(it *shardfsm.ItemResult) {
	if it.Kind == entry.KindClose && it.Changed {
		delete(r.logs, it.Partition)
	}
	if it.Batch == nil {
		return
	}
	b := batch.Batch(bytes.Clone(it.Batch))
	b.SetBaseOffset(it.BaseOffset)
	b.SetLeaderEpoch(it.LeaderEpoch)
	r.logs[it.Partition] = append(r.logs[it.Partition], b)
	if it.Kind == entry.KindAppend && r.node == 0 { // committed, once
		r.s.w.committed(it.Partition, b)
	}
}

// reconcile does what the replica manager does where a shard is led.
func (r *simReplica) reconcile(image *metafsm.Image) {
	want := image.Shard(r.s.id)
	if !r.ready || want == nil {
		return
	}
	ignore := func(shardfsm.ItemResult, error) {}
	for id := range want.Partitions() {
		if _, open := r.m.Partition(id); !open {
			_, p, _ := image.Partition(id)
			r.s.propose(r.node, entry.Open{Partition: id, EpochBase: p.EpochBase}, ignore)
		}
	}
	for id := range want.Closing() {
		r.s.propose(r.node, entry.Close{Partition: id, EpochBase: entry.CloseForever}, func(res shardfsm.ItemResult, err error) {
			if err == nil {
				r.s.w.command(&metafsm.ConfirmClosed{Shard: r.s.id, Partitions: []uint64{id}}, func(metafsm.Result, error) {})
			}
		})
	}
	for _, p := range r.m.AppendSealed(nil) {
		if image.MoveAborted(p.ID, p.For) {
			r.s.w.counts["unseal"]++
			r.s.propose(r.node, entry.Unseal{Partition: p.ID, EpochBase: p.EpochBase, For: p.For}, ignore)
		}
	}
}

// pull is replica.Data.Pull over a log without gaps.
func (r *simReplica) pull(id uint64, from int64, maxBytes int) (replica.Chunk, error) {
	p, ok := r.m.Partition(id)
	if !ok {
		return replica.Chunk{}, errLost
	}
	c := replica.Chunk{First: p.LogStart(), End: p.NextOffset()}
	for _, b := range r.logs[id] {
		c.Left += int64(len(b))
		if from >= 0 && b.BaseOffset() >= from && (len(c.Batches) == 0 || len(c.Batches) < maxBytes) {
			c.Batches = append(c.Batches, b...)
		}
	}
	return c, nil
}

func (r *simReplica) holding(id uint64) replica.Holding {
	p, ok := r.m.Partition(id)
	if !ok {
		return replica.Holding{}
	}
	h := replica.Holding{Held: replica.Open, End: p.NextOffset(), EpochBase: p.EpochBase(), Epoch: p.LeaderEpoch()}
	if p.Importing() {
		h.Held = replica.Importing
	}
	return h
}

// batches splits what was pulled.
func (w *world) batches(buf []byte) []batch.Batch {
	var out []batch.Batch
	for len(buf) > 0 {
		b, rest, err := batch.Next(buf)
		if err != nil {
			w.failf("pulled: %v", err)
			return nil
		}
		out, buf = append(out, slices.Clone(b)), rest
	}
	return out
}

func (w *world) delay(ms int) time.Duration {
	return time.Duration(w.sim.Rand().IntN(ms)) * time.Millisecond
}

func (w *world) chance(p float64) bool { return !w.calm && w.sim.Rand().Float64() < p }
