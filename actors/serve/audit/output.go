package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/wal/vfs"
)

// file is the part of *os.File that the log uses.
type file interface {
	io.WriteCloser
	Sync() error
	Stat() (fs.FileInfo, error)
}

func openFile(path string) (file, error) {
	return os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
}

// writeBytes bounds one write, unless a single record is larger.
const writeBytes = 256 << 10

// output appends records to the file, and keeps them until that has succeeded.
type output struct {
	opts            *Options
	written, errors prometheus.Counter

	file    file // nil after a rotation, until it is opened again
	regular bool // it has a size and can be synced, unlike a pipe
	size    int64
	pending []Event

	torn     bool      // the last line lacks its end
	unsynced time.Time // of the oldest record that needs a sync; zero if there is none
	pruneDue bool
	failure  *Event // the gap record for the current series of errors
}

// start opens the file and queues the start record, after the gaps that the previous run left.
func (o *output) start() error {
	path := o.opts.Path
	if info, err := os.Lstat(path); err == nil && o.opts.MaxBytes > 0 && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file and cannot be rotated: name the file itself, or set no size bound", path)
	}
	// A file behind /dev/stdout also holds other output.
	if !strings.HasPrefix(path, "/dev/std") && !strings.HasPrefix(path, "/dev/fd/") && !strings.HasPrefix(path, "/proc/") {
		o.inspect()
	}
	o.pending, o.pruneDue = append(o.pending, logEvent(Started, OK)), o.opts.MaxBytes > 0
	if err := o.open(); err != nil && !vfs.IsFull(err) { // a node must be able to start on a full disk
		return err
	}
	if o.regular {
		// Without a durable start record, a crash would leave the previous stop record as the last line.
		o.flush()
	}
	return nil
}

// inspect queues gap records unless the log is new or ends with a stop record.
func (o *output) inspect() {
	unclean := func(why string) { o.pending = append(o.pending, logEvent(Gap, gapUncleanStop, why)) }
	info, err := os.Stat(o.opts.Path)
	if err != nil {
		if old, _ := rotatedFiles(o.opts.Path); len(old) > 0 {
			unclean("the current file was missing: the last records of the previous run may be lost")
		}
		return
	}
	if !info.Mode().IsRegular() {
		return
	}
	tail, err := readTail(o.opts.Path, info.Size())
	torn, stopped := endOf(tail)
	switch {
	case err != nil:
		unclean("cannot check whether the previous run stopped cleanly: " + err.Error())
	case len(tail) == 0:
		unclean("the file was empty: if there was a previous run, it is unknown whether it stopped cleanly")
	case !stopped:
		unclean("the previous run left no stop record: its last records may be lost")
	}
	if torn {
		o.tear()
	}
}

// readTail returns the end of a file, enough for a stop record.
func readTail(path string, size int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	tail := make([]byte, min(size, 1024))
	_, err = f.ReadAt(tail, size-int64(len(tail)))
	return tail, err
}

// endOf reports whether a log ends in the middle of a line, or with a stop record.
func endOf(tail []byte) (torn, stopped bool) {
	lines, whole := bytes.CutSuffix(tail, []byte("\n"))
	if !whole {
		return len(tail) > 0, false
	}
	var last Event
	err := json.Unmarshal(lines[bytes.LastIndexByte(lines, '\n')+1:], &last)
	return false, err == nil && last.Kind == KindLog && last.Request == Stopped
}

// tear makes the next write end the incomplete last line and mark it.
func (o *output) tear() {
	if o.torn = true; len(o.pending) == 0 || o.pending[0].Result != gapTornLine {
		o.pending = slices.Insert(o.pending, 0, logEvent(Gap, gapTornLine, "the previous line is incomplete"))
	}
}

func (o *output) open() error {
	f, err := o.opts.open(o.opts.Path)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	o.file, o.regular, o.size = f, info.Mode().IsRegular(), info.Size()
	if o.regular && o.size == 0 {
		// The caller may be allowed to append to a file but not to read its directory.
		if err := vfs.OS().SyncDir(filepath.Dir(o.opts.Path)); err != nil && o.opts.MaxBytes > 0 {
			o.pending = append(o.pending, logEvent(Gap, gapSyncFailed, "a power loss may remove this file: "+err.Error()))
		}
	}
	return nil
}

func (o *output) close() {
	if o.file != nil {
		o.file.Close()
		o.file = nil
	}
}

// flush writes the pending records and syncs those that are not expendable. It reports whether
// it succeeded; if not, the rest stays pending.
func (o *output) flush() bool {
	err := o.writePending()
	if err == nil && o.failure != nil {
		o.failure.Time = time.Now().UTC()
		o.pending, o.failure = []Event{*o.failure}, nil
		o.opts.Logger.Info().Str("file", o.opts.Path).Msg("the audit log can be written again")
		err = o.writePending()
	}
	if o.sync() != nil && err == nil {
		// The gap record waits for the next sync, so a file that can never be synced stays in use.
		err = o.writePending()
		o.unsynced = time.Time{}
	}
	if err == nil {
		return true
	}
	o.errors.Inc()
	if o.failure == nil {
		o.opts.Logger.Error().Err(err).Str("file", o.opts.Path).Msg("cannot write the audit log; records wait in memory while there is space")
		o.failure = new(logEvent(Gap, gapWriteFailed, "records were delayed: "+err.Error()))
		o.failure.Since = o.failure.Time
	}
	return false
}

func (o *output) writePending() error {
	for len(o.pending) > 0 {
		if err := o.prepare(); err != nil {
			return err
		}
		if err := o.writeSome(); err != nil {
			return err
		}
	}
	o.pending = nil
	return nil
}

// prepare notices a truncation, rotates a full file and enforces the size bound.
func (o *output) prepare() error {
	if o.file != nil && o.regular {
		info, err := o.file.Stat()
		if err != nil {
			return err
		}
		if info.Size() < o.size {
			o.torn = o.torn && info.Size() > 0
			o.pending = slices.Insert(o.pending, 0, logEvent(Gap, gapTruncated, "another process truncated the file: records written after it was copied are lost"))
		}
		o.size = info.Size()
		if o.opts.MaxBytes > 0 && o.size >= o.opts.FileBytes && !o.torn {
			if err := o.rotate(); err != nil {
				return err
			}
		}
	}
	if o.file == nil {
		if err := o.open(); err != nil {
			return err
		}
	}
	if o.pruneDue && !o.torn {
		o.pruneDue = false
		if err := o.prune(); err != nil { // the next rotation tries again
			o.errors.Inc()
			o.opts.Logger.Error().Err(err).Str("file", o.opts.Path).Msg("cannot remove old audit records; the log exceeds its size bound")
		}
	}
	return nil
}

// writeSome writes pending records in one call, up to the first that fills the file.
func (o *output) writeSome() error {
	limit := int64(writeBytes)
	if o.opts.MaxBytes > 0 {
		limit = min(limit, o.opts.FileBytes-o.size)
	}
	var buf bytes.Buffer
	if o.torn {
		buf.WriteByte('\n')
	}
	var ends []int
	for enc := json.NewEncoder(&buf); len(ends) < len(o.pending) && (len(ends) == 0 || int64(buf.Len()) < limit); {
		if err := enc.Encode(&o.pending[len(ends)]); err != nil {
			return err
		}
		ends = append(ends, buf.Len())
	}
	n, err := o.file.Write(buf.Bytes())
	if n <= 0 {
		return err
	}
	o.size += int64(n)
	complete, _ := slices.BinarySearch(ends, n+2) // a record that lacks only its newline counts
	for i := range complete {
		// Gap records of every kind are synced: they may announce a removal.
		if e := &o.pending[i]; o.unsynced.IsZero() && (!e.Kind.expendable() || e.Request == Gap) {
			o.unsynced = e.Time
		}
	}
	o.written.Add(float64(eventsIn(o.pending[:complete])))
	o.pending, o.torn = o.pending[complete:], buf.Bytes()[n-1] != '\n'
	if o.torn && !slices.Contains(ends, n+1) {
		o.tear()
	}
	return err
}

// sync makes the records durable that need it. After a failed fsync the kernel may have discarded
// them, and a second fsync would not report that, so the failure is recorded as a gap.
func (o *output) sync() error {
	since := o.unsynced
	o.unsynced = time.Time{}
	if since.IsZero() || !o.regular || o.file == nil {
		return nil
	}
	err := o.file.Sync()
	if err != nil {
		o.errors.Inc()
		gap := logEvent(Gap, gapSyncFailed, "records may be lost: "+err.Error())
		gap.Since = since
		o.pending = append(o.pending, gap)
	}
	return err
}
