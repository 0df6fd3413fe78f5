package vfs

import "time"

// SetClock makes the file system record modification times by a clock. Without one it records none.
func (m *Mem) SetClock(now func() time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clock = now
}

// nowMs returns the time of the clock, or 0 without one. The caller holds mu.
func (m *Mem) nowMs() int64 {
	if m.clock == nil {
		return 0
	}
	return m.clock().UnixMilli()
}

func (f *memFile) modified() int64 {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.node.modified
}

func (f *memFile) now() int64 {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.fs.nowMs()
}
