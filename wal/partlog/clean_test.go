package partlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// cleanRig drives one compacted partition beside the truth: every record that
// was ever appended.
type cleanRig struct {
	t       fataler
	mem     *vfs.Mem
	opts    Options
	s       *Store
	all     modelLog        // every batch
	stables []int64         // last stable offset after each
	ckpt    Durable         // the last durable checkpoint
	open    map[int64]int64 // first offset of the open transaction, by producer
	pending map[int64][]int64
	aborted map[int64]bool // offsets
	now     int64
}

func newCleanRig(t fataler, mem *vfs.Mem) *cleanRig {
	r := &cleanRig{t: t, mem: mem, open: map[int64]int64{}, pending: map[int64][]int64{}, aborted: map[int64]bool{}, now: 1000}
	r.opts = testOptions(mem)
	r.opts.SegmentBytes, r.opts.SpillBytes = 1024, 256
	r.opts.Files = NewFileCache(4)
	return r
}

// begin opens the store at the checkpoint and applies what that lacks.
func (r *cleanRig) begin() error {
	var durable []Durable
	if r.ckpt.ID != 0 {
		durable = []Durable{r.ckpt}
	}
	s, err := Open(r.opts, durable)
	if err != nil {
		return err
	}
	r.s = s
	if s.Log(1) == nil {
		mustCreate(r.t, s, 1, 0)
	}
	for i, b := range r.all.batches {
		if r.all.bases[i] >= s.Log(1).View().HighWatermark() {
			r.apply(b, r.all.bases[i], r.stables[i])
		}
	}
	s.Log(1).AdvanceStart(r.all.logStart)
	return nil
}

func (r *cleanRig) apply(b []byte, base, stable int64) {
	require.NoError(r.t, r.s.Log(1).AppendStable(b, base, 0, stable))
}

type keyValue struct {
	key   string
	value []byte // nil: tombstone
}

// append adds a batch. producer 0 is none; with transactional it is one of
// the producer's transaction.
func (r *cleanRig) append(codec batch.Codec, producer int64, transactional bool, records ...keyValue) {
	opts := batch.Options{Codec: codec, Transactional: transactional}
	if producer > 0 {
		opts.Producer = &batch.Producer{ID: producer, Epoch: 1, BaseSequence: int32(r.all.end)}
	}
	b := batch.NewBuilder(opts)
	for _, kv := range records {
		r.now++
		require.NoError(r.t, b.Append(r.now, []byte(kv.key), kv.value))
		if transactional {
			r.pending[producer] = append(r.pending[producer], r.all.end+int64(b.NumRecords()-1))
		}
	}
	built, err := b.Build()
	require.NoError(r.t, err)
	if _, ok := r.open[producer]; transactional && !ok {
		r.open[producer] = r.all.end
	}
	r.add(built)
}

func (r *cleanRig) end(producer int64, commit bool) {
	if _, ok := r.open[producer]; !ok {
		return
	}
	delete(r.open, producer)
	for _, offset := range r.pending[producer] {
		r.aborted[offset] = !commit
	}
	delete(r.pending, producer)
	r.now++
	r.add(batch.AppendMarker(nil, batch.Marker{ProducerID: producer, Commit: commit, TimestampMs: r.now}))
}

func (r *cleanRig) add(b []byte) {
	base := r.all.end
	r.all.append(b, 0)
	r.all.stable = r.all.end
	for _, first := range r.open {
		r.all.stable = min(r.all.stable, first)
	}
	r.stables = append(r.stables, r.all.stable)
	r.apply(b, base, r.all.stable)
}

func (r *cleanRig) flush() error {
	d := r.all.durable(1)
	f := r.s.BeginFlush()
	if err := f.Run(context.Background()); err != nil {
		return err
	}
	r.ckpt = d
	f.Commit()
	return nil
}

func (r *cleanRig) clean(c Cleaning) (Cleaned, error) {
	c.NowMs = r.now
	return r.s.Log(1).Clean(context.Background(), c)
}

// truth is the state that the records of batches give to who reads committed.
func (r *cleanRig) truth(batches [][]byte) map[string]string {
	state := map[string]string{}
	for _, raw := range batches {
		b := batch.Batch(raw)
		if b.IsControl() {
			continue
		}
		for rec, err := range batch.Records(b) {
			require.NoError(r.t, err)
			first, open := r.open[b.ProducerID()]
			switch {
			case rec.Offset < r.all.logStart, r.aborted[rec.Offset], open && b.IsTransactional() && rec.Offset >= first:
			case rec.Value == nil:
				delete(state, string(rec.Key))
			default:
				state[string(rec.Key)] = string(rec.Value)
			}
		}
	}
	return state
}

// check demands: reading from the beginning gives for each key its last value,
// and nothing but what was written, in its order and with its batch's header;
// every single offset can be read from.
func (r *cleanRig) check() {
	r.t.Helper()
	v := r.s.Log(1).View()
	if v.HighWatermark() != r.all.end {
		r.t.Fatalf("log ends at %d, want %d", v.HighWatermark(), r.all.end)
	}
	raw, err := readAll(v, v.LogStart(), 700)
	require.NoError(r.t, err)
	var got [][]byte
	at := 0
	for len(raw) > 0 {
		b, rest, err := batch.Next(raw)
		if err != nil || !b.VerifyCRC() {
			r.t.Fatalf("batch at %d: %v", b.BaseOffset(), err)
		}
		for r.all.bases[at] != b.BaseOffset() {
			at++
		}
		r.checkBatch(r.all.batches[at], b)
		at++
		got, raw = append(got, b), rest
	}
	want, have := r.truth(r.all.batches), r.truth(got)
	if fmt.Sprint(want) != fmt.Sprint(have) {
		r.t.Fatalf("state is %v, want %v", have, want)
	}
	var read Read
	defer read.Release()
	for offset, i := v.LogStart(), 0; offset < r.all.end; offset++ {
		if err := v.Read(&read, offset, 1, true, math.MaxInt64); err != nil || read.Bytes == 0 {
			r.t.Fatalf("read at %d: %d bytes, %v", offset, read.Bytes, err)
		}
		for i < len(got) && batch.Batch(got[i]).LastOffset() < offset {
			i++
		}
		if b := batch.Batch(read.Bufs[0]); b.BaseOffset() != batch.Batch(got[i]).BaseOffset() {
			r.t.Fatalf("read at %d gives the batch at %d, want %d", offset, b.BaseOffset(), batch.Batch(got[i]).BaseOffset())
		}
	}
	if d := r.s.Log(1).Damage(); d != nil {
		r.t.Fatal(d)
	}
	checkLayouts(r.t, r.s)
}

// checkBatch compares what was kept of a batch with what it was.
func (r *cleanRig) checkBatch(was, is batch.Batch) {
	r.t.Helper()
	if was.LastOffset() != is.LastOffset() || was.Codec() != is.Codec() || was.ProducerID() != is.ProducerID() ||
		was.ProducerEpoch() != is.ProducerEpoch() || was.LastSequence() != is.LastSequence() ||
		was.IsTransactional() != is.IsTransactional() || was.IsControl() != is.IsControl() {
		r.t.Fatalf("the header of the batch at %d has changed", was.BaseOffset())
	}
	records := map[int64]string{}
	for rec := range batch.Records(was) {
		records[rec.Offset] = textOf(&rec)
	}
	for rec, err := range batch.Records(is) {
		if err != nil || records[rec.Offset] != textOf(&rec) {
			r.t.Fatalf("the record at %d has changed: %v", rec.Offset, err)
		}
	}
}

func textOf(rec *batch.Record) string {
	return fmt.Sprintf("%d %q %q %v", rec.Timestamp, rec.Key, rec.Value, rec.Value == nil)
}

// Goal: whatever is cleaned when, and whatever crashes in between, readers
// find the last value of each key, R10 for the cleaner. Method: random keys,
// tombstones, codecs, transactions, flushes, cleanings, log starts and
// restarts beside the list of all records.
func TestCleanedLogKeepsLastValues(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := newCleanRig(rt, vfs.NewMem(1))
		require.NoError(rt, r.begin())
		keys := rapid.Custom(func(rt *rapid.T) keyValue {
			kv := keyValue{key: fmt.Sprint("k", rapid.IntRange(0, 6).Draw(rt, "key"))}
			if rapid.IntRange(0, 3).Draw(rt, "tombstone") > 0 {
				kv.value = fmt.Appendf(nil, "%d-%s", r.now, bytes.Repeat([]byte{'v'}, rapid.IntRange(0, 60).Draw(rt, "bytes")))
			}
			return kv
		})
		codec := rapid.SampledFrom([]batch.Codec{batch.None, batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd})
		flush := func(rt *rapid.T) {
			require.NoError(rt, r.flush())
		}
		add := func(rt *rapid.T) {
			for range rapid.IntRange(1, 6).Draw(rt, "batches") {
				r.append(codec.Draw(rt, "codec"), int64(rapid.IntRange(0, 1).Draw(rt, "producer")), false,
					rapid.SliceOfN(keys, 1, 4).Draw(rt, "records")...)
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"append":     add,
			"append2":    add,
			"flush":      flush,
			"appendmore": func(rt *rapid.T) { add(rt); add(rt); flush(rt) },
			"transaction": func(rt *rapid.T) {
				r.append(codec.Draw(rt, "codec"), int64(rapid.IntRange(5, 6).Draw(rt, "producer")), true,
					rapid.SliceOfN(keys, 1, 3).Draw(rt, "records")...)
			},
			"end": func(rt *rapid.T) {
				r.end(int64(rapid.IntRange(5, 6).Draw(rt, "producer")), rapid.Bool().Draw(rt, "commit"))
			},
			"clean": func(rt *rapid.T) {
				if _, err := r.clean(Cleaning{
					MinDirtyRatio:     rapid.SampledFrom([]float64{0, 0.5}).Draw(rt, "ratio"),
					DeleteRetentionMs: rapid.SampledFrom([]int64{0, 30}).Draw(rt, "delete retention"),
					MinLagMs:          rapid.SampledFrom([]int64{0, 20}).Draw(rt, "lag"),
					MaxKeys:           rapid.SampledFrom([]int{0, 3}).Draw(rt, "keys"),
				}); err != nil {
					rt.Fatal(err)
				}
				r.check()
			},
			"advance": func(rt *rapid.T) {
				if rapid.IntRange(0, 3).Draw(rt, "rarely") == 0 {
					r.all.logStart = rapid.Int64Range(r.all.logStart, r.all.stable).Draw(rt, "start")
					r.s.Log(1).AdvanceStart(r.all.logStart)
				}
			},
			"restart": func(rt *rapid.T) {
				r.s.Close()
				r.mem.Crash()
				require.NoError(rt, r.begin())
				r.check()
			},
		})
		r.check()
		r.s.Close()
	})
}

// fillKeys appends n batches of two records with keys k0, k1, ... of which
// there are mod.
func (r *cleanRig) fillKeys(n, mod int) {
	for range n {
		var records []keyValue
		for range 2 {
			i := int(r.all.end)*2 + len(records)
			records = append(records, keyValue{fmt.Sprint("k", i%mod), fmt.Appendf(nil, "%d-%0100d", r.now, i)})
		}
		r.append(batch.Codec(n%5), 0, false, records...)
	}
}

// Goal: R10: a crash at any operation while segments are replaced leaves either
// the old or the new ones: every last value is read, before and after further
// cleaning. Method: the same workload with a crash at operation 1, 2, ...
func TestR10CrashWhileCleaning(t *testing.T) {
	for name, crash := range map[string]func(*vfs.Mem){
		"power loss": (*vfs.Mem).Crash, "torn": (*vfs.Mem).CrashTorn, "kill": (*vfs.Mem).Kill,
	} {
		t.Run(name, func(t *testing.T) {
			for k := 1; ; k += sampled(t, 3) {
				mem := vfs.NewMem(uint64(k))
				fault := vfs.NewFault(mem)
				r := newCleanRig(t, mem)
				r.opts.FS = fault
				if err := cleanWorkload(r, fault, k); err != nil && !fault.Crashed() {
					t.Fatal(err)
				}
				r.s.Close()
				if !fault.Crashed() {
					t.Logf("less than %d operations", k)
					break
				}
				crash(mem)
				r.opts.FS, r.opts.Files = mem, NewFileCache(4)
				for range 2 {
					if err := r.begin(); err != nil {
						t.Fatalf("crash at %d: %v", k, err)
					}
					r.check()
					if _, err := r.clean(Cleaning{}); err != nil {
						t.Fatalf("crash at %d: %v", k, err)
					}
					r.check()
					r.s.Close()
					mem.Crash()
				}
			}
		})
	}
}

func cleanWorkload(r *cleanRig, fault *vfs.Fault, k int) error {
	if err := r.begin(); err != nil {
		return err
	}
	first := true
	for range 3 {
		r.fillKeys(14, 5)
		if err := r.flush(); err != nil {
			return err
		}
		if first {
			fault.CrashAt(k)
			first = false
		}
		if _, err := r.clean(Cleaning{}); err != nil {
			return err
		}
	}
	return nil
}

// Goal: each condition of a cleaning holds by itself: the dirty ratio, the
// lags, R10's bounds, the last segment.
func TestCleaningIsDue(t *testing.T) {
	r := newCleanRig(t, vfs.NewMem(1))
	require.NoError(t, r.begin())
	defer r.s.Close()
	cleaned := func(c Cleaning) int {
		t.Helper()
		done, err := r.clean(c)
		require.NoError(t, err)
		r.check()
		return done.Segments
	}
	r.fillKeys(20, 3)
	if cleaned(Cleaning{}) != 0 {
		t.Fatal("nothing is checkpointed yet")
	}
	require.NoError(t, r.flush())
	if n := len(r.s.Log(1).View().files.segs); n < 4 {
		t.Fatalf("%d segments", n)
	}
	if cleaned(Cleaning{MinLagMs: 1000}) != 0 {
		t.Fatal("all records are too young")
	}
	if cleaned(Cleaning{MinDirtyRatio: 1}) != 0 {
		t.Fatal("a ratio of 1 is never passed")
	}
	if cleaned(Cleaning{MinDirtyRatio: 1, MaxLagMs: 10}) == 0 {
		t.Fatal("the oldest record is too old")
	}
	segs := r.s.Log(1).View().files.segs
	if last := segs[len(segs)-1]; last.gaps() || !segs[0].gaps() {
		t.Fatal("all but the last segment are cleaned")
	}
	if cleaned(Cleaning{}) != 0 {
		t.Fatal("everything is clean")
	}
	r.append(batch.None, 5, true, keyValue{"t", []byte("open")})
	r.fillKeys(20, 3)
	require.NoError(t, r.flush())
	cleaned(Cleaning{})
	for _, seg := range r.s.Log(1).View().files.segs {
		if seg.gaps() && seg.end > r.all.stable {
			t.Fatal("a segment above the last stable offset was cleaned")
		}
	}
	r.end(5, true)
	r.fillKeys(20, 3)
	require.NoError(t, r.flush())
	if cleaned(Cleaning{}) == 0 {
		t.Fatal("the transaction is decided")
	}
}

// Goal: a tombstone stays for delete.retention.ms after the first cleaning and goes with
// the next one after it. So does a marker, once the records of its transaction are gone.
func TestTombstonesGoLater(t *testing.T) {
	r := newCleanRig(t, vfs.NewMem(1))
	require.NoError(t, r.begin())
	defer r.s.Close()
	r.append(batch.LZ4, 0, false, keyValue{"a", []byte("value")})
	r.append(batch.LZ4, 0, false, keyValue{"b", []byte("value")}, keyValue{"a", nil})
	r.append(batch.None, 5, true, keyValue{"c", []byte("committed")})
	r.end(5, true)
	r.append(batch.None, 5, true, keyValue{"c", []byte("aborted")})
	r.end(5, false)
	round := func() (tombstones, commits, aborts int) {
		t.Helper()
		r.fillKeys(14, 1)
		require.NoError(t, r.flush())
		if _, err := r.clean(Cleaning{DeleteRetentionMs: 100}); err != nil {
			t.Fatal(err)
		}
		r.check()
		raw, err := readAll(r.s.Log(1).View(), 0, 1<<20)
		require.NoError(t, err)
		for len(raw) > 0 {
			b, rest, err := batch.Next(raw)
			require.NoError(t, err)
			if m, err := batch.ParseMarker(b); err == nil && m.Commit {
				commits++
			} else if err == nil {
				aborts++
			}
			for rec := range batch.Records(b) {
				if rec.Value == nil {
					tombstones++
				}
				if string(rec.Value) == "aborted" {
					t.Fatal("a record of an aborted transaction was kept")
				}
			}
			raw = rest
		}
		return tombstones, commits, aborts
	}
	for i, want := range [][3]int{{1, 1, 1}, {1, 1, 1}} {
		if a, b, c := round(); [3]int{a, b, c} != want {
			t.Fatalf("round %d: %d tombstones, %d commits, %d aborts", i, a, b, c)
		}
	}
	r.now += 100
	if a, b, c := round(); [3]int{a, b, c} != [3]int{0, 1, 0} {
		t.Fatalf("with a record of the transaction: %d tombstones, %d commits, %d aborts", a, b, c)
	}
	r.append(batch.None, 0, false, keyValue{"c", []byte("newer")})
	if a, b, c := round(); [3]int{a, b, c} != [3]int{0, 1, 0} {
		t.Fatalf("without the record: %d tombstones, %d commits, %d aborts", a, b, c)
	}
	r.now += 100
	if a, b, c := round(); [3]int{a, b, c} != [3]int{0, 0, 0} {
		t.Fatalf("after the retention: %d tombstones, %d commits, %d aborts", a, b, c)
	}
}

// Goal: delete.retention.ms has no upper limit, so tombstones can be kept for ever.
func TestTombstonesStayForEver(t *testing.T) {
	r := newCleanRig(t, vfs.NewMem(1))
	require.NoError(t, r.begin())
	defer r.s.Close()
	r.append(batch.None, 0, false, keyValue{"a", nil})
	for range 3 {
		r.fillKeys(14, 1)
		require.NoError(t, r.flush())
		if _, err := r.clean(Cleaning{DeleteRetentionMs: math.MaxInt64}); err != nil {
			t.Fatal(err)
		}
		r.now += 100
	}
	raw, err := readAll(r.s.Log(1).View(), 0, 1<<20)
	require.NoError(t, err)
	first, _, err := batch.Next(raw)
	require.NoError(t, err)
	for rec := range batch.Records(first) {
		if string(rec.Key) == "a" && rec.Value == nil && rec.Offset == 0 {
			return
		}
	}
	t.Fatal("the tombstone is gone")
}

// Goal: readers go on while their segments are replaced, with views from
// before. Method: readers of all kinds beside fills and cleanings; run with
// -race.
func TestReadersBesideCleaning(t *testing.T) {
	r := newCleanRig(t, vfs.NewMem(1))
	require.NoError(t, r.begin())
	defer r.s.Close()
	r.fillKeys(10, 4)
	stop := make(chan struct{})
	failed := make(chan error, 4)
	for range 2 {
		go func() {
			var err error
			for running := true; running && err == nil; {
				select {
				case <-stop:
					running = false
				default:
				}
				v := r.s.Log(1).View()
				err = readSome(v, r.s.Log(1))
				if err == nil {
					_, _, _, _, err = v.MaxTimestamp()
				}
				if err == nil {
					_, _, _, _, err = v.OffsetForTimestamp(1010)
				}
				v.RetentionStart(1<<40, 1<<41, -1)
			}
			failed <- err
		}()
	}
	for range 20 {
		r.fillKeys(10, 4)
		require.NoError(t, r.flush())
		if _, err := r.clean(Cleaning{}); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	for range 2 {
		require.NoError(t, <-failed)
	}
	r.check()
}

// readSome reads a view from its beginning. Later records may have taken the
// place of all that it has left; then the present view has those.
func readSome(v *View, l *Log) error {
	var r Read
	defer r.Release()
	for from := int64(0); from < v.HighWatermark(); {
		if err := v.Read(&r, from, 900, true, math.MaxInt64); err != nil {
			return err
		}
		if r.Bytes == 0 && v == l.View() {
			return fmt.Errorf("no bytes at %d below %d", from, v.HighWatermark())
		}
		if r.Bytes == 0 {
			return nil
		}
		for _, buf := range r.Bufs {
			for len(buf) > 0 {
				b, rest, err := batch.Next(buf)
				if err != nil {
					return err
				}
				if !b.VerifyCRC() {
					return errBadCRC
				}
				from, buf = b.NextOffset(), rest
			}
		}
	}
	return nil
}

// Goal: damage ends a cleaning, is reported and leaves the files; errors of
// the disk are returned and the next cleaning succeeds.
func TestCleaningOfDamagedSegments(t *testing.T) {
	mem := vfs.NewMem(1)
	fault := vfs.NewFault(mem)
	r := newCleanRig(t, mem)
	r.opts.FS = fault
	var damaged []uint64
	r.opts.OnDamage = func(id uint64, _ *CorruptionError) { damaged = append(damaged, id) }
	require.NoError(t, r.begin())
	defer r.s.Close()
	r.fillKeys(20, 3)
	require.NoError(t, r.flush())
	full := errors.New("disk is full")
	fault.Inject(vfs.Rule{Ops: vfs.OpWrite, Path: "*.cleaning", Err: full, Times: 1})
	if _, err := r.clean(Cleaning{}); !errors.Is(err, full) {
		t.Fatal(err)
	}
	r.check()
	flip := fault.Inject(vfs.Rule{Ops: vfs.OpRead, Path: "*.log", FlipBit: true})
	if _, err := r.clean(Cleaning{}); isCorruption(err) == nil || len(damaged) == 0 {
		t.Fatal(err, damaged)
	}
	flip.Remove()
	if done, err := r.clean(Cleaning{}); err != nil || done.Segments == 0 {
		t.Fatal(done, err)
	}
	fault.Inject(vfs.Rule{Ops: vfs.OpSync, Path: "*.cleaning", Err: full, Times: 1})
	r.fillKeys(20, 3)
	require.NoError(t, r.flush())
	for range 2 {
		if _, err := r.clean(Cleaning{}); !errors.Is(err, ErrSync) {
			t.Fatal("an fsync error is final:", err)
		}
	}
}

// Goal: names of segments have one form; everything else is no segment.
func TestSegmentNames(t *testing.T) {
	for name, want := range map[string]compacted{
		"00000000000000004711.log":                   {},
		"00000000000000004711-9000-8500-65536-3.log": {generation: 3, end: 9000, clean: 8500, size: 65536},
	} {
		seg, ok := parseSegmentName(name)
		if !ok || seg.base != 4711 || seg.compacted != want || seg.end != want.end || segmentStem(seg.base, seg.compacted)+logSuffix != name {
			t.Errorf("%s: %v %v", name, seg, ok)
		}
	}
	for _, name := range []string{
		"4711.log", "00000000000000004711.index", "00000000000000004711-9000-8500-65536.log", "00000000000000004711-9000-8500-65536-0.log",
		"00000000000000004711-9000-9500-65536-3.log", "00000000000000004711-9000-4000-65536-3.log", "00000000000000004711-09000-8500-65536-3.log",
		"00000000000000004711-9000-8500-65536-3.log.cleaning", "00000000000000004711-9000-8500--5-3.log", "4711-9000-8500-65536-3.log", "a-b-c-d-e.log",
	} {
		if seg, ok := parseSegmentName(name); ok {
			t.Errorf("%s: %v", name, seg)
		}
	}
}

// Goal: who has pinned a view, as who sends a snapshot has, reads all of it although the
// segments are compacted meanwhile: of the records at its end none may be left.
func TestPinnedViewOutlivesCleaning(t *testing.T) {
	r := newCleanRig(t, vfs.NewMem(1))
	require.NoError(t, r.begin())
	defer r.s.Close()
	r.fillKeys(20, 3)
	require.NoError(t, r.flush())
	release := r.s.Pin()
	v := r.s.Log(1).View()
	want := r.all.read(0, math.MaxInt, true, math.MaxInt64)
	r.fillKeys(20, 3)
	require.NoError(t, r.flush())
	if done, err := r.clean(Cleaning{}); err != nil || done.Segments == 0 {
		t.Fatalf("cleaned %+v, %v", done, err)
	}
	r.opts.Files.removeMatching(func(fileKey) bool { return true }) // nothing is read through files that are open
	if got, err := readAll(v, 0, 700); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("a pinned view has changed: %d bytes instead of %d, %v", len(got), len(want), err)
	}
	release()
	names, err := r.mem.List(r.s.partitionDir(1))
	require.NoError(t, err)
	if segs := r.s.Log(1).View().files.segs; len(names) > 3*len(segs) {
		t.Fatalf("%d files for %d segments after the last pin", len(names), len(segs))
	}
	r.check()
}

// Goal: a cleaning under way when another replica's state takes the log's place neither
// changes that nor takes it for damaged. Method: replace and fill the log in the middle.
func TestCleaningOfAReplacedLogIsGivenUp(t *testing.T) {
	for pause := 1; ; pause++ {
		r := newCleanRig(t, vfs.NewMem(1))
		r.opts.SegmentBytes = 1 << 20
		require.NoError(t, r.begin())
		fill := func(keys, size int) {
			for i := range 12 {
				r.append(0, 0, false, keyValue{fmt.Sprint("k", i%keys), make([]byte, size)})
			}
		}
		fill(5, 300<<10)
		require.NoError(t, r.flush())
		pauses := 0
		_, err := r.clean(Cleaning{Pace: func(context.Context, int) error {
			if pauses++; pauses != pause {
				return nil
			}
			if _, err := r.s.Replace(1, 0); err != nil {
				return err
			}
			r.all, r.stables, r.ckpt = modelLog{}, nil, Durable{}
			fill(50, 200<<10)
			return r.flush()
		}})
		require.NoError(t, err)
		r.check()
		r.s.Close()
		if pauses < pause {
			t.Logf("%d pauses", pauses)
			return
		}
	}
}
