package partlog

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// rig drives a store beside its model, through crashes. The write-ahead log
// is modelled by applying again whatever the last durable checkpoint lacks.
type rig struct {
	t      fataler
	mem    *vfs.Mem
	fs     vfs.FS // mem, or faults over it
	opts   Options
	s      *Store
	live   map[uint64]*modelLog
	ckpt   map[uint64]*modelLog // last durable checkpoint
	nextID uint64
	clock  int64
	log    *entryLog // nil: the store keeps nothing of it
}

func newRig(t fataler, mem *vfs.Mem, fsys vfs.FS) *rig {
	r := &rig{t: t, mem: mem, fs: fsys, live: map[uint64]*modelLog{}, ckpt: map[uint64]*modelLog{}}
	r.opts = testOptions(fsys)
	r.opts.ChunkBytes = 2048
	r.opts.Budget = NewBudget(3 * 2048)
	r.opts.Files = NewFileCache(4)
	return r
}

// keepLog gives the store a log whose files it can keep.
func (r *rig) keepLog() {
	r.log = newEntryLog(r.t, r.mem, 4<<10)
	r.opts.Log, r.opts.KeepBytes, r.opts.KeepRunBytes = r.log, 1500, 64
	r.opts.Budget = NewBudget(32 << 10) // little is written before a flush
}

func cloneModels(m map[uint64]*modelLog) map[uint64]*modelLog {
	c := maps.Clone(m)
	for id := range c {
		c[id] = c[id].clone()
	}
	return c
}

func (r *rig) ids() []uint64 { return slices.Sorted(maps.Keys(r.live)) }

// open opens the store at the last checkpoint; apply brings it up to date.
func (r *rig) open() error {
	var durable []Durable
	for _, id := range slices.Sorted(maps.Keys(r.ckpt)) {
		durable = append(durable, r.ckpt[id].durable(id))
	}
	r.opts.FS = r.fs
	s, err := Open(r.opts, durable)
	if err == nil {
		r.s = s
	}
	return err
}

// replay applies what the checkpoint lacks.
func (r *rig) replay() {
	for id := range r.ckpt {
		if r.live[id] == nil {
			r.s.Drop(id)
		}
	}
	for _, id := range r.ids() {
		m, l := r.live[id], r.s.Log(id)
		if l == nil {
			l = mustCreate(r.t, r.s, id, 0)
		}
		for i, b := range m.batches {
			if m.bases[i] < l.View().HighWatermark() {
				continue
			}
			b := batch.Batch(b)
			if r.log != nil {
				r.s.Lend(r.log.append(b), b)
			}
			require.NoError(r.t, l.AppendStable(b, m.bases[i], b.LeaderEpoch(), b.NextOffset()))
			r.s.Lend(0, nil)
		}
		l.AdvanceStart(m.logStart)
	}
}

func (r *rig) create() uint64 {
	r.nextID++
	mustCreate(r.t, r.s, r.nextID, 0)
	r.live[r.nextID] = &modelLog{}
	return r.nextID
}

func (r *rig) append(id uint64, records, valueBytes int, epochStep int32) {
	m := r.live[id]
	epoch := epochStep
	if n := len(m.epochs); n > 0 {
		epoch += m.epochs[n-1].Epoch
	}
	r.clock += int64(records)
	mustAppend(r.t, r.s.Log(id), m, testBatch(r.t, records, valueBytes, r.clock, byte(id)), epoch)
}

func (r *rig) advance(id uint64, offset int64) {
	m := r.live[id]
	r.s.Log(id).AdvanceStart(offset)
	m.logStart = max(m.logStart, min(offset, m.end))
}

func (r *rig) drop(id uint64) {
	r.s.Drop(id)
	delete(r.live, id)
}

// flush runs a whole checkpoint.
func (r *rig) flush() error {
	state := cloneModels(r.live)
	f := r.s.BeginFlush()
	if err := f.Run(context.Background()); err != nil {
		return err
	}
	r.ckpt = state
	f.Commit()
	if r.log != nil && r.clock%2 == 0 {
		r.log.release()
	}
	return nil
}

func (r *rig) check(maxBytes int) {
	r.t.Helper()
	for _, id := range r.ids() {
		checkLog(r.t, r.s.Log(id), r.live[id], maxBytes)
	}
	checkLayouts(r.t, r.s)
	if d := r.s.Damaged(); len(d) > 0 {
		r.t.Fatalf("damage found in %v: %v", d, r.s.Log(d[0]).Damage())
	}
}

// checkCheckpoint compares a store that was just opened with the checkpoint.
func (r *rig) checkCheckpoint() {
	r.t.Helper()
	for _, id := range slices.Sorted(maps.Keys(r.ckpt)) {
		checkLog(r.t, r.s.Log(id), r.ckpt[id], 700)
	}
}

// checkTimes compares a lookup by time with a scan of the model.
func (r *rig) checkTimes(id uint64, ts int64) {
	r.t.Helper()
	m := r.live[id]
	want, wantMax := int64(-1), int64(-1)
	var maxTs int64 = -1
	for _, b := range m.batches {
		for rec, err := range batch.Records(b) {
			require.NoError(r.t, err)
			if rec.Offset < m.logStart {
				continue
			}
			if want < 0 && rec.Timestamp >= ts {
				want = rec.Offset
			}
			if rec.Timestamp > maxTs {
				maxTs, wantMax = rec.Timestamp, rec.Offset
			}
		}
	}
	v := r.s.Log(id).View()
	offset, timestamp, _, found, err := v.OffsetForTimestamp(ts)
	if err != nil || found != (want >= 0) || (found && (offset != want || timestamp < ts)) {
		r.t.Fatalf("OffsetForTimestamp(%d) is %d at %d, %t, %v, want %d", ts, offset, timestamp, found, err, want)
	}
	offset, timestamp, _, found, err = v.MaxTimestamp()
	if err != nil || found != (wantMax >= 0) || (found && (offset != wantMax || timestamp != maxTs)) {
		r.t.Fatalf("MaxTimestamp is %d at %d, %t, %v, want %d at %d", offset, timestamp, found, err, wantMax, maxTs)
	}
}

func (r *rig) checkRead(id uint64, offset int64, maxBytes int, minOne bool, maxOffset int64) {
	r.t.Helper()
	m := r.live[id]
	var read Read
	defer read.Release()
	err := r.s.Log(id).View().Read(&read, offset, maxBytes, minOne, maxOffset)
	if offset < m.logStart || offset > m.end {
		if err != ErrOffsetOutOfRange { //nolint:errorlint // the exact value
			r.t.Fatalf("read at %d of [%d, %d]: %v", offset, m.logStart, m.end, err)
		}
		return
	}
	want := m.read(offset, maxBytes, minOne, maxOffset)
	got := bytes.Join(read.Bufs, nil)
	if err != nil || !bytes.Equal(got, want) {
		r.t.Fatalf("partition %d: read at %d, %d bytes, min one %t, below %d: %d bytes, want %d, error %v",
			id, offset, maxBytes, minOne, maxOffset, len(got), len(want), err)
	}
	next := offset
	for len(want) > 0 {
		b, rest, err := batch.Next(want)
		require.NoError(r.t, err)
		next, want = b.NextOffset(), rest
	}
	more := len(m.read(next, 1, true, maxOffset)) > 0
	if read.Cut && !more || !read.Cut && more && len(got) < maxBytes {
		r.t.Fatalf("partition %d: read at %d, %d of %d bytes, below %d: cut is %t, more is %t",
			id, offset, len(got), maxBytes, maxOffset, read.Cut, more)
	}
}

// Goal: R10, R11: after any sequence of appends, flushes, drops, log start
// advances and crashes the store holds what its model holds. Method: random
// operations with all limits small; a crash at three strengths (power loss,
// power loss with torn writes, death of the process) and before or after the
// checkpoint or the commit.
func TestR10ModelRandom(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		mem := vfs.NewMem(rapid.Uint64().Draw(rt, "seed"))
		r := newRig(rt, mem, mem)
		if rapid.Bool().Draw(rt, "keep log files") {
			r.keepLog()
		}
		require.NoError(rt, r.open())
		defer func() { r.s.Close() }()
		anyID := func() (uint64, bool) {
			ids := r.ids()
			if len(ids) == 0 {
				return 0, false
			}
			return rapid.SampledFrom(ids).Draw(rt, "id"), true
		}
		reopen := func() {
			require.NoError(rt, r.open())
			if rapid.Bool().Draw(rt, "look before replay") {
				r.checkCheckpoint()
			}
			r.replay()
		}
		appendSome := func(*rapid.T) {
			id, ok := anyID()
			if !ok {
				return
			}
			for range rapid.IntRange(1, 20).Draw(rt, "batches") {
				size := rapid.SampledFrom([]int{1, 20, 20, 300, 3000}).Draw(rt, "value bytes")
				r.append(id, rapid.IntRange(1, 4).Draw(rt, "records"), size, int32(rapid.IntRange(0, 10).Draw(rt, "epoch")/10))
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"append":  appendSome,
			"append2": appendSome,
			"append3": appendSome,
			"create": func(*rapid.T) {
				if len(r.live) < 6 {
					r.create()
				}
			},
			"advance": func(*rapid.T) {
				if id, ok := anyID(); ok {
					m := r.live[id]
					r.advance(id, rapid.Int64Range(m.logStart, m.end).Draw(rt, "start"))
				}
			},
			"drop": func(*rapid.T) {
				if id, ok := anyID(); ok && rapid.IntRange(0, 3).Draw(rt, "really") == 0 {
					r.drop(id)
				}
			},
			"flush": func(*rapid.T) {
				require.NoError(rt, r.flush())
				if used := r.opts.Budget.Used(); used != 0 {
					rt.Fatalf("%d bytes of tail after a commit", used)
				}
			},
			"reclaim": func(*rapid.T) {
				if id, ok := anyID(); ok {
					if _, err := r.s.Log(id).Reclaim(context.Background(), nil); err != nil {
						rt.Fatal(err)
					}
				}
			},
			"flush without checkpoint": func(*rapid.T) {
				require.NoError(rt, r.s.BeginFlush().Run(context.Background()))
			},
			"crash": func(*rapid.T) {
				state := cloneModels(r.live)
				switch rapid.IntRange(0, 3).Draw(rt, "moment") {
				case 0: // before any flush
				case 1: // between Run and the checkpoint
					require.NoError(rt, r.s.BeginFlush().Run(context.Background()))
				case 2: // between the checkpoint and Commit
					f := r.s.BeginFlush()
					if id, ok := anyID(); ok {
						r.append(id, 1, 100, 0)
					}
					require.NoError(rt, f.Run(context.Background()))
					r.ckpt = state
				case 3: // right after Commit
					require.NoError(rt, r.flush())
				}
				switch rapid.IntRange(0, 2).Draw(rt, "strength") {
				case 0:
					mem.Crash()
				case 1:
					mem.CrashTorn()
				case 2:
					mem.Kill()
				}
				if r.log != nil {
					r.log.f = nil
				}
				r.s.Close()
				reopen()
			},
			"reopen": func(*rapid.T) {
				r.s.Close()
				reopen()
			},
			"read": func(*rapid.T) {
				if id, ok := anyID(); ok {
					m := r.live[id]
					r.checkRead(id, rapid.Int64Range(m.logStart-1, m.end+1).Draw(rt, "offset"),
						rapid.SampledFrom([]int{0, 1, 400, 5000, math.MaxInt32}).Draw(rt, "max bytes"),
						rapid.Bool().Draw(rt, "min one"),
						rapid.Int64Range(m.logStart, m.end+1).Draw(rt, "max offset"))
				}
			},
			"times": func(*rapid.T) {
				if id, ok := anyID(); ok {
					r.checkTimes(id, rapid.Int64Range(0, r.clock+2).Draw(rt, "time"))
				}
			},
			"": func(*rapid.T) {
				r.check(rapid.SampledFrom([]int{1, 900, 1 << 20}).Draw(rt, "step"))
				if open := r.opts.Files.Open(); open > 64 {
					rt.Fatalf("%d files open", open)
				}
			},
		})
	})
}
