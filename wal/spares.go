package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"chronik/wal/vfs"
)

const prewriteChunkBytes = 256 << 10

var zeros [prewriteChunkBytes]byte

// preparedFile is a file that is ready to be written: named, with a durable
// header and reserved space.
type preparedFile struct {
	seq      uint64
	path     string
	capacity int64
	handle   vfs.File
}

// spares keeps files prepared ahead of the writer. One goroutine recycles released files or creates
// new ones. It zero-fills new files at a limited rate and stops filling when the writer is waiting.
//
// A prepared file already has its final name and sequence, so starting it needs no directory
// operation. A recycled file is renamed durably before its header changes, so a name never refers
// to content that recovery could mistake for that file's own.
//
// A file that is not ready holds no acknowledged data. A disk error here therefore costs only that
// file and a pause, and fails the log only if the writer needs the next file.
type spares struct {
	opts    *Options
	storeID uint64
	fail    *failure
	changed func() // called when hasSpace changes
	// copyOnWrite is set if overwriting needs new disk space (vfs.DiskUsage). Files are then
	// neither zero-filled nor reused.
	copyOnWrite bool
	// remote is set if preallocation may be implemented by writing, and may take as long.
	remote bool

	mu           sync.Mutex
	cond         *sync.Cond
	ready        []*preparedFile // ascending sequences, all above those in use
	old          []*walFile      // released, to be recycled; oldest first
	nextSeq      uint64
	nextSize     int64 // size of the next file that is created
	waiting      bool  // the writer has no file
	stalled      bool  // no file could be prepared; wait for retry
	prepareErr   error // error of the last attempt to prepare a file
	noWait       bool  // the writer does not wait for disk space
	waitLogged   bool  // msgWaits was logged for the current wait
	writeBlocked bool  // a write of the writer failed for lack of space
	checks       int   // counts disk checks, see retry
	nearlyFull   bool  // the disk is nearly full: keep no more than SpareFiles
	burst        burst
	disk         diskSpeed
	running      bool // the goroutine has started
	closed       bool
	done         chan struct{}

	timer *time.Timer  // used by the goroutine only
	step  atomic.Int64 // number of the disk operation in progress; 0: none
	steps int64        // used by the goroutine only
}

// msgWaits is logged when the disk is full and the prepared files are used up.
const msgWaits = "disk is full; write-ahead log writes are blocked until space is freed"

// spaceRecovered clears the state that awaitSpace set.
func (p *spares) spaceRecovered() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.writeBlocked = false
	p.opts.Logger.Info().Msg("write-ahead log has disk space again")
	p.changed()
}

// burst detects a high write rate from how quickly files fill up.
type burst struct {
	on  bool      // the last file filled up before it was due
	due time.Time // when the active file would be full at the minimum burst rate
}

// begin records that a file of size bytes has become active. rate is the minimum rate of a burst,
// in bytes per second.
func (r *burst) begin(size, rate int64) {
	now := time.Now()
	r.on = now.Before(r.due)
	r.due = now.Add(time.Duration(float64(size) / float64(rate) * float64(time.Second)))
}

// left returns how long the burst lasts unless another file is taken.
func (r *burst) left() time.Duration {
	if !r.on {
		return 0
	}
	return time.Until(r.due)
}

// diskSpeed is the measured rate of durable zero-filling under concurrent load, in bytes per
// second; 0 if unknown.
type diskSpeed float64

// note adds a measurement. Averaging it with the previous value makes old measurements decay
// quickly.
func (s *diskSpeed) note(bytes int64, took time.Duration) {
	now := float64(bytes) / max(took, time.Microsecond).Seconds()
	if *s > 0 {
		now = (now + float64(*s)) / 2
	}
	*s = diskSpeed(now)
}

// pace returns the zero-fill rate: half of the measured speed, and no less than least.
func (s diskSpeed) pace(least int64) float64 { return max(float64(least), float64(s)/2) }

func newSpares(opts *Options, storeID, nextSeq uint64, fail *failure) *spares {
	p := &spares{
		opts: opts, storeID: storeID, fail: fail, changed: func() {},
		nextSeq: nextSeq, nextSize: opts.FirstFileBytes, done: make(chan struct{}),
		noWait: true, // until Open completes: nothing monitors the disk yet
	}
	p.cond = sync.NewCond(&p.mu)
	return p
}

// take returns the next prepared file. It waits for one, and for disk space if necessary; in-flight
// requests are neither lost nor acknowledged meanwhile. It returns nil if the store has failed or
// is closed.
func (p *spares) take() *preparedFile {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.ready) == 0 {
		p.waiting, p.stalled = true, false
		p.cond.Broadcast()
	}
	for len(p.ready) == 0 && !p.closed && p.fail.get() == nil {
		p.cond.Wait()
	}
	p.waiting, p.waitLogged = false, false
	if len(p.ready) == 0 {
		return nil
	}
	f := p.ready[0]
	p.ready = p.ready[1:]
	p.burst.begin(f.capacity, int64(p.disk.pace(p.opts.PrewriteBytesPerSecond)/2))
	p.cond.Broadcast()
	return f
}

// stopWaiting makes a full disk fail the log instead of blocking it.
func (p *spares) stopWaiting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noWait, p.stalled = true, false
	p.cond.Broadcast()
}

// recycle queues released files for reuse or removal.
func (p *spares) recycle(files []*walFile) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.old = append(p.old, files...)
	p.cond.Broadcast()
}

// retry makes the goroutine try again after no file could be prepared.
func (p *spares) retry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checks++
	if p.stalled || p.writeBlocked {
		p.stalled = false
		p.cond.Broadcast()
	}
}

// awaitSpace waits for the next disk check after a write failed for lack of space. It returns false
// if the log has failed or must not wait.
func (p *spares) awaitSpace(err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.writeBlocked && !p.noWait {
		p.writeBlocked = true
		p.opts.Logger.Error().Err(err).Msg(msgWaits)
		p.changed()
	}
	for looks := p.checks; looks == p.checks && !p.noWait && p.fail.get() == nil; {
		p.cond.Wait()
	}
	return !p.noWait && p.fail.get() == nil
}

// hasSpace reports whether the last write and the last file preparation had enough disk space. The
// free byte count is not sufficient: inodes or a quota may be exhausted.
func (p *spares) hasSpace() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.writeBlocked && !vfs.IsFull(p.prepareErr)
}

// blocking returns the number of the disk operation that the writer or Close is waiting for, or 0.
func (p *spares) blocking() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waiting && !p.closed {
		return 0
	}
	return p.step.Load()
}

func (p *spares) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.ready)
}

// setNearlyFull records whether the disk is nearly full. If so, released files beyond SpareFiles
// are removed.
func (p *spares) setNearlyFull(lean bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nearlyFull = lean
	p.cond.Broadcast()
}

// wake makes waiters check for a failure again.
func (p *spares) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cond.Broadcast()
}

// close stops the goroutine and closes the handles of prepared files, unless the disk hangs.
func (p *spares) close() {
	p.mu.Lock()
	p.closed = true
	p.cond.Broadcast()
	p.mu.Unlock()
	select {
	case <-p.done:
	case <-p.fail.reported:
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.ready {
		f.handle.Close()
	}
	p.ready = nil
}

func (p *spares) run() {
	defer close(p.done)
	p.mu.Lock()
	p.running = true
	p.mu.Unlock()
	for {
		old, seq, size, ok := p.next()
		if !ok {
			return
		}
		if seq == 0 {
			p.remove(old.path)
			continue
		}
		err := p.prepare(old, seq, size)
		if errors.Is(err, errKept) {
			continue
		}
		if !p.note(err) {
			if vfs.IsFull(err) {
				err = &DiskFullError{err}
			}
			p.fail.fail(err)
			return
		}
	}
}

// note records the result of an attempt to prepare a file. It returns false if the log must fail:
// the writer is waiting, and either the disk is full and waiting is disabled, or a second
// consecutive attempt has failed for a reason other than space.
func (p *spares) note(err error) bool {
	p.mu.Lock()
	before := p.prepareErr
	full, waiting := vfs.IsFull(err), p.waiting && len(p.ready) == 0 // the writer may not have woken up yet
	p.prepareErr, p.stalled = err, err != nil && (full || !waiting)
	ends := err != nil && waiting && (full && p.noWait || !full && before != nil)
	waits := waiting && full && !p.waitLogged
	p.waitLogged = p.waitLogged || waits
	p.mu.Unlock()
	switch {
	case ends:
		return false
	case err != nil && before == nil:
		p.opts.Logger.Warn().Err(err).Msg("cannot prepare a write-ahead log file; retrying")
	case err == nil && before != nil:
		p.opts.Logger.Info().Msg("write-ahead log files can be prepared again")
	}
	if full != vfs.IsFull(before) {
		p.changed()
	}
	if waits {
		p.opts.Logger.Error().Err(err).Msg(msgWaits)
	}
	return true
}

// next waits for work: a released file to recycle, a released file to remove (seq is 0), or a file
// to create. Released files are retained for reuse, which avoids zero-filling new ones. Those of a
// different size are removed once enough files are ready, because the disk may be short of space.
func (p *spares) next() (old *walFile, seq uint64, size int64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		want := len(p.ready) < p.opts.SpareFiles
		fits := slices.IndexFunc(p.old, func(f *walFile) bool {
			return !p.copyOnWrite && (f.capacity == p.opts.FileBytes || p.stalled)
		})
		switch {
		case p.closed || p.fail.get() != nil:
			return nil, 0, 0, false
		case want && fits >= 0:
			old = p.old[fits]
			p.old = slices.Delete(p.old, fits, fits+1)
			return old, p.newSeq(), old.capacity, true
		case len(p.old) > 0 && (p.copyOnWrite || !want && (p.old[0].capacity != p.opts.FileBytes || len(p.old) > p.keep())):
			old, p.old = p.old[0], p.old[1:]
			return old, 0, 0, true
		case want && !p.stalled:
			return nil, p.newSeq(), p.newSize(), true
		}
		p.cond.Wait()
	}
}

// newSize returns the size of the next file to create. If the writer is waiting for disk space, a
// small file is enough to let it release others. The lock is held.
func (p *spares) newSize() int64 {
	if p.waiting && vfs.IsFull(p.prepareErr) {
		return p.opts.FirstFileBytes
	}
	size := p.nextSize
	if p.nextSize *= 4; size > p.opts.FileBytes/4 {
		p.nextSize = p.opts.FileBytes
	}
	return size
}

// newSeq returns a sequence that has never been used. The lock is held.
func (p *spares) newSeq() uint64 {
	p.nextSeq++
	return p.nextSeq - 1
}

// keep returns how many released files are retained for reuse: as many as the log may have in use,
// so that they are available for the next burst.
func (p *spares) keep() int {
	if p.nearlyFull {
		return p.opts.SpareFiles
	}
	return max(p.opts.SpareFiles, int(p.opts.PressureBytes/p.opts.FileBytes))
}

// prepare makes a file ready, reusing old if it is not nil.
func (p *spares) prepare(old *walFile, seq uint64, size int64) error {
	defer p.step.Store(0)
	var f *preparedFile
	var err error
	if old != nil {
		f, err = p.reuse(old.path, seq, size)
	} else {
		f, err = p.create(seq, size)
	}
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = append(p.ready, f)
	p.cond.Broadcast()
	return nil
}

// remove removes a file that the log does not need. If that fails, the file only wastes space until
// the next Open tries again.
func (p *spares) remove(path string) {
	defer p.step.Store(0)
	if err := p.onDisk().Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.opts.Logger.Warn().Err(err).Msg("cannot remove a released write-ahead log file; it uses disk space until the next start")
	}
}

// begin marks the start of a disk operation for the watchdog.
func (p *spares) begin() {
	p.steps++
	p.step.Store(p.steps)
}

// onDisk marks the start of a disk operation and returns the file system.
func (p *spares) onDisk() vfs.FS {
	p.begin()
	return p.opts.FS
}

// reuse turns a released file into a prepared one. Its old records stay, but their checksums do not
// match the new sequence. If the file has another hard link, reuse returns errKept. After any error
// it unlinks the file from the log's directory.
func (p *spares) reuse(oldPath string, seq uint64, size int64) (*preparedFile, error) {
	path := filePath(p.opts.Dir, seq)
	handle, err := p.rename(oldPath, path)
	f := &preparedFile{seq: seq, path: path, capacity: size, handle: handle}
	if err == nil {
		if err = p.finish(f); err != nil {
			handle.Close()
		}
	}
	if err != nil {
		p.remove(oldPath)
		p.remove(path)
		return nil, fmt.Errorf("recycle log file %s: %w", path, err)
	}
	return f, nil
}

// rename durably renames a released file and opens it.
func (p *spares) rename(oldPath, path string) (vfs.File, error) {
	if err := p.onDisk().Rename(oldPath, path); err != nil {
		return nil, err
	}
	if err := p.onDisk().SyncDir(p.opts.Dir); err != nil {
		return nil, err
	}
	// The old name is gone, so no new hard link can appear after this check.
	if info, err := p.onDisk().Stat(path); err != nil {
		return nil, err
	} else if info.Links > 1 {
		return nil, errKept
	}
	handle, err := p.onDisk().OpenReadWrite(path)
	if err != nil {
		return nil, err
	}
	vfs.BypassCache(handle)
	return handle, nil
}

// create creates a new file. It preallocates first, so that a full disk is detected before anything
// is written. After an error the file is removed, at the latest by the next Open.
func (p *spares) create(seq uint64, size int64) (*preparedFile, error) {
	path := filePath(p.opts.Dir, seq)
	handle, err := p.onDisk().Create(path)
	if err != nil {
		return nil, fmt.Errorf("create log file: %w", err)
	}
	vfs.BypassCache(handle)
	f := &preparedFile{seq: seq, path: path, capacity: size, handle: handle}
	err = p.fill(f)
	if err == nil {
		err = p.finish(f)
	}
	if err == nil {
		err = p.onDisk().SyncDir(p.opts.Dir)
	}
	if err != nil {
		handle.Close()
		p.remove(path)
		return nil, fmt.Errorf("prepare %s: %w", path, err)
	}
	return f, nil
}

// fill preallocates the file and writes zeros to it, so that fsync does not have to convert
// extents. Conversion costs a journal commit, which dominates a small write but matters little for
// a large one. Zero-filling therefore pauses during a burst, and is skipped for a file that the
// writer needs.
func (p *spares) fill(f *preparedFile) error {
	const syncBytes = 4 << 20
	if p.remote {
		for size := int64(syncBytes); size < f.capacity; size += syncBytes {
			p.begin()
			if err := f.handle.Preallocate(size); err != nil {
				return err
			}
		}
	}
	p.begin()
	if err := f.handle.Preallocate(f.capacity); err != nil || p.remote || p.copyOnWrite {
		return err
	}
	var busy time.Duration
	for off := int64(0); off < f.capacity; {
		if !p.mayFill() {
			return nil
		}
		p.begin()
		began := time.Now()
		n := min(int64(len(zeros)), f.capacity-off)
		if _, err := f.handle.WriteAt(zeros[:n], off); err != nil {
			return err
		}
		off += n
		if off%syncBytes == 0 || off == f.capacity {
			if err := f.handle.Sync(); err != nil {
				return err
			}
		}
		busy += time.Since(began)
		if off < f.capacity {
			p.pause(n)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disk.note(f.capacity, busy)
	return nil
}

// mayFill waits while there is a burst and another file is ready. It returns false if the file is
// needed without further zero-filling.
func (p *spares) mayFill() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.waiting && !p.closed && p.fail.get() == nil {
		left := p.burst.left()
		if left <= 0 {
			return true
		}
		if len(p.ready) == 0 {
			return false
		}
		p.sleep(left)
	}
	return false
}

// pause waits for the time that n bytes take at the zero-fill rate, or until the writer is waiting.
// With no file ready the rate is four times higher, to avoid stalling the writer. Open creates its
// first file before the goroutine runs, and does not pause.
func (p *spares) pause(n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	rate := p.disk.pace(p.opts.PrewriteBytesPerSecond)
	if len(p.ready) == 0 {
		rate *= 4
	}
	deadline := time.Now().Add(time.Duration(math.Min(float64(n)/rate, 1) * float64(time.Second)))
	for p.running && !p.waiting && !p.closed && p.fail.get() == nil {
		left := time.Until(deadline)
		if left <= 0 {
			return
		}
		p.sleep(left)
	}
}

// sleep waits for d or a state change. The lock is held. Only the goroutine calls it.
func (p *spares) sleep(d time.Duration) {
	if p.timer == nil {
		p.timer = time.AfterFunc(d, p.wake)
	} else {
		p.timer.Reset(d)
	}
	p.cond.Wait()
	p.timer.Stop()
}

// finish writes the header durably.
func (p *spares) finish(f *preparedFile) error {
	p.begin()
	h := fileHeader{version: formatVersion, seq: f.seq, storeID: p.storeID, capacity: uint64(f.capacity)}
	if _, err := f.handle.WriteAt(h.encode(), 0); err != nil {
		return fmt.Errorf("write file header: %w", err)
	}
	if err := f.handle.Sync(); err != nil {
		return fmt.Errorf("sync file header: %w", err)
	}
	return nil
}
