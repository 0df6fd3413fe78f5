package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// The crash tests stop a history of saves at every operation that changes
// the disk. What Open then reports must be the image of the last Save that
// returned nil, or the one of the Save that was under way, and must stay so.

type save struct {
	index   uint64
	full    bool
	records []Record
}

var history = []save{
	{10, true, []Record{put(0, "shard-1"), put(1, "one"), put(2, strings.Repeat("two", 30_000)), put(3, "three")}},
	{20, false, []Record{put(0, "shard-2"), del(1), put(4, "four")}},
	{30, false, []Record{put(0, "shard-3"), put(1, "one again"), del(4)}},
	{40, true, []Record{put(0, "shard-4"), put(2, strings.Repeat("TWO", 40_000)), put(5, "five")}},
	{50, false, []Record{put(0, "shard-5"), del(2)}},
	{60, true, []Record{put(0, "shard-6")}},
}

// replay runs the history and returns the last acknowledged image and the
// one that an interrupted Save was about to make.
func replay(t *testing.T, fsys vfs.FS) (acknowledged, underWay model) {
	t.Helper()
	acknowledged = model{records: map[uint64]string{}}
	s, _, err := Open(fsys, testDir)
	if err != nil {
		require.ErrorIs(t, err, vfs.ErrCrashed)
		return acknowledged, acknowledged
	}
	for _, h := range history {
		next := acknowledged.apply(h.index, h.full, h.records)
		if err := s.Save(h.index, h.full, slices.Values(h.records)); err != nil {
			require.ErrorIs(t, err, vfs.ErrCrashed)
			return acknowledged, next
		}
		acknowledged = next
	}
	return acknowledged, acknowledged
}

var crashes = []struct {
	name  string
	seeds int
	crash func(m *vfs.Mem)
}{
	{"MachineLosesUnsynced", 1, (*vfs.Mem).Crash},
	{"MachineKeepsSome", 8, (*vfs.Mem).CrashTorn},
	{"OnlyTheProcessDies", 1, (*vfs.Mem).Kill},
}

func TestR11CrashAtEveryOperation(t *testing.T) {
	for _, c := range crashes {
		t.Run(c.name, func(t *testing.T) {
			for k := 1; ; k += tier.Pick(t, 3, 1) {
				mem := vfs.NewMem(0)
				fault := vfs.NewFault(mem)
				fault.CrashAt(k)
				acknowledged, underWay := replay(t, fault)
				for seed := range uint64(c.seeds) {
					m := mem.Clone()
					m.Reseed(seed)
					c.crash(m)
					checkRecovery(t, m, acknowledged, underWay, fmt.Sprintf("operation %d, seed %d", k, seed))
				}
				if !fault.Crashed() {
					require.Greater(t, k, 30, "the history has fewer operations than expected")
					return
				}
			}
		})
	}
}

func checkRecovery(t *testing.T, m *vfs.Mem, acknowledged, underWay model, at string) {
	t.Helper()
	s, got := open(t, m)
	if got.index == acknowledged.index {
		require.Equal(t, acknowledged, got, at)
	} else {
		require.Equal(t, underWay, got, at)
	}
	for _, name := range names(t, m) {
		require.False(t, strings.HasSuffix(name, temporarySuffix), at)
	}
	// R12: what was reported once is durable.
	again := m.Clone()
	again.Crash()
	_, reported := open(t, again)
	require.Equal(t, got, reported, at)
	// The store works on.
	require.NoError(t, s.Save(100, false, list(put(99, "after"))), at)
	m.Crash()
	_, after := open(t, m)
	require.Equal(t, got.apply(100, false, []Record{put(99, "after")}), after, at)
}

// Open itself may be interrupted, again and again.
func TestR12CrashDuringOpen(t *testing.T) {
	base := vfs.NewMem(0)
	fault := vfs.NewFault(base)
	s, want := open(t, fault)
	for _, h := range history[:4] {
		require.NoError(t, s.Save(h.index, h.full, slices.Values(h.records)))
		want = want.apply(h.index, h.full, h.records)
	}
	base.Crash() // brings the removed files back, so that Open has work
	for k := 1; ; k++ {
		for seed := range uint64(4) {
			m := base.Clone()
			m.Reseed(seed)
			fault := vfs.NewFault(m)
			fault.CrashAt(k)
			_, _, err := Open(fault, testDir)
			if err != nil {
				require.True(t, errors.Is(err, vfs.ErrCrashed), "%v", err)
			}
			m.CrashTorn()
			_, got := open(t, m)
			require.Equal(t, want, got, "operation %d, seed %d", k, seed)
			if !fault.Crashed() {
				return
			}
		}
	}
}
