package raft

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal"
	"chronik/wal/vfs"
)

// patience is how long a test waits for what must come.
const patience = tier.Timeout

// memory is a state machine whose state survives the host, like one with a
// checkpoint after each entry.
type memory struct {
	mu      sync.Mutex
	changed sync.Cond
	index   uint64
	cmds    []string

	recovered int // times that the state came from a snapshot
	filler    int // bytes that are added to snapshots
	held      []byte
	got       int // bytes of filler in the last snapshot
	block     func(written int) error
	applying  sync.Mutex // held to have Apply wait
	closes    *gate      // if set, Close waits in it
}

func newMemory() *memory {
	m := &memory{}
	m.changed.L = &m.mu
	return m
}

func (m *memory) Open(<-chan struct{}) (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.index, nil
}

func (m *memory) Apply(entries []Entry) {
	m.applying.Lock()
	defer m.applying.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range entries {
		if e.Index <= m.index {
			panic(fmt.Sprintf("index %d applied behind %d", e.Index, m.index))
		}
		m.index = e.Index
		m.cmds = append(m.cmds, string(e.Cmd))
	}
	m.changed.Broadcast()
}

func (m *memory) Close() error {
	if m.closes != nil {
		close(m.closes.reached)
		<-m.closes.opened
	}
	return nil
}

// gate holds up who reaches it until it is opened.
type gate struct{ reached, opened chan struct{} }

func (m *memory) Sync() error { return nil }

// image is the state of a memory. filler bytes make it as large as a test
// wants it; block, if set, is asked between pieces.
type image struct {
	Index  uint64
	Cmds   []string
	filler int
	block  func(written int) error
}

func (m *memory) PrepareSnapshot() Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &image{Index: m.index, Cmds: slices.Clone(m.cmds), filler: m.filler, block: m.block}
}

func (m *memory) Held() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.held
}

func (i *image) LeaveOut(held []byte) {
	if string(held) == "half" {
		i.filler /= 2
	}
}

func (i *image) Size() int64 { return int64(i.filler) }

func (i *image) Save(w io.Writer, stop <-chan struct{}) error {
	head, err := json.Marshal(i)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(w, "%8d%s%8d", len(head), head, i.filler); err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(1, 2))
	piece := make([]byte, 64<<10)
	for left := i.filler; left > 0; left -= len(piece) {
		select {
		case <-stop:
			return ErrStopped
		default:
		}
		if i.block != nil {
			if err := i.block(i.filler - left); err != nil {
				return err
			}
		}
		piece = piece[:min(left, len(piece))]
		for at := range piece {
			piece[at] = byte(rng.Uint32())
		}
		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

func (m *memory) RecoverFromSnapshot(r io.Reader, _ <-chan struct{}) error {
	var i image
	part := func() ([]byte, error) {
		var n int
		b := make([]byte, 8)
		if _, err := io.ReadFull(r, b); err != nil {
			return nil, err
		}
		if _, err := fmt.Sscan(string(b), &n); err != nil {
			return nil, err
		}
		b = make([]byte, n)
		_, err := io.ReadFull(r, b)
		return b, err
	}
	head, err := part()
	if err == nil {
		err = json.Unmarshal(head, &i)
	}
	if err != nil {
		return err
	}
	filler, err := part()
	if err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for at, b := range filler {
		if b != byte(rng.Uint32()) {
			return fmt.Errorf("byte %d differs", at)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if i.Index < m.index {
		return fmt.Errorf("state of index %d behind %d", i.Index, m.index)
	}
	m.index, m.cmds = i.Index, i.Cmds
	m.recovered++
	m.got = len(filler)
	m.changed.Broadcast()
	return nil
}

// waitFor waits until n commands are applied, and returns them.
func (m *memory) waitFor(n int) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.cmds) < n {
		m.changed.Wait()
	}
	return m.cmds
}

func (m *memory) applied() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.index
}

// node is a host with one shard of one replica.
type node struct {
	t       *testing.T
	host    *Host
	log     *wal.LogStore
	leaders chan LeaderInfo
	prop    *Proposer
	lost    chan uint64
}

const (
	testShard   = 5
	testReplica = 1
)

func startNode(t *testing.T, dir string, sm StateMachine, tune ...func(*Options)) *node {
	t.Helper()
	n := &node{t: t, leaders: make(chan LeaderInfo, 100), lost: make(chan uint64, 100)}
	var err error
	n.log, err = wal.Open(wal.Options{
		Dir: filepath.Join(dir, "wal"), FileBytes: 64 << 10, FirstFileBytes: 64 << 10, ReserveBytes: 1,
		PrewriteBytesPerSecond: 1 << 40, Events: wal.Events{OnFatal: func(err error) { t.Errorf("fatal: %v", err) }},
	})
	require.NoError(t, err)
	opts := Options{
		Dir: filepath.Join(dir, "raft"), FS: vfs.OS(), NodeName: "node-1", DeploymentID: 9, Log: n.log,
		OnLeader: func(l LeaderInfo) { n.leaders <- l }, Logger: zerolog.Nop(),
	}
	for _, set := range tune {
		set(&opts)
	}
	n.host, err = Open(opts)
	require.NoError(t, err)
	require.NoError(t, n.host.StartShard(ShardConfig{
		ShardID: testShard, ReplicaID: testReplica, Members: map[uint64]string{testReplica: "node-1"},
	}, func() StateMachine { return sm }))
	for l := range n.leaders {
		if l.IsLocal() {
			break
		}
	}
	// The event is raised just before the view that Leader returns.
	require.Eventually(t, func() bool { return n.host.Leader(testShard, testReplica).IsLocal() }, patience, time.Millisecond)
	n.prop = n.host.NewProposer(testShard, func(token uint64) { n.lost <- token })
	return n
}

func (n *node) propose(cmd string) {
	n.t.Helper()
	var err error
	require.Eventually(n.t, func() bool {
		err = n.prop.Propose(1, append(NewCommand(len(cmd)), cmd...))
		return err == nil
	}, patience, time.Millisecond, "%v", err)
}

func (n *node) close() {
	n.t.Helper()
	n.prop.Close()
	require.NoError(n.t, n.host.Close())
	require.ErrorIs(n.t, n.host.Close(), ErrClosed)
	require.Empty(n.t, n.lost)
}

// TestSoleReplicaRestarts proposes, restarts and proposes again: what was
// applied stays, in order, whether the state machine kept its state or is made
// again from the log.
func TestSoleReplicaRestarts(t *testing.T) {
	dir, kept := t.TempDir(), newMemory()
	var want []string
	for round := range 3 {
		n := startNode(t, dir, kept)
		for i := range 20 {
			want = append(want, fmt.Sprintf("%d/%d", round, i))
			n.propose(want[len(want)-1])
		}
		require.Equal(t, want, kept.waitFor(len(want)))
		require.NoError(t, n.host.ReadIndex(deadline(t), testShard))
		n.close()
	}
	fresh := newMemory()
	n := startNode(t, dir, fresh)
	require.Equal(t, want, fresh.waitFor(len(want)))
	n.close()
}

// TestCompactReleasesFiles shows that the log gives back its files once a
// checkpoint covers them and Raft has recorded that, and opens again after it.
func TestCompactReleasesFiles(t *testing.T) {
	dir, sm := t.TempDir(), newMemory()
	n := startNode(t, dir, sm)
	const cmds = 100
	for i := range cmds {
		n.propose(string(bytes.Repeat([]byte("x"), 4<<10)))
		sm.waitFor(i + 1) // one record each
	}
	before := n.log.Stats()
	require.Greater(t, before.Files, 4)
	index := sm.applied()
	n.log.SetCheckpoint(testShard, testReplica, index)
	require.NoError(t, n.host.Compact(deadline(t), testShard, index, true))
	require.NoError(t, n.host.Compact(deadline(t), testShard, index, true), "a repetition is no error")
	require.Eventually(t, func() bool {
		return n.log.Stats().Files < before.Files && n.log.Stats().OldestFile > before.OldestFile
	}, patience, time.Millisecond)
	n.propose("after")
	sm.waitFor(cmds + 1)
	n.close()

	n = startNode(t, dir, sm)
	n.propose("again")
	got := sm.waitFor(cmds + 2)
	require.Equal(t, []string{"after", "again"}, got[cmds:])
	n.close()
}

// Goal: a log that cannot be cut for lack of room on the disk ends no node, and is cut later.
// Method: the disk refuses, one after the other, each operation that Raft needs for that.
func TestCutWaitsForRoom(t *testing.T) {
	disk, sm := vfs.NewFault(vfs.OS()), newMemory()
	n := startNode(t, t.TempDir(), sm, func(o *Options) { o.FS = disk })
	const ops = vfs.OpMkdir | vfs.OpCreate | vfs.OpWrite | vfs.OpSync | vfs.OpRename
	for cmds, nth := 1, 1; ; cmds++ {
		require.Less(t, cmds, 1000, "Raft takes no record")
		n.propose(string(bytes.Repeat([]byte("x"), 4<<10)))
		sm.waitFor(cmds)
		index, recorded := sm.applied(), n.log.Snapshot(testShard, testReplica).Index
		n.log.SetCheckpoint(testShard, testReplica, index)
		full := disk.Inject(vfs.Rule{Ops: ops, Nth: nth, Err: syscall.ENOSPC})
		err := n.host.Compact(deadline(t), testShard, index, true)
		full.Remove()
		if full.Fired() > 0 {
			require.ErrorIs(t, err, syscall.ENOSPC)
			nth++
			continue
		}
		require.NoError(t, err)
		// Raft notes a moment after the machine that an entry is applied, and has no news till then.
		if n.log.Snapshot(testShard, testReplica).Index > recorded {
			require.Greater(t, nth, 5)
			break
		}
	}
	require.Eventually(t, func() bool {
		if n.log.BytesBetween(testShard, testReplica, 0, sm.applied()-2) == 0 {
			return true
		}
		_ = n.host.Compact(deadline(t), testShard, sm.applied(), true) // as each later checkpoint does
		return false
	}, patience, 10*time.Millisecond)
	n.close()
}

// TestForeignHostnameIsAdopted moves a data directory to a machine with
// another name, also if the move was interrupted between its two steps.
func TestForeignHostnameIsAdopted(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		t.Run(fmt.Sprintf("interrupted=%v", interrupted), func(t *testing.T) {
			dir, sm := t.TempDir(), newMemory()
			n := startNode(t, dir, sm)
			n.propose("here")
			sm.waitFor(1)
			n.close()
			raftDir := filepath.Join(dir, "raft")
			host, err := os.Hostname()
			require.NoError(t, err)
			rename(t, raftDir, "elsewhere")
			if !interrupted {
				require.NoError(t, os.Rename(filepath.Join(raftDir, host), filepath.Join(raftDir, "elsewhere")))
			}

			n = startNode(t, dir, sm)
			n.propose("there")
			require.Equal(t, []string{"here", "there"}, sm.waitFor(2))
			n.close()
			require.Equal(t, host, flag(t, raftDir).Hostname)
			require.NoDirExists(t, filepath.Join(raftDir, "elsewhere"))
		})
	}
}

func flag(t *testing.T, dir string) *raftpb.RaftDataStatus {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(dir, flagFile))
	require.NoError(t, err)
	var status raftpb.RaftDataStatus
	require.NoError(t, status.Unmarshal(raw[8:]))
	return &status
}

// rename writes another host name into the flag file.
func rename(t *testing.T, dir, host string) {
	t.Helper()
	status := flag(t, dir)
	status.Hostname = host
	require.NoError(t, writeFlagFile(vfs.OS(), filepath.Join(dir, flagFile), status))
}

func TestDamagedFlagFileIsRefused(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, flagFile)
	require.NoError(t, adoptHostname(vfs.OS(), dir), "a fresh directory")
	require.NoError(t, os.WriteFile(path, []byte("short"), 0o600))
	require.Error(t, adoptHostname(vfs.OS(), dir))
	require.NoError(t, writeFlagFile(vfs.OS(), path, &raftpb.RaftDataStatus{Hostname: "elsewhere"}))
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	raw[len(raw)-1] ^= 1
	require.NoError(t, os.WriteFile(path, raw, 0o600))
	require.ErrorContains(t, adoptHostname(vfs.OS(), dir), "checksum")
}

func deadline(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}
