package wal

import (
	"sync"
	"sync/atomic"
	"time"
)

// DiskState tells if there is room for more records.
type DiskState int32

// The states of the disk. Proposals should be refused while it is nearly full: what the
// log takes then comes out of the files that it has prepared, and once they are used up
// every call waits for room.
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

// monitor watches the disk: how full it is, and whether it answers. The two
// have goroutines of their own, since looking at a hung disk may hang.
type monitor struct {
	s       *LogStore
	state   atomic.Int32 // DiskState
	unknown atomic.Bool  // the disk did not tell its free space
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

// watchdog fails the store when a write or an fsync takes longer than FsyncLimit, or
// anything else on the disk for which the writer waits.
func (m *monitor) watchdog() {
	defer m.wg.Done()
	limit := m.s.opts.FsyncLimit
	interval := max(limit/8, time.Millisecond)
	groups := m.s.writer.groups[:]
	patience := [len(m.s.writer.groups) + 1]ioTimer{} // the last one is for the next file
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

// ioTimer measures how long one write lasts, in time that the watchdog saw
// pass: a process that was stopped, or a machine that slept, did not wait for
// its disk.
type ioTimer struct {
	limit, most time.Duration // most is what counts between two looks
	last        time.Duration // of the last look
	began       int64         // the write seen then, 0 for none
	waited      time.Duration
}

// over tells if the write that began then has lasted too long; 0 stands for no
// write.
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

// checkSoon does not wait for the next look.
func (m *monitor) checkSoon() {
	select {
	case m.kick <- struct{}{}:
	default:
	}
}

// adaptToFileSystem takes into account what the file system promises less than others do.
func (s *LogStore) adaptToFileSystem() {
	usage, err := s.opts.FS.DiskUsage(s.opts.Dir)
	if err != nil {
		return // look says so
	}
	if usage.CopyOnWrite {
		// The room that prepared files hold elsewhere has to be free here.
		s.opts.ReserveBytes += uint64(s.opts.SpareFiles) * uint64(s.opts.FileBytes)
		s.spares.copyOnWrite = true
	}
	if usage.Remote {
		s.spares.remote = true
		s.opts.Logger.Warn().Str("file_system", usage.FileSystem).
			Msg("write-ahead log is not on a local disk; durability depends on that file system's fsync")
	}
}

// checkSpace compares the free space with the reserve. The way back to OK needs a quarter more
// than the way to nearly full. Whatever the free space, a disk that has no room for the
// next file is full; and only that tells it if the file system does not know its size.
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

// DiskState tells if the disk is nearly full. It is checked every
// DiskCheckInterval; it does not touch the disk.
func (s *LogStore) DiskState() DiskState { return DiskState(s.monitor.state.Load()) }
