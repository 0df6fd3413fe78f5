package partlog

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
)

// records returns key=value of the records that the log holds, without markers.
func (r *cleanRig) records() (out []string) {
	raw, err := readAll(r.s.Log(1).View(), r.all.logStart, 1<<20)
	require.NoError(r.t.(*testing.T), err)
	for b := range (&Read{Bufs: [][]byte{raw}}).batches {
		for rec := range batch.Records(b) {
			if !b.IsControl() {
				out = append(out, fmt.Sprintf("%s=%s", rec.Key, rec.Value))
			}
		}
	}
	return out
}

// Goal: compaction gets past a transaction with far more keys than fit into memory.
func TestLargeTransactionIsCompacted(t *testing.T) {
	t.Parallel()
	for commit, want := range map[bool][]string{true: {"k0=198", "k1=199"}, false: {"k0=before"}} {
		r := plainRig(t)
		r.append(batch.None, 0, false, keyValue{"k0", []byte("before")})
		for i := range 200 {
			r.append(batch.None, 5, true, keyValue{fmt.Sprint("k", i%2), fmt.Append(nil, i)})
		}
		r.end(5, commit)
		r.append(batch.None, 0, false, keyValue{"last", make([]byte, 2000)})
		require.NoError(t, r.flush())
		for range 30 {
			done, err := r.clean(Cleaning{MaxKeys: 8, DeleteRetentionMs: 1000})
			require.NoError(t, err)
			require.Zero(t, done.Obstacle)
			r.check()
		}
		got := r.records()
		require.Equal(t, want, got[:len(got)-1])
	}
}

// Goal: without further appends a deleted value goes after max.compaction.lag.ms and its tombstone
// after delete.retention.ms, in a spill chain as in a segment, and across restarts. A consumer still
// reaches the end of the log.
func TestQuietPartitionIsCompacted(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 400} {
		for _, restarts := range []bool{false, true} {
			r := plainRig(t)
			r.append(batch.None, 0, false, keyValue{"k", make([]byte, size)})
			r.append(batch.None, 0, false, keyValue{"k", nil})
			require.NoError(t, r.flush())
			after := func(ms int64) int {
				if r.now += ms; restarts {
					r.s.Close()
					r.mem.Crash()
					require.NoError(t, r.begin())
				}
				_, err := r.clean(Cleaning{MinDirtyRatio: 1, MaxLagMs: 100, DeleteRetentionMs: 500})
				require.NoError(t, err)
				r.check()
				return len(r.records())
			}
			require.Equal(t, []int{2, 1, 1, 0, 0}, []int{after(50), after(60), after(400), after(101), after(1)})
			r.append(batch.None, 0, false, keyValue{"k", []byte("new")})
			require.NoError(t, r.flush())
			require.Equal(t, 1, after(200))
		}
	}
}

// Goal: a cleaning that is due says what holds it up; waiting for the minimum lag is no obstacle.
func TestCleaningNamesItsObstacle(t *testing.T) {
	t.Parallel()
	r := plainRig(t)
	obstacle := func(c Cleaning) Obstacle {
		require.NoError(t, r.flush())
		done, err := r.clean(c)
		require.NoError(t, err)
		return done.Obstacle
	}
	r.append(batch.None, 0, false, keyValue{"k", nil})
	r.append(batch.None, 5, true, keyValue{"k", nil})
	r.fillKeys(20, 3)
	require.Equal(t, Obstacle{1, ErrOpenTransaction}, obstacle(Cleaning{}))
	require.Zero(t, obstacle(Cleaning{MinDirtyRatio: 1}), "not due")
	r.end(5, true)
	require.Zero(t, obstacle(Cleaning{MinLagMs: 1000}))
	r.now -= 500
	require.Equal(t, Obstacle{0, ErrFutureTimestamp}, obstacle(Cleaning{MinLagMs: 1}))
	require.Zero(t, obstacle(Cleaning{}))
}

// Goal: a transaction marker from a clock that was ahead does not hold up compaction, and the
// minimum lag still counts from the records beside it.
func TestFutureMarkerDoesNotHoldUpCompaction(t *testing.T) {
	t.Parallel()
	r := plainRig(t)
	r.append(batch.None, 5, true, keyValue{"k", []byte("v")})
	r.now += time.Hour.Milliseconds()
	r.end(5, true)
	r.now -= time.Hour.Milliseconds()
	r.fillKeys(20, 3)
	require.NoError(t, r.flush())
	for _, due := range []bool{false, true} {
		done, err := r.clean(Cleaning{MinLagMs: 1000})
		require.NoError(t, err)
		require.Zero(t, done.Obstacle)
		require.Equal(t, due, done.Segments > 0)
		r.now += 2000
	}
	r.check()
}

// Goal: the compaction lags count from the time of writing if records have no timestamps.
func TestUntimedRecordsAreCleanedAfterTheirLag(t *testing.T) {
	t.Parallel()
	opts := agedOptions(t)
	opts.SegmentBytes = 1024
	s := mustOpen(t, opts)
	defer s.Close()
	l := mustCreate(t, s, 1, 0)
	for offset := range int64(10) {
		b := batch.NewBuilder(batch.Options{})
		require.NoError(t, b.Append(-1, []byte("k"), make([]byte, 400)))
		built, err := b.Build()
		require.NoError(t, err)
		require.NoError(t, l.AppendStable(built, offset, 0, offset+1))
	}
	mustFlush(t, s)
	cleanEnd := func(after time.Duration) int64 {
		_, err := l.Clean(t.Context(), Cleaning{
			NowMs: time.Now().Add(after).UnixMilli(), MinLagMs: time.Hour.Milliseconds(), MaxLagMs: 3 * time.Hour.Milliseconds(),
		})
		require.NoError(t, err)
		return l.View().CleanEnd()
	}
	require.Equal(t, []int64{0, 8, 10}, []int64{cleanEnd(time.Minute), cleanEnd(2 * time.Hour), cleanEnd(4 * time.Hour)})
}
