package wal

import (
	"sync"
	"sync/atomic"
	"time"
)

// DiskState indicates whether the disk has space for more records.
type DiskState int32

// Disk states. Callers should reject proposals while the disk is nearly full: writes then consume
// the prepared files, and once those are used up every call blocks until space is freed.
const (
	DiskOK DiskState = iota
	DiskNearlyFull
)

// String implements fmt.Stringer.
func (d DiskState) String() string {
	if d == DiskNearlyFull {
		return "nearly full"
	}
	return "ok"
}

// monitor watches the disk's free space and responsiveness. Each check has its own goroutine,
// because querying a hung disk may hang.
type monitor struct {
	s       *LogStore
	state   atomic.Int32 // DiskState
	unknown atomic.Bool  // the last query of free space failed
	kick    chan struct{}
	stop    chan struct{}
	once    sync.Once
	wg      sync.WaitGroup
}

func newMonitor(s *LogStore) *monitor {
	return &monitor{s: s, kick: make(chan struct{}, 1), stop: make(chan struct{})}
}

func (m *monitor) start() {
	m.wg.Add(1)
	go m.watchdog()
	go m.watchSpace() // not waited for: DiskUsage may hang
}

func (m *monitor) close() {
	m.once.Do(func() { close(m.stop) })
	m.wg.Wait()
}

// watchdog fails the store when a write, an fsync or another disk operation that the writer waits
// for takes longer than FsyncLimit.
func (m *monitor) watchdog() {
	defer m.wg.Done()
	limit := m.s.opts.FsyncLimit
	interval := max(limit/8, time.Millisecond)
	groups := m.s.writer.groups[:]
	patience := [len(m.s.writer.groups) + 1]ioTimer{} // the last one times file preparation
	for i := range patience {
		patience[i].limit, patience[i].most = limit, 2*interval
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-m.stop:
			return
		case <-ticker.C:
		}
		now := time.Since(m.s.began)
		hung := patience[len(groups)].over(now, m.s.spares.blocking())
		for i := range groups {
			hung = patience[i].over(now, groups[i].ioStart.Load()) || hung
		}
		if hung {
			m.s.fail.fail(ErrDiskHung)
			return
		}
	}
}

// ioTimer measures the duration of one disk operation, counting only time that the watchdog
// observed. Time during which the process was stopped or the machine was suspended is not blamed on
// the disk.
type ioTimer struct {
	limit, most time.Duration // most caps the time counted between two checks
	last        time.Duration // time of the last check
	began       int64         // the operation seen at that check; 0 for none
	waited      time.Duration
}

// over reports whether the operation identified by began has exceeded the limit. 0 means that no
// operation is in progress.
func (p *ioTimer) over(now time.Duration, began int64) bool {
	passed := min(now-p.last, p.most)
	p.last = now
	if began != p.began {
		p.began, p.waited = began, 0
		return false
	}
	p.waited += passed
	return began != 0 && p.waited > p.limit
}

func (m *monitor) watchSpace() {
	ticker := time.NewTicker(m.s.opts.DiskCheckInterval)
	defer ticker.Stop()
	for {
		m.checkSpace()
		select {
		case <-m.stop:
			return
		case <-ticker.C:
			m.s.spares.retry()
		case <-m.kick:
		}
	}
}

// checkSoon requests a check of the free space before the next tick.
func (m *monitor) checkSoon() {
	select {
	case m.kick <- struct{}{}:
	default:
	}
}

// adaptToFileSystem adjusts the store to copy-on-write and remote file systems, which give weaker
// guarantees.
func (s *LogStore) adaptToFileSystem() {
	usage, err := s.opts.FS.DiskUsage(s.opts.Dir)
	if err != nil {
		return // checkSpace logs it
	}
	if usage.CopyOnWrite {
		// Prepared files reserve no space on this file system, so that much more must be free.
		s.opts.ReserveBytes += uint64(s.opts.SpareFiles) * uint64(s.opts.FileBytes)
		s.spares.copyOnWrite = true
	}
	if usage.Remote {
		s.spares.remote = true
		s.opts.Logger.Warn().Str("file_system", usage.FileSystem).
			Msg("write-ahead log is not on a local disk; durability depends on that file system's fsync")
	}
}

// checkSpace compares the free space with the reserve. Returning to DiskOK requires 5/4 of the
// reserve. Regardless of the free space, the disk counts as nearly full if the next file could not
// be prepared for lack of space; on a file system that does not report its size, that is the only
// signal.
func (m *monitor) checkSpace() {
	s := m.s
	usage, err := s.opts.FS.DiskUsage(s.opts.Dir)
	if !m.unknown.Swap(err != nil) && err != nil {
		s.opts.Logger.Warn().Err(err).Msg("cannot determine free disk space")
	}
	s.metrics.diskFree.Set(float64(usage.AvailBytes))
	was := DiskState(m.state.Load())
	now := was
	reserve := s.opts.ReserveBytes
	sized := err == nil && usage.TotalBytes > 0
	switch {
	case !s.spares.hasSpace() || sized && usage.AvailBytes < reserve:
		now = DiskNearlyFull
	case !sized || usage.AvailBytes >= reserve+reserve/4:
		now = DiskOK
	}
	if now == was {
		return
	}
	m.state.Store(int32(now))
	s.spares.setNearlyFull(now == DiskNearlyFull)
	s.metrics.diskState.Set(float64(now))
	s.opts.Logger.Warn().Stringer("state", now).Uint64("free_bytes", usage.AvailBytes).Msg("disk state changed")
	if s.opts.OnDiskState != nil {
		s.opts.OnDiskState(now)
	}
}

// DiskState returns the result of the last check, which runs every DiskCheckInterval. It does not
// touch the disk.
func (s *LogStore) DiskState() DiskState { return DiskState(s.monitor.state.Load()) }
