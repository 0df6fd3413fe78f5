package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"chronik/actors/node/core"
	"chronik/actors/shards/commit"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal"
	"chronik/wal/vfs"
)

// models is a rig in a simulation.
type models struct{ w *world }

func playModel(seed uint64) (said []string) {
	w := newWorld(seed, Options{Nodes: mannersNodes, MaxSteps: 400_000})
	defer w.sim.Close()
	defer w.endTasks()
	w.calm = true
	w.watch()
	w.begin(nil, "story", 0, func() { said = play(models{w}) })
	if !w.sim.RunUntil(w.opts.MaxSteps, func() bool { return said != nil || w.err != nil }) || w.err != nil {
		return []string{fmt.Sprint("it does not end: ", w.err)}
	}
	return said
}

func (m models) boot(id uint64, forgotten func(uint64)) (core.Raft, replica.Log) {
	n := m.w.nodes[id-1]
	n.up, n.process = true, &process{mount: mount{fs: vfs.NewFault(n.mem.Boot())}}
	log, err := storage{n}.OpenLog()
	if err != nil {
		panic(err)
	}
	return n.openRaft(owner{n.name, func(string) bool { return true }, func(raft.LeaderInfo) {}, func(_, _ uint64) {}, forgotten}, nil), log
}

func (m models) kill(id uint64) { m.w.nodes[id-1].exit() }

func (m models) isolate(id uint64, cut bool) {
	for other := range m.w.nodes {
		if self := int(id - 1); other != self {
			m.w.cuts[[2]int{self, other}], m.w.cuts[[2]int{other, self}] = cut, cut
		}
	}
}

func (m models) backup(id uint64) func() {
	n := m.w.nodes[id-1]
	old := n.copy()
	return func() { n.drive = old }
}

func (m models) await(within time.Duration, cond func() bool) bool {
	return m.w.await(context.Background(), within, cond)
}

func (m models) within(d time.Duration) (context.Context, context.CancelFunc) {
	return work{m.w.nodes[0]}.Within(context.Background(), d)
}

// engines is a rig of Dragonboat on the real log, with disks in memory.
type engines struct {
	t     *testing.T
	disks [mannersNodes + 1]*vfs.Mem

	mu    sync.Mutex // guards the rest
	hosts map[string]*host
	cut   map[string]bool
}

// host is Raft with its log, as in a process, and what is on its way to it.
type host struct {
	*raft.Host
	log   *wal.LogStore
	inbox chan func()
	done  chan struct{}
}

func (h *host) LastIndex(shard, id uint64) uint64 { return h.log.LastIndex(shard, id) }

func (h *host) NewProposer(shard uint64, onLost func(uint64)) commit.Proposer {
	return h.Host.NewProposer(shard, onLost)
}

func newEngines(t *testing.T) *engines {
	e := &engines{t: t, hosts: make(map[string]*host), cut: make(map[string]bool)}
	for id := range uint64(len(e.disks)) {
		e.disks[id] = vfs.NewMem(id)
		t.Cleanup(func() { e.kill(id) })
	}
	return e
}

func nameOf(id uint64) string { return fmt.Sprint("n", id) }

func (e *engines) boot(id uint64, forgotten func(uint64)) (core.Raft, replica.Log) {
	log, err := wal.Open(wal.Options{FS: e.disks[id], Dir: "/wal", FileBytes: 256 << 10, FirstFileBytes: 64 << 10, ReserveBytes: 1})
	require.NoError(e.t, err)
	h := &host{log: log, inbox: make(chan func(), 4096), done: make(chan struct{})}
	h.Host, err = raft.Open(raft.Options{
		Dir: "/raft", FS: e.disks[id], NodeName: nameOf(id), DeploymentID: 1, Log: log, Wire: wire{e, nameOf(id)},
		Tick: 20 * time.Millisecond, ElectionTicks: 20, CatchUp: raft.CatchUp{RetainBytes: 1}, OnLeader: func(raft.LeaderInfo) {}, OnForgotten: forgotten,
	})
	require.NoError(e.t, err)
	go func() {
		defer close(h.done)
		for deliver := range h.inbox {
			deliver()
		}
	}()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hosts[nameOf(id)] = h
	return h, log
}

type wire struct {
	e    *engines
	self string
}

func (w wire) Post(peer string, f raft.Frame) bool {
	w.e.mu.Lock()
	defer w.e.mu.Unlock()
	to, frame := w.e.hosts[peer], slices.Concat(f.Bufs...)
	if to == nil || w.e.cut[peer] || w.e.cut[w.self] || len(to.inbox) == cap(to.inbox) {
		return false
	}
	to.inbox <- func() { assert.NoError(w.e.t, to.Receive(w.self, frame)) }
	return true
}

func (e *engines) kill(id uint64) {
	e.mu.Lock()
	h := e.hosts[nameOf(id)]
	delete(e.hosts, nameOf(id))
	e.mu.Unlock()
	if h != nil {
		close(h.inbox)
		<-h.done
		require.NoError(e.t, h.Close())
	}
}

func (e *engines) isolate(id uint64, cut bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cut[nameOf(id)] = cut
}

func (e *engines) backup(id uint64) func() {
	old := e.disks[id].Clone()
	return func() { e.disks[id] = old }
}

func (*engines) await(within time.Duration, cond func() bool) bool {
	for end := time.Now().Add(within); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func (e *engines) within(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(e.t.Context(), d)
}
