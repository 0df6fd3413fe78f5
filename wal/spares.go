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

// spares keeps files prepared ahead of the writer. One goroutine recycles
// released files or creates new ones; it writes zeros at a limited rate, and
// stops doing so when the writer waits.
//
// A prepared file already has its final name and sequence, so beginning it
// needs no directory operation. A recycled file gets its new name durably
// before its header changes, hence a name never stands over foreign content
// that recovery could take for its own.
//
// Nothing was promised on a file that is not ready yet. So whatever the disk refuses
// here costs that file and a pause, and ends the log only if the writer needs the next one.
type spares struct {
	opts    *Options
	storeID uint64
	fail    *failure
	changed func() // told when hasSpace has changed
	// copyOnWrite tells that old bytes hold no room (vfs.DiskUsage): files are neither
	// filled with zeros nor used again.
	copyOnWrite bool
	// remote tells that reserving room may take as long as writing it, for it may be that.
	remote bool

	mu           sync.Mutex
	cond         *sync.Cond
	ready        []*preparedFile // ascending sequences, all above those in use
	old          []*walFile      // released, to be recycled; oldest first
	nextSeq      uint64
	nextSize     int64 // size of the next file that is created
	waiting      bool  // the writer has no file
	stalled      bool  // no file could be prepared; wait for retry
	prepareErr   error // why that was so, until one could be
	noWait       bool  // the writer does not wait for room
	waitLogged   bool  // that it does
	writeBlocked bool  // a write of the writer's had no room
	checks       int   // at the disk, see retry
	nearlyFull   bool  // the disk is nearly full: keep no more than SpareFiles
	burst        burst
	disk         diskSpeed
	running      bool // the goroutine
	closed       bool
	done         chan struct{}

	timer *time.Timer  // the goroutine's own
	step  atomic.Int64 // number of the disk operation under way; 0: none
	steps int64        // the goroutine's own
}

// msgWaits is logged when the reserve of prepared files does not help any more.
const msgWaits = "disk is full; write-ahead log writes are blocked until space is freed"

// spaceRecovered ends what awaitSpace began.
func (p *spares) spaceRecovered() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.writeBlocked = false
	p.opts.Logger.Info().Msg("write-ahead log has disk space again")
	p.changed()
}

// burst tells if the log is written fast, by how long its files last.
type burst struct {
	on  bool      // the last file was full before it was due
	due time.Time // when the file in use would be, at the least rate of a rush
}

// begin notes that a file of size bytes is in use from now on; rate is the least
// one of a rush, in bytes per second.
func (r *burst) begin(size, rate int64) {
	now := time.Now()
	r.on = now.Before(r.due)
	r.due = now.Add(time.Duration(float64(size) / float64(rate) * float64(time.Second)))
}

// left returns how long the rush lasts unless another file is taken.
func (r *burst) left() time.Duration {
	if !r.on {
		return 0
	}
	return time.Until(r.due)
}

// diskSpeed is how fast zeros become durable while others use the disk, too, in
// bytes per second; 0: not known.
type diskSpeed float64

// note takes a measurement. The mean with those before it forgets them soon.
func (s *diskSpeed) note(bytes int64, took time.Duration) {
	now := float64(bytes) / max(took, time.Microsecond).Seconds()
	if *s > 0 {
		now = (now + float64(*s)) / 2
	}
	*s = diskSpeed(now)
}

// pace is how many zeros may be written in a second: half of what the disk can do.
func (s diskSpeed) pace(least int64) float64 { return max(float64(least), float64(s)/2) }

func newSpares(opts *Options, storeID, nextSeq uint64, fail *failure) *spares {
	p := &spares{
		opts: opts, storeID: storeID, fail: fail, changed: func() {},
		nextSeq: nextSeq, nextSize: opts.FirstFileBytes, done: make(chan struct{}),
		noWait: true, // until Open is through: nobody looks at the disk yet
	}
	p.cond = sync.NewCond(&p.mu)
	return p
}

// take returns the next prepared file; it waits for one, also for room on the disk: what
// is under way is neither lost nor acknowledged meanwhile. nil means that the store has
// failed or is closed.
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

// stopWaiting makes a lack of room the end of the log.
func (p *spares) stopWaiting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noWait, p.stalled = true, false
	p.cond.Broadcast()
}

// recycle takes files that nobody needs any more.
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

// awaitSpace waits for the next look at the disk after it had no room for a write. It returns
// false if the log ends, or is not to wait.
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

// hasSpace tells if the disk had room for the last file that was to be prepared. Free bytes
// do not tell that: the disk may have no place for a name, or a quota be used up.
func (p *spares) hasSpace() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.writeBlocked && !vfs.IsFull(p.prepareErr)
}

// blocking returns the number of the disk operation for which somebody waits, or 0.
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

// setNearlyFull tells if the disk is nearly full. Released files are then removed.
func (p *spares) setNearlyFull(lean bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nearlyFull = lean
	p.cond.Broadcast()
}

// wake makes waiters look at the failure again.
func (p *spares) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cond.Broadcast()
}

// close ends the goroutine and closes the handles of prepared files, unless the disk
// hangs.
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

// note takes note of what came of an attempt to prepare a file. It returns false if the log
// cannot go on: two in a row have failed for another reason than room, and the writer waits.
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

// next waits until there is work: a released file to recycle or to remove (then
// seq 0), or a file to create. Released files wait for their next use: they
// spare the disk the zeros of a new file. Those of another size go once there are
// enough others, for the disk may have no room for them.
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

// newSize returns the size of the next file that is created. For a writer that waits for
// room a small one does: then it can release others. The lock is held.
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

// newSeq returns a sequence that no file has had. The lock is held.
func (p *spares) newSeq() uint64 {
	p.nextSeq++
	return p.nextSeq - 1
}

// keep is how many released files wait for their next use: as many as the log
// may take, so that the next burst finds them.
func (p *spares) keep() int {
	if p.nearlyFull {
		return p.opts.SpareFiles
	}
	return max(p.opts.SpareFiles, int(p.opts.PressureBytes/p.opts.FileBytes))
}

// prepare makes a file ready, a released one if it is given.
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

// remove removes a file that the log does not need. What the disk does not let go only takes
// space, until the next Open tries again.
func (p *spares) remove(path string) {
	defer p.step.Store(0)
	if err := p.onDisk().Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.opts.Logger.Warn().Err(err).Msg("cannot remove a released write-ahead log file; it uses disk space until the next start")
	}
}

// begin notes that the next disk operation begins.
func (p *spares) begin() {
	p.steps++
	p.step.Store(p.steps)
}

// onDisk returns the file system for one operation, which begins now.
func (p *spares) onDisk() vfs.FS {
	p.begin()
	return p.opts.FS
}

// reuse turns a released file into a prepared one. Its old records stay, but
// their checksums do not fit the new sequence. A file that was kept is errKept, and only
// loses its name here, as it does after any other error.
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

// rename gives a released file its new name, durably, and opens it.
func (p *spares) rename(oldPath, path string) (vfs.File, error) {
	if err := p.onDisk().Rename(oldPath, path); err != nil {
		return nil, err
	}
	if err := p.onDisk().SyncDir(p.opts.Dir); err != nil {
		return nil, err
	}
	// Under its old name nobody can keep the file any more.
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

// create makes a new file: space is reserved first, so that a full disk shows
// before anything is written. After an error the file is gone, or Open removes it.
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

// fill reserves the file's space and writes zeros into it, so that fsync need not
// convert extents. That costs a commit of the file system's journal, which is most
// of a short write and little of a long one: so zeros wait while the log is in a rush,
// and a file that the writer needs goes without them.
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

// mayFill waits while the log is in a rush and there is a spare. It returns false if
// the file is needed as it is.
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

// pause waits as long as n bytes may take, or until the writer waits. Without a
// spare in reserve the bytes come four times as fast: the writer had better not
// wait. Open, which creates its first file before the goroutine runs, does not
// pause.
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

// sleep waits for d or a change. The lock is held; the goroutine's own.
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
