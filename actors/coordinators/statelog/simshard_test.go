package statelog_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/entry"
	"chronik/cluster/raft"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

const (
	simShard      = 9
	simPartitions = 2 // with ids 1, 2 and indexes 0, 1
	foreignRecord = 0 // in the batches of leaders elsewhere
)

// simShardLog is a model of one shard's Raft log, with the real state machine and
// the real partition logs below it: proposals are lost, are late, and wait for
// an election; leaders elsewhere append too.
type simShardLog struct {
	sim     *runtime.Sim
	rng     *rand.Rand
	calm    bool
	term    uint64
	local   bool // this node leads
	epoch   int  // counts elections: older events are void
	index   uint64
	machine *shardfsm.Machine
	result  shardfsm.Result
	store   *partlog.Store
	builder entry.Builder
	remote  entry.Header
	queue   *runtime.Ref
	log     *runtime.Ref
	counts  map[string]int
	err     error
}

func newSimShardLog(sim *runtime.Sim) *simShardLog {
	s := &simShardLog{sim: sim, rng: sim.Rand(), machine: shardfsm.New(simShard), counts: make(map[string]int)}
	var err error
	s.store, err = partlog.Open(partlog.Options{FS: vfs.NewMem(1), Dir: "/logs"}, nil)
	if err != nil {
		panic(err)
	}
	return s
}

func (s *simShardLog) failf(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format, args...)
	}
}

func (s *simShardLog) delay(most time.Duration) time.Duration {
	return time.Duration(s.rng.Int64N(int64(most)))
}

func (s *simShardLog) chance(percent int) bool { return s.rng.IntN(100) < percent && !s.calm }

// simProposer is one queue instance's access to the model.
type simProposer struct {
	s      *simShardLog
	onLost func(uint64)
}

// Propose implements commit.Proposer.
func (p *simProposer) Propose(token uint64, cmd []byte) error {
	s := p.s
	if !s.local || s.chance(5) {
		return raft.ErrNotReady
	}
	cmd = cmd[raft.CommandHeader:]
	epoch := s.epoch
	s.sim.After(s.delay(5*time.Millisecond), "raft", func() {
		switch {
		case s.chance(5) || (epoch != s.epoch && s.rng.IntN(2) == 0):
			s.counts["dropped"]++
			s.sim.After(s.delay(40*time.Millisecond), "report", func() { p.onLost(token) })
		case s.chance(4):
			s.counts["silent"]++
			if s.chance(50) {
				s.sim.After(s.delay(80*time.Millisecond), "raft", func() { s.apply(cmd) })
			}
		default:
			s.apply(cmd)
		}
	})
	return nil
}

// Close implements commit.Proposer.
func (p *simProposer) Close() {}

// apply does what a data replica does with a committed entry: the machine
// decides, the logs follow, the views are published, and the actors hear of it.
func (s *simShardLog) apply(cmd []byte) {
	s.index++
	seq := binary.LittleEndian.Uint64(cmd[16:])
	s.machine.Apply(s.index, cmd, &s.result)
	for i := range s.result.Items {
		s.perform(&s.result.Items[i])
	}
	s.result.Seq = seq
	msg := commit.NewApplied()
	msg.Add(&s.result)
	s.queue.Send(msg)
}

func (s *simShardLog) perform(it *shardfsm.ItemResult) {
	var err error
	switch {
	case !it.Changed:
		return
	case it.Kind == entry.KindOpen:
		_, err = s.store.Create(it.Partition, it.LogStart)
	case it.Batch != nil:
		err = s.store.Log(it.Partition).AppendStable(it.Batch, it.BaseOffset, it.LeaderEpoch, it.LastStable)
	}
	if err != nil {
		s.failf("apply: %v", err)
	}
	s.log.Send(statelog.Changed{ID: it.Partition})
}

func (s *simShardLog) info() raft.LeaderInfo {
	leader := uint64(2)
	if s.local {
		leader = 1
	}
	return raft.LeaderInfo{ReplicaID: 1, Term: s.term, LeaderID: leader}
}

// elect starts a term, now and then with a time without a leader at its begin:
// the node that is elected in it may be the old leader.
func (s *simShardLog) elect(local bool) {
	s.term++
	s.epoch++
	if s.rng.IntN(2) == 0 {
		s.local = false
		s.queue.Send(raft.LeaderInfo{Term: s.term})
	}
	s.local = local
	s.queue.Send(s.info())
	s.counts["election"]++
	s.remote = entry.Header{Term: s.term}
	if !local {
		s.sim.After(s.delay(30*time.Millisecond), "remote", s.remoteTurn(s.epoch))
	}
}

// remoteTurn appends what a leader elsewhere proposes: its fence, then batches.
func (s *simShardLog) remoteTurn(epoch int) func() {
	return func() {
		if epoch != s.epoch {
			return
		}
		h := s.remote
		s.remote.Seq++
		h.TimeMs = s.sim.Now().UnixMilli()
		s.builder.Reset(h)
		if h.Seq == 0 {
			_ = s.builder.Add(entry.Fence{})
		} else {
			s.builder.AddAppend(1+s.rng.Uint64N(simPartitions), recordBatch(foreignRecord))
		}
		s.apply(append([]byte(nil), s.builder.Bytes()...))
		s.sim.After(s.delay(100*time.Millisecond), "remote", s.remoteTurn(epoch))
	}
}

// open gives the shard its first entries: term 1 opens the partitions.
func (s *simShardLog) open() {
	s.term = 1
	for seq := range uint64(2) {
		s.builder.Reset(entry.Header{Term: 1, Seq: seq})
		if seq == 0 {
			_ = s.builder.Add(entry.Fence{})
		} else {
			for p := range uint64(simPartitions) {
				_ = s.builder.Add(entry.Open{Partition: p + 1})
			}
		}
		s.apply(append([]byte(nil), s.builder.Bytes()...))
	}
}

// readIndex is what a confirmation of leadership finds.
func (s *simShardLog) readIndex() error {
	if !s.local {
		return commit.ErrNotLeader
	}
	if s.chance(10) {
		return errors.New("no answer")
	}
	return nil
}

// recordBatch returns a batch of one record that carries id.
func recordBatch(id uint64) batch.Batch {
	b := batch.NewBuilder(batch.Options{})
	if err := b.Append(0, nil, binary.BigEndian.AppendUint64(nil, id)); err != nil {
		panic(err)
	}
	built, err := b.Build()
	if err != nil {
		panic(err)
	}
	return append(batch.Batch(nil), built...)
}

func recordID(b batch.Batch) uint64 {
	for r, err := range batch.Records(b) {
		if err == nil {
			return binary.BigEndian.Uint64(r.Value)
		}
	}
	panic("batch without a record")
}
