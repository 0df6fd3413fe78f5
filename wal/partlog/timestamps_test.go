package partlog

import (
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

func counterValue(t testing.TB, c prometheus.Counter) float64 {
	t.Helper()
	var m dto.Metric
	require.NoError(t, c.Write(&m))
	return m.GetCounter().GetValue()
}

// Goal: lookups by time are exact for times that rise, fall, stay and jump,
// in the tail, in spill files and over several segments, also after reopen.
// Method: compare with a scan of the model for every time.
func TestOffsetForTimestamp(t *testing.T) {
	patterns := map[string]func(i int) int64{
		"rising":   func(i int) int64 { return int64(10 * i) },
		"falling":  func(i int) int64 { return int64(1000 - 10*i) },
		"constant": func(int) int64 { return 500 },
		"peak":     func(i int) int64 { return int64(500 - (i-20)*(i-20)) },
		"valley":   func(i int) int64 { return int64(100 + (i-20)*(i-20)) },
	}
	for name, at := range patterns {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem(1)
			r := newRig(t, mem, mem)
			r.opts.Budget = nil
			require.NoError(t, r.open())
			defer func() { r.s.Close() }()
			r.create()
			check := func() {
				t.Helper()
				for ts := int64(-5); ts < 1100; ts += 9 {
					r.checkTimes(1, ts)
				}
			}
			check()
			for i := range 40 {
				mustAppend(t, r.s.Log(1), r.live[1], testBatch(t, 3, 90, at(i), 'x'), 0)
				if i%9 == 8 {
					require.NoError(t, r.flush())
				}
				if i == 25 {
					r.advance(1, 31)
				}
			}
			check()
			require.NoError(t, r.flush())
			r.s.Close()
			require.NoError(t, r.open())
			check()
			r.advance(1, r.live[1].end)
			check()
		})
	}
}

// Goal: retention by time and size advances by whole segments only, never
// above the last checkpoint or the last stable offset (R10).
func TestR10RetentionStart(t *testing.T) {
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	opts.SpillBytes = 256
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	for i := range 30 { // about 1.3 KiB each: three to a segment
		mustAppend(t, l, m, testBatch(t, 1, 1250, int64(1000*i), 'x'), 0)
	}
	if got := l.View().RetentionStart(1<<50, 1, 1); got != 0 {
		t.Fatalf("nothing is checkpointed, but retention allows %d", got)
	}
	mustFlush(t, s)
	v := l.View()
	segs := v.files.segs
	if len(segs) != 10 {
		t.Fatalf("%d segments", len(segs))
	}
	size := segs[0].size
	cases := []struct {
		name                 string
		now, ms, bytes, want int64
	}{
		{"no limits", 1 << 50, -1, -1, 0},
		{"all expired", 1 << 50, 1, -1, 30},
		{"exactly the age", 2000 + 5000, 5000, -1, 0},
		{"one older", 2000 + 5001, 5000, -1, 3},
		{"four older", 14001, 2000, -1, 12},
		{"size of all", 0, -1, 10 * size, 0},
		{"one byte less than nine", 0, -1, 9*size - 1, 3},
		{"one byte more than nine", 0, -1, 9*size + 1, 0},
		{"size nothing", 0, -1, 0, 30},
		{"both", 14001, 2000, 3 * size, 21},
	}
	for round, view := range []*View{v, nil} {
		if view == nil { // after reopen, where nothing is known of the segments
			s.Close()
			s = mustOpen(t, opts, m.durable(1))
			l = s.Log(1)
			view = l.View()
		}
		for _, c := range cases {
			if got := view.RetentionStart(c.now, c.ms, c.bytes); got != c.want {
				t.Errorf("round %d, %s: %d, want %d", round, c.name, got, c.want)
			}
		}
	}
	l.SetStable(10)
	if got := l.View().RetentionStart(1<<50, 1, 0); got != 9 {
		t.Errorf("last stable offset 10, retention allows %d", got)
	}
	l.SetStable(30)
	mustAppend(t, l, m, testBatch(t, 1, 10, 1, 'x'), 0)
	mustFlush(t, s)
	if got := l.View().RetentionStart(1<<50, 1, -1); got != 31 {
		t.Errorf("with a spilled remainder, retention allows %d", got)
	}
	mustAppend(t, l, m, testBatch(t, 1, 10, 1, 'x'), 0)
	if got := l.View().RetentionStart(1<<50, 1, -1); got != 31 {
		t.Errorf("with a dirty tail, retention allows %d", got)
	}
	s.Drop(1)
	v = l.View()
	if _, _, _, _, err := v.MaxTimestamp(); !errors.Is(err, ErrDropped) || v.RetentionStart(1<<50, 1, 0) != v.LogStart() {
		t.Error("a dropped partition")
	}
}

// Goal: R8, KIP-320: the end of each epoch, of older and of newer ones.
func TestR8EndOffsetForEpoch(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem(1)))
	l := mustCreate(t, s, 1, 0)
	if e, o := l.View().EndOffsetForEpoch(4); e != 4 || o != 0 {
		t.Fatalf("empty log: %d, %d", e, o)
	}
	m := &modelLog{}
	for _, epoch := range []int32{2, 2, 5, 9} {
		mustAppend(t, l, m, testBatch(t, 10, 1, 1, 'x'), epoch)
	}
	if err := l.Append(testBatch(t, 1, 1, 1, 'x'), m.end, 8); !errors.Is(err, ErrEpochOrder) {
		t.Fatal(err)
	}
	cases := []struct {
		epoch, found int32
		end          int64
	}{{-1, -1, -1}, {0, 0, 0}, {1, 1, 0}, {2, 2, 20}, {3, 2, 20}, {4, 2, 20}, {5, 5, 30}, {8, 5, 30}, {9, 9, 40}, {12, 12, 40}}
	for _, c := range cases {
		if e, o := l.View().EndOffsetForEpoch(c.epoch); e != c.found || o != c.end {
			t.Errorf("epoch %d: %d, %d, want %d, %d", c.epoch, e, o, c.found, c.end)
		}
	}
	l.AdvanceStart(25)
	if e, o := l.View().EndOffsetForEpoch(2); e != 2 || o != 20 {
		t.Errorf("below the log start: %d, %d", e, o)
	}
	if rows := l.View().Epochs(); len(rows) != 2 || rows[0] != (EpochStart{5, 20}) {
		t.Errorf("epochs %v", rows)
	}
}

// Goal: records without timestamps do not stay for ever, nor keep what comes after them.
// Method: three segments; the first one has time 0, the last one timestamps of long ago.
func TestRetentionWithoutTimestamps(t *testing.T) {
	opts := testOptions(vfs.OS())
	opts.Dir = t.TempDir()
	s := mustOpen(t, opts)
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	for i := range 9 {
		mustAppend(t, l, m, testBatch(t, 1, 1250, []int64{0, noTimestamp, 1}[i/3], 'x'), 0)
	}
	mustFlush(t, s)
	const day = 24 * 60 * 60 * 1000
	now := time.Now().UnixMilli()
	if got := l.View().RetentionStart(now, day, -1); got != 0 {
		t.Errorf("after a moment retention allows %d", got)
	}
	if got := l.View().RetentionStart(now+2*day, day, -1); got != 9 {
		t.Errorf("after two days retention allows %d", got)
	}
}
