package partlog

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: damage does not spread: what can be read after it was found stays readable, whatever is written,
// moved and opened later, until it is mended; nothing but the truth is ever read, and then all of it is
// there again. Method: random work on a sound disk, with a flipped bit, a lost end or a lost file
// before some of the starts.
func TestDamageDoesNotSpread(t *testing.T) {
	t.Parallel()
	found := 0
	for seed := range uint64(150 / sampled(t, 6)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { found += damageAtRandom(t, seed) })
	}
	if found < 20 {
		t.Errorf("only %d batches were hit", found)
	}
}

func damageAtRandom(t *testing.T, seed uint64) (hit int) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 6)) //nolint:gosec // a seeded test
	mem := vfs.NewMem(seed)
	r := newRig(t, mem, mem)
	if rng.IntN(2) == 0 {
		r.keepLog()
		r.opts.KeepBytes, r.opts.KeepRunBytes = 1, 1
	}
	r.opts.Budget = NewBudget(int64(3+rng.IntN(12)) * 2048)
	require.NoError(t, r.open())
	for range 3 {
		r.create()
	}
	lost := map[uint64]map[int64]bool{}
	work := func() {
		for range 4 {
			id := r.ids()[rng.IntN(3)]
			for range 1 + rng.IntN(6) {
				r.append(id, 1+rng.IntN(3), []int{10, 100, 400, 900}[rng.IntN(4)], int32(rng.IntN(10)/9))
			}
			if rng.IntN(2) == 0 {
				require.NoError(t, r.flush())
			}
		}
		require.NoError(t, r.flush())
	}
	look := func(mayHit bool) {
		t.Helper()
		for _, id := range r.ids() {
			now := unreadableBatches(t, r.s.Log(id), r.live[id])
			for at := range now {
				if !mayHit && !lost[id][at] {
					t.Fatalf("partition %d: the batch at %d could be read before: %v", id, at, r.s.Log(id).Damage())
				}
			}
			if mayHit {
				hit += len(now)
				lost[id] = now
			}
		}
	}
	for range 4 {
		work()
		r.s.Close()
		files := listFiles(t, mem, "/data/s1")
		hurt(t, mem, rng, files[rng.IntN(len(files))])
		require.NoError(t, r.open())
		look(true)
		for range 2 {
			work()
			look(false)
			r.s.Close()
			require.NoError(t, r.open())
			look(false)
		}
		for _, id := range r.ids() {
			repair(t, r.s.Log(id), sourceOf(r.live[id]))
		}
		r.check(1000)
		if rng.IntN(2) == 0 {
			r.s.Close()
			require.NoError(t, r.open())
			r.check(1000)
		}
	}
	r.s.Close()
	return hit
}

// hurt damages a file.
func hurt(t *testing.T, mem *vfs.Mem, rng *rand.Rand, path string) {
	t.Helper()
	info, err := mem.Stat(path)
	require.NoError(t, err)

	version := strings.HasSuffix(path, spillSuffix) || strings.HasSuffix(path, keptSuffix)
	switch what := rng.IntN(4); {
	case info.Size == 0 || what == 0:
		require.NoError(t, mem.Remove(path))
	case what == 1:
		b := readWhole(t, mem, path)
		writeWhole(t, mem, path, b[:rng.IntN(len(b))])
	default:
		at := rng.Int64N(info.Size)
		if version && (at < 16 || at >= info.Size-spillFooter) { // a newer version is refused
			at = info.Size / 2
		}
		flipBit(t, mem, path, at, rng.IntN(8))
	}
}

// unreadableBatches returns the offsets of batches that cannot be read.
func unreadableBatches(t *testing.T, l *Log, m *modelLog) map[int64]bool {
	t.Helper()
	var r Read
	defer r.Release()
	out := map[int64]bool{}
	for i, b := range m.batches {
		if err := l.View().Read(&r, m.bases[i], 1, true, math.MaxInt64); err != nil {
			out[m.bases[i]] = true
		} else if !bytes.Equal(bytes.Join(r.Bufs, nil), b) {
			t.Fatalf("partition %d: at %d is another batch", l.ID(), m.bases[i])
		}
	}
	return out
}
