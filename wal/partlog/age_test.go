package partlog

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

const ageDay = 24 * time.Hour

// agedOptions returns options for a store on the real file system, which has modification times.
func agedOptions(t *testing.T) Options {
	t.Helper()
	opts := testOptions(vfs.OS())
	opts.Dir = t.TempDir()
	return opts
}

// backdate makes all files below dir older.
func backdate(t *testing.T, dir string, by time.Duration) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		return os.Chtimes(path, time.Time{}, info.ModTime().Add(-by))
	})
	require.NoError(t, err)
}

func wantRetentionStart(t *testing.T, l *Log, after, retention time.Duration, want int64) {
	t.Helper()
	if got := l.View().RetentionStart(time.Now().Add(after).UnixMilli(), retention.Milliseconds(), -1); got != want {
		t.Errorf("in %v, a retention of %v lets the log start at %d, want %d", after, retention, got, want)
	}
}

// Goal: a few records without timestamps expire by the time of their writing. Neither a
// restart nor the turnover of spill files, caused by another partition, resets their age.
func TestSmallPartitionWithoutTimestampsExpires(t *testing.T) {
	t.Parallel()
	for _, ts := range []int64{noTimestamp, 0} {
		opts := agedOptions(t)
		s := mustOpen(t, opts)
		quiet, busy := &modelLog{}, &modelLog{}
		mustAppend(t, mustCreate(t, s, 1, 0), quiet, testBatch(t, 1, 10, ts, 'q'), 0)
		mustCreate(t, s, 2, 0)
		mustFlush(t, s)
		wantRetentionStart(t, s.Log(1), 0, ageDay, 0)
		s.Close()
		backdate(t, opts.Dir, 2*ageDay)
		s = mustOpen(t, opts, quiet.durable(1), busy.durable(2))
		for range 2 * opts.MaxSpillFiles {
			mustAppend(t, s.Log(2), busy, testBatch(t, 1, 100, 1000, 'b'), 0)
			mustFlush(t, s)
		}
		wantRetentionStart(t, s.Log(1), 0, 3*ageDay, 0)
		wantRetentionStart(t, s.Log(1), 0, ageDay, 1)
	}
}

// Goal: records without timestamps that are in a spill file expire too, and move to a segment
// when that file is emptied. Method: spill them as an append over budget does.
func TestSpilledRecordsWithoutTimestampsExpire(t *testing.T) {
	t.Parallel()
	opts := agedOptions(t)
	s := mustOpen(t, opts)
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	mustAppend(t, l, m, testBatch(t, 1, 10, noTimestamp, 'q'), 0)
	s.wmu.Lock()
	_, _, err := s.writeSome(l, 1, 0, true)
	if err == nil {
		err = s.flushSpill()
	}
	s.wmu.Unlock()
	require.NoError(t, err)
	mustFlush(t, s)
	wantBases(t, l)
	wantRetentionStart(t, l, 0, ageDay, 0)
	wantRetentionStart(t, l, 2*ageDay, ageDay, 1)

	other, busy := mustCreate(t, s, 2, 0), &modelLog{}
	for range 2 * opts.MaxSpillFiles {
		mustAppend(t, other, busy, testBatch(t, 1, 100, 1000, 'b'), 0)
		mustFlush(t, s)
	}
	wantBases(t, l, 0)
	checkLog(t, l, m, 1000)
}

// Goal: segment.ms rolls segments without timestamps by the time of writing, across restarts,
// so that retention removes old records from a partition that is still written to.
func TestSegmentMsWithoutTimestamps(t *testing.T) {
	t.Parallel()
	period := time.Since(time.UnixMilli(0)) * 2 / 101 // about a year; now is in the middle of one
	opts := agedOptions(t)
	opts.Rolling = func(uint64) Rolling { return Rolling{Millis: period.Milliseconds()} }
	s := mustOpen(t, opts)
	mustCreate(t, s, 1, 0)
	m := &modelLog{}
	write := func() {
		mustAppend(t, s.Log(1), m, testBatch(t, 1, 10, noTimestamp, 'x'), 0)
		mustFlush(t, s)
	}
	write()
	write()
	wantBases(t, s.Log(1), 0)
	s.Close()
	backdate(t, opts.Dir, period)
	s = mustOpen(t, opts, m.durable(1))
	write()
	write()
	wantBases(t, s.Log(1), 0, 2)
	wantRetentionStart(t, s.Log(1), 0, ageDay, 2)
	checkLog(t, s.Log(1), m, 1000)
}
