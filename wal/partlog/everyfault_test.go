package partlog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// changes are the operations but writing that a disk may refuse without an end to the store.
const changes = vfs.OpCreate | vfs.OpRemove | vfs.OpRename | vfs.OpLink | vfs.OpMkdir | vfs.OpTruncate

// faultWorkload drives r through everything that touches files, on a disk that refuses
// something now and then, as the owner of a store does: a flush is tried again, unless its error is
// final. It returns true after one that is, or if the disk has died.
func faultWorkload(r *rig) (final bool) {
	flush := func() bool {
		for range 4 {
			err := r.flush()
			if err == nil {
				return false
			}
			if errors.Is(err, ErrSync) || errors.Is(err, vfs.ErrCrashed) {
				return true
			}
		}
		r.t.Fatal("no flush succeeds")
		return true
	}
	reopen := func() {
		r.s.Close()
		for err := r.open(); err != nil; err = r.open() {
			if !errors.Is(err, syscall.EIO) && !errors.Is(err, syscall.ENOSPC) {
				r.t.Fatal(err)
			}
		}
		r.replay()
	}
	for range 4 {
		r.create()
	}
	for round := range 8 {
		r.append(1, 2, 40, 0)
		r.append(2, 3, 350, int32(round/3))
		for range 4 {
			r.append(3, 2, 600, 0)
		}
		if round < 3 {
			r.append(4, 1, 80, 0)
		}
		switch round {
		case 3:
			r.drop(4)
			r.advance(3, r.live[3].end-9)
		case 4:
			reopen()
		case 6:
			r.advance(1, r.live[1].end)
			r.advance(2, r.live[2].logStart+4)
		}
		if flush() {
			return true
		}
		for _, id := range r.ids() {
			l := r.s.Log(id)
			_, err := l.Reclaim(r.t.Context(), nil)
			if files := l.View().files; err == nil && round%2 == 1 && files != nil && len(files.segs) > 1 {
				// What another replica has takes the place of what is here.
				seg := files.segs[0]
				_, err = l.Repair(r.t.Context(), []Range{{seg.base, seg.end}}, sourceOf(r.live[id]), nil)
			}
			if errors.Is(err, ErrSync) {
				return true
			}
		}
	}
	return false
}

// Goal: whatever the disk refuses, and however the store ends after it, no record is lost or
// hidden, none comes back, and nothing else is taken for a record. Method: the same workload with
// each operation refused once, in each way that disks have for it; then the process dies, or the
// machine, and the store is opened again on a sound disk.
func TestEveryOperationIsRefusedOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		rule vfs.Rule
		step int // of so many operations one is tried
	}{
		{"write EIO", vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EIO}, 3},
		{"write in part EIO", vfs.Rule{Ops: vfs.OpWrite, Torn: true, Err: syscall.EIO}, 2},
		{"write in part ENOSPC", vfs.Rule{Ops: vfs.OpWrite, Torn: true, Err: syscall.ENOSPC}, 3},
		{"change EIO", vfs.Rule{Ops: changes, Err: syscall.EIO}, 4},
		{"change ENOSPC", vfs.Rule{Ops: changes, Err: syscall.ENOSPC}, 7},
		{"sync EIO", vfs.Rule{Ops: vfs.OpSync | vfs.OpSyncDir, Err: syscall.EIO, DropDirty: true}, 4},
		{"open EIO", vfs.Rule{Ops: vfs.OpOpen | vfs.OpList | vfs.OpStat, Err: syscall.EIO}, 5},
		{"read EIO", vfs.Rule{Ops: vfs.OpRead, Err: syscall.EIO}, 5},
	} {
		for _, keep := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/keep=%t", c.name, keep), func(t *testing.T) {
				t.Parallel()
				n := 1
				for refuseOnce(t, c.rule, n, keep) {
					n += c.step * sampled(t, 10)
				}
				t.Logf("less than %d operations", n)
			})
		}
	}
}

// refuseOnce returns false if there is no nth operation.
func refuseOnce(t *testing.T, rule vfs.Rule, n int, keep bool) bool {
	t.Helper()
	mem := vfs.NewMem(uint64(n))
	fault := vfs.NewFault(mem)
	fault.Reseed(uint64(n))
	r := newRig(t, mem, fault)
	if keep {
		r.keepLog()
	}
	require.NoError(t, r.open())
	rule.Nth, rule.Times = n, 1
	refused := fault.Inject(rule)
	faultWorkload(r)
	r.s.Close()
	for i, end := range []func(*vfs.Mem){(*vfs.Mem).Kill, (*vfs.Mem).Crash, (*vfs.Mem).CrashTorn} {
		disk := mem.Clone()
		end(disk)
		x := r.after(disk)
		recoverAndCheck(t, x, n)
		if err := x.flush(); err != nil {
			t.Fatalf("operation %d, end %d: %v", n, i, err)
		}
		x.s.Close()
		disk.Crash()
		recoverAndCheck(t, x, n)
		x.s.Close()
	}
	return refused.Fired() > 0
}

// Goal: the same for a disk that refuses things again and again, in any order of what may be
// done with a store. Method: random work on a disk that is bad for some of the time; whenever
// the store is opened on a sound one, everything is there.
func TestDiskThatRefusesAgainAndAgain(t *testing.T) {
	t.Parallel()
	for seed := range uint64(400 / sampled(t, 6)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { refuseAtRandom(t, seed) })
	}
}

func refuseAtRandom(t *testing.T, seed uint64) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 5)) //nolint:gosec // a seeded test
	mem := vfs.NewMem(seed)
	fault := vfs.NewFault(mem)
	fault.Reseed(seed)
	r := newRig(t, mem, fault)
	if rng.IntN(2) == 0 {
		r.keepLog()
		r.opts.KeepBytes, r.opts.KeepRunBytes = 1, 1
	}
	r.opts.Budget = NewBudget(int64(3+rng.IntN(12)) * 2048)
	require.NoError(t, r.open())
	r.create()
	var bad *vfs.Injected
	heal := func() {
		if bad != nil {
			bad.Remove()
			bad = nil
		}
	}
	anyID := func() uint64 { ids := r.ids(); return ids[rng.IntN(len(ids))] }
	for range 60 {
		switch what := rng.IntN(20); what {
		case 0, 1:
			heal()
			bad = fault.Inject(vfs.Rule{
				Ops:         []vfs.Op{vfs.OpWrite, vfs.OpWrite, changes, changes | vfs.OpWrite, vfs.OpRead, vfs.OpOpen | vfs.OpList | vfs.OpStat}[rng.IntN(6)],
				Err:         []error{syscall.EIO, syscall.ENOSPC}[rng.IntN(2)],
				Torn:        true,
				Probability: []float64{0.03, 0.3, 1}[rng.IntN(3)],
			})
		case 2:
			heal()
		case 3:
			if len(r.live) < 5 {
				r.create()
			}
		case 4:
			id := anyID()
			r.advance(id, r.live[id].logStart+rng.Int64N(r.live[id].end-r.live[id].logStart+1))
		case 5, 6, 7, 8:
			if err := r.flush(); errors.Is(err, ErrSync) {
				t.Fatal(err)
			}
		case 9:
			id := anyID()
			if files := r.s.Log(id).View().files; files != nil && len(files.segs) > 0 {
				i := rng.IntN(len(files.segs))
				to := files.segs[min(len(files.segs)-1, i+rng.IntN(3))]
				r.s.Log(id).Repair(t.Context(), []Range{{files.segs[i].base, to.end}}, sourceOf(r.live[id]), nil) // may be refused
			}
		case 10:
			r.s.Log(anyID()).Reclaim(t.Context(), nil) // may be refused
		case 11, 12:
			heal()
			r.s.Close()
			if what == 12 {
				[]func(*vfs.Mem){(*vfs.Mem).Kill, (*vfs.Mem).Crash, (*vfs.Mem).CrashTorn}[rng.IntN(3)](mem)
				if r.log != nil {
					r.log.f = nil
				}
			}
			require.NoError(t, r.open())
			if rng.IntN(2) == 0 {
				r.checkCheckpoint()
			}
			r.replay()
			r.check(800)
		default:
			id := anyID()
			for range 1 + rng.IntN(8) {
				r.append(id, 1+rng.IntN(3), []int{10, 100, 400, 900}[rng.IntN(4)], int32(rng.IntN(10)/9))
			}
		}
		for _, id := range r.ids() {
			if _, ok := readsOnlyTruthOrNothing(r.s.Log(id), r.live[id]); !ok {
				t.Fatalf("partition %d differs", id)
			}
		}
	}
	heal()
	require.NoError(t, r.flush())
	r.s.Close()
	require.NoError(t, r.open())
	r.check(800)
	r.s.Close()
}

// after returns a rig for the same partitions on another disk.
func (r *rig) after(disk *vfs.Mem) *rig {
	x := newRig(r.t, disk, disk)
	x.live, x.ckpt, x.nextID, x.clock = cloneModels(r.live), cloneModels(r.ckpt), r.nextID, r.clock
	if r.log != nil {
		x.keepLog()
		x.log.seq, x.log.entries = r.log.seq, slices.Clone(r.log.entries)
	}
	return x
}

// readsOnlyTruthOrNothing is readsOnlyTruth on a disk that may refuse to read.
func readsOnlyTruthOrNothing(l *Log, m *modelLog) (refused, ok bool) {
	var r Read
	defer r.Release()
	for i, b := range m.batches {
		if m.bases[i] < m.logStart {
			continue
		}
		if l.View().Read(&r, m.bases[i], 1, true, math.MaxInt64) != nil {
			refused = true
		} else if !bytes.Equal(bytes.Join(r.Bufs, nil), b) {
			return refused, false
		}
	}
	return refused, true
}
