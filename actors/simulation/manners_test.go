package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/core"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/internal/tier"
)

const (
	mannersShard = 2
	mannersNodes = 4 // replica i is on node i; the first three are its founders
)

// rig has nodes with Raft and nothing else: the model, or Dragonboat.
type rig interface {
	// boot begins Raft on a node's disk.
	boot(id uint64, forgotten func(shard uint64)) (core.Raft, replica.Log)
	kill(id uint64)
	isolate(id uint64, cut bool)
	// backup returns what puts the disk of a node back to what it is now.
	backup(id uint64) (restore func())
	// await tells if cond comes to hold within a time.
	await(within time.Duration, cond func() bool) bool
	within(d time.Duration) (context.Context, context.CancelFunc)
}

// Goal: the model of Raft has those manners of Dragonboat that a node relies on. Method: the same
// story is played on both, and both have to say the same, which is written down here.
func TestModelHasTheMannersOfTheEngine(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	want := []string{
		"a log begins with an entry for each founder: true",
		"started twice: " + raft.ErrRunning.Error(),
		"change where the shard is not: " + raft.ErrNoShard.Error(),
		"change at a follower: " + raft.ErrNotLeader.Error(),
		"promotion of a stranger: " + raft.ErrRefused.Error(),
		"second replica on a node: " + raft.ErrRefused.Error(),
		"removal of a stranger: done",
		"who lacks what is committed is not elected: true",
		"a start applies the log behind the state: [a b c]",
		"addition: done",
		"addition again: done",
		"members are named by the index of their last change: true",
		"who comes behind the log's beginning is sent the state: 1 snapshot, [a b c d]",
		"its log tells of that: true",
		"the snapshot is staged while it is installed, and no longer: true, true",
		"a replica that does not vote makes no majority: true",
		"promotion: done",
		"voters: map[1:n1 2:n2 3:n3 4:n4]",
		"a copy of the present has forgotten nothing: 0",
		"what a copy lacks was promised: 1",
		"a replica on an old copy is told so: true",
		"removal: done",
		"a removed id comes back: " + raft.ErrRefused.Error(),
		"its log stays: [{2 3}]",
		"its data while it runs: " + raft.ErrRunning.Error(),
		"its data: done",
		"its log is gone: []",
		"it starts again: false",
		"in the next process: false",
		"a voter that has missed its removal gives up its leader: true",
		"removal of the last voter: " + raft.ErrRefused.Error(),
		"it knows at its next start that it is the last one: true",
	}
	t.Run("Dragonboat", func(t *testing.T) {
		t.Parallel()
		require.Equal(t, want, play(newEngines(t)))
	})
	t.Run("model", func(t *testing.T) {
		t.Parallel()
		for seed := range uint64(20) {
			require.Equal(t, want, playModel(seed), "seed %d", seed)
		}
	})
}

// patience is how long anything may take that has to happen.
const patience = 30 * time.Second

// player plays the story and notes what it sees.
type player struct {
	rig
	rafts     [mannersNodes + 1]core.Raft
	logs      [mannersNodes + 1]replica.Log
	machines  [mannersNodes + 1]*words
	forgotten atomic.Bool
	said      []string
}

func play(r rig) []string {
	p := &player{rig: r}
	p.found()
	p.elect()
	p.grow()
	p.forget()
	p.shrink()
	return p.said
}

func (p *player) say(what string, seen any) {
	if seen == nil {
		seen = "done"
	}
	for _, known := range []error{raft.ErrRunning, raft.ErrNoShard, raft.ErrNotLeader, raft.ErrRefused} {
		if err, _ := seen.(error); errors.Is(err, known) {
			seen = known
		}
	}
	p.said = append(p.said, fmt.Sprintf("%s: %v", what, seen))
}

func (p *player) must(what string, cond func() bool) {
	if !p.await(patience, cond) {
		p.say("in vain", what)
	}
}

func (p *player) start(id uint64) {
	p.rafts[id], p.logs[id] = p.boot(id, func(uint64) { p.forgotten.Store(true) })
	p.machines[id] = p.machines[id].durable()
	p.machines[id].raft = p.rafts[id]
	if err := p.startShard(id); err != nil {
		p.say("start", err)
	}
}

func (p *player) startShard(id uint64) error {
	cfg := raft.ShardConfig{ShardID: mannersShard, ReplicaID: id, Members: map[uint64]string{1: "n1", 2: "n2", 3: "n3"}}
	if id == mannersNodes {
		cfg.Members, cfg.Join, cfg.NonVoting = nil, true, true
	}
	machine := p.machines[id]
	return p.rafts[id].StartShard(cfg, func() raft.StateMachine { return machine })
}

func (p *player) end(id uint64) {
	p.kill(id)
	p.rafts[id] = nil
}

// ask calls something until its outcome is known.
func (p *player) ask(call func(context.Context) error) (err error) {
	p.await(patience, func() bool {
		ctx, cancel := p.within(2 * time.Second)
		defer cancel()
		err = call(ctx)
		return !errors.Is(err, raft.ErrNotReady) && !errors.Is(err, raft.ErrUnknownOutcome) && !errors.Is(err, context.DeadlineExceeded)
	})
	return err
}

func (p *player) leads(id uint64) bool { return p.rafts[id].Leader(mannersShard, id).IsLocal() }

// atLeader asks replica 1, which is made the leader before.
func (p *player) atLeader(call func(context.Context, core.Raft) error) error {
	return p.ask(func(ctx context.Context) error {
		if p.rafts[1].TransferLeadership(ctx, mannersShard, 1) != nil {
			return raft.ErrNotReady
		}
		err := call(ctx, p.rafts[1])
		if errors.Is(err, raft.ErrNotLeader) {
			return raft.ErrNotReady // it has stood still for longer than an election takes
		}
		return err
	})
}

func (p *player) propose(word string) {
	proposer := p.rafts[1].NewProposer(mannersShard, func(uint64) {})
	defer proposer.Close()
	_ = proposer.Propose(0, append(raft.NewCommand(len(word)), word...)) // what becomes of it shows in the state
}

// commit has a word applied by some replicas.
func (p *player) commit(word string, on ...uint64) {
	_ = p.atLeader(func(context.Context, core.Raft) error {
		if p.propose(word); !p.await(time.Second, func() bool { return p.machines[1].has(word) }) {
			return raft.ErrNotReady
		}
		return nil
	})
	for _, id := range on {
		p.must(word+" is applied", func() bool { return p.machines[id].has(word) })
	}
}

func (p *player) add(id uint64, node string) error {
	return p.atLeader(func(ctx context.Context, r core.Raft) error { return r.AddNonVoting(ctx, mannersShard, id, node) })
}

func (p *player) promote(id uint64) error {
	return p.atLeader(func(ctx context.Context, r core.Raft) error { return r.Promote(ctx, mannersShard, id) })
}

func (p *player) remove(id uint64) error {
	return p.atLeader(func(ctx context.Context, r core.Raft) error { return r.RemoveReplica(ctx, mannersShard, id) })
}

func (p *player) found() {
	p.start(1)
	p.say("a log begins with an entry for each founder", p.await(patience, func() bool { return p.logs[1].LastIndex(mannersShard, 1) == 3 }))
	p.start(2)
	p.start(3)
	p.say("started twice", p.startShard(1))
	p.commit("a", 1, 2, 3)
	p.say("change where the shard is not", p.ask(func(ctx context.Context) error { return p.rafts[1].Promote(ctx, mannersShard+1, 9) }))
	p.say("change at a follower", p.ask(func(ctx context.Context) error {
		if p.leads(2) {
			return p.rafts[3].Promote(ctx, mannersShard, 9)
		}
		return p.rafts[2].Promote(ctx, mannersShard, 9)
	}))
	p.say("promotion of a stranger", p.promote(9))
	p.say("second replica on a node", p.add(9, "n2"))
	p.say("removal of a stranger", p.remove(9))
}

func (p *player) elect() {
	p.isolate(3, true)
	p.commit("b", 1, 2)
	p.end(1)
	p.isolate(3, false)
	p.must("a leader", func() bool { return p.leads(2) || p.leads(3) })
	p.say("who lacks what is committed is not elected", p.leads(2))
	p.start(1)
	p.commit("c", 1, 2, 3)
	p.end(2)
	p.start(2)
	p.must("the log is applied", func() bool { return p.machines[2].has("c") })
	p.say("a start applies the log behind the state", p.machines[2].all())
}

func (p *player) grow() {
	for range 30 { // more than is kept for followers
		p.propose("c")
	}
	p.commit("d", 1, 2, 3)
	for id := uint64(1); id <= 3; id++ {
		index := p.machines[id].checkpoint()
		p.logs[id].SetCheckpoint(mannersShard, id, index)
		_ = p.ask(func(ctx context.Context) error { return p.rafts[id].Compact(ctx, mannersShard, index, true) })
	}
	before := p.logs[1].LastIndex(mannersShard, 1)
	p.say("addition", p.add(4, "n4"))
	p.say("addition again", p.add(4, "n4"))
	var members raft.Members
	_ = p.atLeader(func(ctx context.Context, r core.Raft) (err error) {
		members, err = r.Membership(ctx, mannersShard)
		return err
	})
	p.say("members are named by the index of their last change", members.ChangeID > before && members.ChangeID <= p.logs[1].LastIndex(mannersShard, 1))
	var staged atomic.Bool
	p.machines[4] = &words{recovering: func(r core.Raft) { staged.Store(r.Staged(mannersShard, 4)) }}
	p.start(4)
	p.must("the state is there", func() bool { return p.machines[4].has("d") })
	p.say("who comes behind the log's beginning is sent the state", fmt.Sprintf("%d snapshot, %v", p.machines[4].recovered.Load(), p.machines[4].all()))
	p.say("its log tells of that", p.logs[4].Snapshot(mannersShard, 4).Installed)
	p.say("the snapshot is staged while it is installed, and no longer",
		fmt.Sprint(staged.Load(), ", ", p.await(patience, func() bool { return !p.rafts[4].Staged(mannersShard, 4) })))

	p.isolate(2, true)
	p.isolate(3, true)
	p.propose("e")
	p.say("a replica that does not vote makes no majority", !p.await(time.Second, func() bool { return p.machines[1].has("e") }))
	p.isolate(2, false)
	p.isolate(3, false)
	p.say("promotion", p.promote(4))
	p.commit("f", 1, 2, 3, 4)
	p.say("voters", p.rafts[2].Voters(mannersShard))
}

// forget has replica 3 come back without what it had acknowledged.
func (p *player) forget() {
	p.end(3)
	restore := p.backup(3)
	p.start(3)
	old := raft.Position{ShardID: mannersShard, ReplicaID: 3, LastIndex: p.logs[3].LastIndex(mannersShard, 3), Term: p.rafts[1].Leader(mannersShard, 1).Term}
	p.commit("g", 1, 2, 3, 4)
	now := raft.Position{ShardID: mannersShard, ReplicaID: 3, LastIndex: p.logs[3].LastIndex(mannersShard, 3), Term: p.rafts[1].Leader(mannersShard, 1).Term}
	forgotten := func(at raft.Position) int {
		return len(raft.Forgotten(p.rafts[1].Promises(), "n3", []raft.Position{at}))
	}
	p.await(patience, func() bool { return forgotten(old) > 0 })
	p.say("a copy of the present has forgotten nothing", forgotten(now))
	p.say("what a copy lacks was promised", forgotten(old))
	p.end(3)
	restore()
	p.start(3)
	p.say("a replica on an old copy is told so", p.await(patience, p.forgotten.Load))
}

func (p *player) shrink() {
	p.say("removal", p.remove(3))
	p.say("a removed id comes back", p.add(3, "n3"))
	r := p.rafts[3]
	stored, _ := r.Stored()
	p.say("its log stays", stored)
	p.say("its data while it runs", p.ask(func(ctx context.Context) error { return r.RemoveData(ctx, mannersShard, 3) }))
	var err error
	p.must("it stops", func() bool {
		_ = r.StopShard(mannersShard, 3) // the next step tells
		err = p.ask(func(ctx context.Context) error { return r.RemoveData(ctx, mannersShard, 3) })
		return !errors.Is(err, raft.ErrRunning)
	})
	p.say("its data", err)
	stored, _ = r.Stored()
	p.say("its log is gone", stored)
	p.machines[3] = new(words)
	p.say("it starts again", p.startShard(3) == nil)
	p.end(3) // the attempt has left a record in its log, as other replicas would
	p.rafts[3], _ = p.boot(3, func(uint64) {})
	p.machines[3] = new(words)
	p.say("in the next process", p.startShard(3) == nil)
	p.end(3)
	p.isolate(2, true)
	_, _ = p.remove(2), p.remove(4) // the next steps tell
	p.isolate(2, false)
	p.say("a voter that has missed its removal gives up its leader",
		p.await(patience, func() bool { return p.rafts[2].Leader(mannersShard, 2).LeaderID == 0 }))
	p.say("removal of the last voter", p.remove(1))
	for _, id := range []uint64{1, 2, 4} {
		p.end(id)
	}
	p.start(1)
	p.say("it knows at its next start that it is the last one", p.await(patience, func() bool { return p.leads(1) }))
}

// words is a state machine: the commands that it was given, each once.
type words struct {
	mu         sync.Mutex
	now, kept  state
	recovered  atomic.Int32
	raft       core.Raft
	recovering func(core.Raft) // may be nil
}

type state struct {
	Index uint64
	Words []string
}

// durable returns the machine as a start finds it.
func (w *words) durable() *words {
	if w == nil {
		return new(words)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return &words{now: w.kept, kept: w.kept, recovering: w.recovering}
}

func (w *words) checkpoint() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kept = w.now
	return w.kept.Index
}

func (w *words) state() state {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now
}

func (w *words) all() []string        { return w.state().Words }
func (w *words) has(word string) bool { return slices.Contains(w.all(), word) }

func (w *words) Open(<-chan struct{}) (uint64, error) { return w.state().Index, nil }
func (w *words) Sync() error                          { return nil }
func (w *words) Held() []byte                         { return nil }
func (w *words) Close() error                         { return nil }
func (w *words) PrepareSnapshot() raft.Snapshot       { return w.state() }

func (w *words) Apply(entries []raft.Entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range entries {
		if w.now.Index = e.Index; !slices.Contains(w.now.Words, string(e.Cmd)) {
			w.now.Words = append(slices.Clip(w.now.Words), string(e.Cmd))
		}
	}
}

func (w *words) RecoverFromSnapshot(r io.Reader, _ <-chan struct{}) error {
	if w.recovering != nil {
		w.recovering(w.raft)
	}
	var s state
	err := json.NewDecoder(r).Decode(&s)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recovered.Add(1)
	w.now, w.kept = s, s
	return err
}

func (state) LeaveOut([]byte)                             {}
func (state) Size() int64                                 { return 100 }
func (s state) Save(w io.Writer, _ <-chan struct{}) error { return json.NewEncoder(w).Encode(s) }
