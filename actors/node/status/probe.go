package status

import (
	"path/filepath"
	"sync/atomic"
	"time"

	"chronik/actors/node/datadir"
	"chronik/wal/vfs"
)

const (
	// probeEvery is the number of checks without an fsync after which a probe runs. After a slow
	// fsync, every idle check runs one.
	probeEvery = 5
	probeFile  = "probe" // in the directory of the write-ahead log, which ignores it
)

// probe measures the fsync time of an idle disk, so that a slow disk is found before a client waits
// for it.
type probe struct {
	idle  int // checks without an fsync
	began atomic.Pointer[time.Time]
	took  atomic.Int64 // duration of the last completed probe, until it is read
}

// look returns how long the probe in flight has run, and the duration of a probe completed since
// the last call. Each is 0 if there is none.
func (p *probe) look(now time.Time) (lasts, took time.Duration) {
	if began := p.began.Load(); began != nil {
		lasts = max(now.Sub(*began), 1)
	}
	return lasts, time.Duration(p.took.Swap(0))
}

// startProbe runs an fsync in the background. It ignores errors: they say nothing about speed, and
// the write-ahead log detects disk failures.
func (x *Monitor) startProbe(now time.Time) {
	p := &x.probe
	p.began.Store(&now)
	x.Go("probe", func() {
		defer p.began.Store(nil)
		begin := x.Work.Now()
		if syncOnce(x.Dir.FS, filepath.Join(x.Dir.Path, datadir.LogDir, probeFile)) == nil {
			p.took.Store(int64(max(x.Since(begin), 1)))
		}
	})
}

func syncOnce(fsys vfs.FS, path string) error {
	f, err := fsys.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{1}, 0); err != nil {
		return err
	}
	return f.Sync()
}
