package wal

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// history runs random calls until the disk dies. It returns the model after
// the last acknowledged call and the calls' steps that were under way.
func history(t *testing.T, fsys *vfs.Fault, seed uint64, calls, maxCmd int) (*model, []func(*model)) {
	t.Helper()
	m := newModel()
	rng := rand.New(rand.NewPCG(seed, 2))
	s, err := Open(crashOptions(fsys))
	if err != nil {
		require.ErrorIs(t, err, vfs.ErrCrashed)
		return m, nil
	}
	defer func() { _ = s.Close() }()
	for range calls {
		c := randomCall(rng, m, maxCmd)
		if err := c.run(s); err != nil {
			require.ErrorIs(t, err, vfs.ErrCrashed, c.name)
			return m, c.steps
		}
		for _, step := range c.steps {
			step(m)
		}
		if d := m.difference(s, false); d != "" && !fsys.Crashed() {
			t.Fatalf("seed %d: after %s: %s", seed, c.name, d)
		}
	}
	return m, nil
}

func crashOptions(fsys vfs.FS) Options {
	opts := testOptions(fsys)
	opts.FileBytes = minFileBytes
	opts.CacheBytes = 4 << 10 // reads go to the disk as well
	return opts
}

// matches reports how the store differs from all states that are allowed.
func matches(s *LogStore, m *model, underWay []func(*model)) string {
	m = m.clone()
	d := m.difference(s, true)
	for _, step := range underWay {
		if d == "" {
			return ""
		}
		step(m)
		d = m.difference(s, true)
	}
	return d
}

var crashModes = []struct {
	name  string
	seeds uint64
	crash func(*vfs.Mem)
}{
	{"MachineLosesUnsynced", 1, (*vfs.Mem).Crash},
	{"MachineKeepsSome", 3, (*vfs.Mem).CrashTorn},
	{"OnlyTheProcessDies", 1, (*vfs.Mem).Kill},
}

// The process or the machine dies at every operation that changes the disk.
// Everything acknowledged must be there after reopening, each update of the
// call under way wholly or not at all, and what recovery reported must survive
// a second crash right after.
func TestR12CrashAtEveryOperation(t *testing.T) {
	for _, mode := range crashModes {
		t.Run(mode.name, func(t *testing.T) {
			t.Parallel()
			const calls = 60
			for k := 1; ; k += tier.Pick(t, 7, 1) {
				seed := uint64(k) / 8
				mem := newMem(t)
				fault := vfs.NewFault(mem)
				fault.CrashAt(k)
				m, underWay := history(t, fault, seed, calls, 2000)
				done := !fault.Crashed()
				fault.Crash()
				for torn := range mode.seeds {
					disk := mem.Clone()
					disk.Reseed(torn)
					mode.crash(disk)
					recoverTwice(t, disk, mode.crash, m, underWay, fmt.Sprintf("operation %d, seed %d, torn %d", k, seed, torn))
				}
				if done {
					t.Logf("%d operations", k)
					require.Greater(t, k, 100, "the history is shorter than expected")
					return
				}
			}
		})
	}
}

func recoverTwice(t *testing.T, disk *vfs.Mem, crash func(*vfs.Mem), m *model, underWay []func(*model), what string) {
	t.Helper()
	fault := vfs.NewFault(disk)
	s, err := Open(crashOptions(fault))
	require.NoError(t, err, what)
	if d := matches(s, m, underWay); d != "" {
		t.Fatalf("%s: %s", what, d)
	}
	first := s.memory()
	fault.Crash()
	_ = s.Close()
	crash(disk)
	s, err = Open(crashOptions(disk))
	require.NoError(t, err, what)
	require.Equal(t, first, s.memory(), what)
	if d := matches(s, m, underWay); d != "" {
		t.Fatalf("%s, second time: %s", what, d)
	}
	require.NoError(t, s.Close(), what)
}

// memory prints what the store knows about its replicas.
func (s *LogStore) memory() string {
	out := ""
	for _, r := range s.sortedReplicas() {
		r.mu.RLock()
		out += fmt.Sprintf("%d/%d state %+v snapshot %d bootstrap %q last %d\n",
			r.shardID, r.replicaID, r.state, r.snapshotIndex, r.bootstrap, r.log.last())
		r.mu.RUnlock()
	}
	return out
}
