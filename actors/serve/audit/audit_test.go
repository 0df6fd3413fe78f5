package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func valueOf(t *testing.T, reg *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := reg.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	require.Fail(t, "no such metric")
	return 0
}

func tempLog(t *testing.T) string {
	t.Helper()
	return filepath.Join(t.TempDir(), "audit.log")
}

func open(t *testing.T, opts Options) *Log {
	t.Helper()
	l, err := Open(opts)
	require.NoError(t, err)
	t.Cleanup(l.Close)
	return l
}

// read returns the records of a log with its rotated files, and the number of incomplete lines.
func read(t *testing.T, path string) (records []Event, torn int) {
	t.Helper()
	files, err := rotatedFiles(path)
	require.NoError(t, err)
	for _, f := range append(files, rotated{path: path}) {
		raw, err := os.ReadFile(f.path)
		require.NoError(t, err)
		for line := range bytes.Lines(raw) {
			var e Event
			if json.Unmarshal(line, &e) != nil {
				torn++
				continue
			}
			records = append(records, e)
		}
	}
	return records, torn
}

// matching returns the records that have this request or this result.
func matching(t *testing.T, path, word string) []Event {
	t.Helper()
	records, _ := read(t, path)
	return slices.DeleteFunc(records, func(e Event) bool { return e.Request != word && e.Result != word })
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, time.Minute, time.Millisecond)
}

func change(name string) Event {
	return Event{User: "al\nice", From: "127.0.0.1:5", Request: "DeleteTopics", What: []string{name}, Result: OK}
}

func failure(name string, port int) Authentication {
	return Authentication{Via: ViaSASL, Mechanism: "PLAIN", Principal: name, From: "127.0.0.1:" + strconv.Itoa(port), Err: errors.New("wrong password")}
}

// disk is a file system whose writes can block or run out of space, and whose syncs can fail.
type disk struct {
	hang      sync.RWMutex
	blocked   atomic.Bool  // a write has begun and not ended
	space     atomic.Int64 // bytes
	syncFails atomic.Bool
	synced    atomic.Int64 // size of the file at the last sync
}

func newDisk() *disk {
	d := &disk{}
	d.space.Store(1 << 40)
	return d
}

func (d *disk) open(path string) (file, error) {
	f, err := openFile(path)
	return &diskFile{f, d}, err
}

type diskFile struct {
	file
	disk *disk
}

func (f *diskFile) Write(p []byte) (int, error) {
	f.disk.blocked.Store(true)
	defer f.disk.blocked.Store(false)
	f.disk.hang.RLock()
	defer f.disk.hang.RUnlock()
	n, err := f.file.Write(p[:min(int64(len(p)), f.disk.space.Load())])
	f.disk.space.Add(-int64(n))
	if err == nil && n < len(p) {
		err = syscall.ENOSPC
	}
	return n, err
}

func (f *diskFile) Sync() error {
	if f.disk.syncFails.Load() {
		return syscall.EIO
	}
	info, err := f.Stat()
	if err == nil {
		f.disk.synced.Store(info.Size())
	}
	return err
}

// Goal: every change is one line between a start and a stop record, and a clean restart is no gap.
func TestEventsAreLines(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	for range 2 {
		reg := prometheus.NewRegistry()
		l := open(t, Options{Path: path, Registerer: reg})
		for range 100 {
			l.Note(change("t"))
		}
		l.Close()
		require.Equal(t, 100.0, valueOf(t, reg, "chronik_audit_events_total"))
	}
	records, torn := read(t, path)
	require.Zero(t, torn)
	require.Len(t, records, 204)
	require.Equal(t, []string{Started, Stopped, Started}, []string{records[0].Request, records[101].Request, records[102].Request})
	want := change("t")
	want.Time, want.Kind, want.Outcome = records[1].Time, KindChange, Done
	require.Equal(t, want, records[1])
	require.Less(t, time.Since(want.Time), time.Hour)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	var none *Log
	none.Note(Event{})
	none.Answered(nil, nil, nil)
	none.Authenticated(Authentication{})
	none.Close()
}

// Goal: the start record is durable when Open returns, and a change is synced without further events.
func TestChangesAreSynced(t *testing.T) {
	t.Parallel()
	d := newDisk()
	l := open(t, Options{Path: tempLog(t), open: d.open})
	started := d.synced.Load()
	require.Positive(t, started)
	l.Note(change("t"))
	eventually(t, func() bool { return d.synced.Load() > started })
}

// Goal: the first of repeated events is written immediately and the others are counted, whatever
// the client's port. No window stays open afterwards, so an idle log sets no timer.
func TestRepetitionsAreCounted(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	l := open(t, Options{Path: path})
	for port := range 1000 {
		l.Authenticated(failure("bob", port))
	}
	l.Authenticated(Authentication{Via: ViaSASL, Mechanism: "PLAIN", Principal: "bob", From: "127.0.0.1:1"})
	eventually(t, func() bool { return len(matching(t, path, string(ViaSASL))) == 2 })
	l.Close()
	var got []string
	for _, e := range matching(t, path, string(ViaSASL)) {
		got = append(got, fmt.Sprintf("%s/%s %s %s %d", e.User, e.Claimed, e.Mechanism, e.Outcome, e.Count))
	}
	require.Equal(t, []string{"/bob PLAIN denied 0", "bob/ PLAIN done 0", "/bob PLAIN denied 999"}, got)

	path = tempLog(t)
	l = open(t, Options{Path: path, window: 10 * time.Millisecond})
	for port := range 1000 {
		l.Authenticated(failure("bob", port))
	}
	eventually(t, func() bool { return eventsIn(matching(t, path, string(ViaSASL))) == 1000 })
	l.mu.Lock()
	defer l.mu.Unlock()
	require.Empty(t, l.tables)
}

// Goal: while the file blocks nobody waits, a flood takes no space from changes or successful
// authentications, and everything that is dropped is counted in the log and in the metric.
func TestBlockedFile(t *testing.T) {
	t.Parallel()
	path, d, reg := tempLog(t), newDisk(), prometheus.NewRegistry()
	l := open(t, Options{Path: path, open: d.open, Registerer: reg})
	d.hang.Lock()
	l.Note(change("first"))
	eventually(t, d.blocked.Load)
	const failures, changes = 10_000, 2100
	for i := range failures {
		l.Authenticated(failure(strconv.Itoa(i), 1))
	}
	l.Authenticated(Authentication{Via: ViaTLS, Mechanism: Certificate, Principal: "CN=bob"})
	big := change(strings.Repeat("x", changeTextMax))
	for range changes {
		l.Note(big)
	}
	l.mu.Lock()
	// Leave out what filled the queue: writing it would only take time.
	queued := len(l.queue)
	l.queue = slices.DeleteFunc(l.queue, func(e Event) bool { return e.Kind == KindChange })
	queued -= len(l.queue)
	l.mu.Unlock()
	require.Equal(t, queueBytes/big.size(), queued)
	d.hang.Unlock()
	l.Close()
	gaps := matching(t, path, gapDropped)
	require.Len(t, gaps, 2)
	require.Equal(t, KindLog, gaps[0].Kind)
	require.Equal(t, changes-queued, gaps[0].Count)
	require.Equal(t, failures, gaps[1].Count+len(matching(t, path, string(ViaSASL))))
	require.Len(t, matching(t, path, string(ViaTLS)), 1)
	require.Equal(t, float64(gaps[0].Count+gaps[1].Count), valueOf(t, reg, "chronik_audit_lost_events_total"))
}

// Goal: wherever a full disk cuts a write, no change is lost or repeated once there is space
// again, and the log marks the failure and the incomplete line.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	for space := int64(0); space < 300; space += 3 {
		path, d, reg := tempLog(t), newDisk(), prometheus.NewRegistry()
		l := open(t, Options{Path: path, open: d.open, retryPause: time.Millisecond, Registerer: reg})
		d.space.Store(space)
		for i := range 5 {
			l.Note(change(strconv.Itoa(i)))
		}
		eventually(t, func() bool { return valueOf(t, reg, "chronik_audit_write_errors_total") >= 2 })
		d.space.Store(1 << 30)
		l.Close()
		var names []string
		for _, e := range matching(t, path, "DeleteTopics") {
			names = append(names, e.What...)
		}
		require.Equal(t, []string{"0", "1", "2", "3", "4"}, names, "space %d", space)
		require.Len(t, matching(t, path, gapWriteFailed), 1)
		_, torn := read(t, path)
		require.Len(t, matching(t, path, gapTornLine), torn, "space %d", space)
	}
}

// Goal: a failed fsync is a gap, and a run whose last records could not be written leaves one.
func TestFailuresLeaveGaps(t *testing.T) {
	t.Parallel()
	path, d := tempLog(t), newDisk()
	l := open(t, Options{Path: path, open: d.open, retryPause: time.Millisecond})
	d.syncFails.Store(true)
	l.Note(change("t"))
	eventually(t, func() bool { return len(matching(t, path, gapSyncFailed)) == 1 })
	l.Note(change("later")) // the file stays in use
	eventually(t, func() bool { return len(matching(t, path, gapSyncFailed)) == 2 })
	require.Len(t, matching(t, path, "DeleteTopics"), 2)
	d.hang.Lock()
	d.space.Store(0)
	d.hang.Unlock()
	l.Note(change("lost"))
	l.Close()
	open(t, Options{Path: path}).Close()
	require.Len(t, matching(t, path, gapUncleanStop), 1)
}

// Goal: after a crash at any byte, the next start keeps what is there, begins on a new line and
// marks the gap.
func TestCrashAtEveryByte(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	l := open(t, Options{Path: path})
	l.Note(change("t"))
	l.Close()
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	for size := range len(whole) {
		require.NoError(t, os.WriteFile(path, whole[:size], 0o600))
		open(t, Options{Path: path, open: newDisk().open}).Close()
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, whole[:size], after[:size])
		require.Len(t, matching(t, path, gapUncleanStop), 1, "size %d", size)
		require.Equal(t, size > 0 && whole[size-1] != '\n', len(matching(t, path, gapTornLine)) == 1, "size %d", size)
		records, torn := read(t, path)
		require.LessOrEqual(t, torn, 1)
		require.Equal(t, Started, records[len(records)-2].Request)
	}
}

// Goal: rotation by copying and truncating works, and is marked.
func TestCopyAndTruncate(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	l := open(t, Options{Path: path})
	require.NoError(t, os.Truncate(path, 0))
	l.Note(change("t"))
	l.Close()
	records, torn := read(t, path)
	require.Zero(t, torn)
	require.Len(t, records, 3)
	require.Equal(t, gapTruncated, records[0].Result)
}

// Goal: a pipe receives all records, and is not rotated.
func TestPipe(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	_, err := Open(Options{Path: path, MaxBytes: 1 << 20})
	require.ErrorContains(t, err, "cannot be rotated")
	received := make(chan []byte)
	go func() {
		raw, _ := os.ReadFile(path)
		received <- raw
	}()
	l := open(t, Options{Path: path})
	l.Note(change("t"))
	l.Close()
	require.Regexp(t, `^.*AuditStart.*\n.*DeleteTopics.*\n.*AuditStop.*\n$`, string(<-received))
}

func FuzzLines(f *testing.F) {
	f.Add([]byte(`{"request":"AuditStop","kind":"log"}` + "\n"))
	f.Add([]byte(`{"kind":"denial"}`))
	f.Fuzz(func(t *testing.T, tail []byte) {
		torn, stopped := endOf(tail)
		require.False(t, torn && stopped)
		require.False(t, isExpendable(tail) && !json.Valid(tail))
	})
}
