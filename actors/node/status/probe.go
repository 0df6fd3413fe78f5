package status

import (
	"path/filepath"
	"sync/atomic"
	"time"

	"chronik/actors/node/datadir"
	"chronik/wal/vfs"
)

const (
	// probeEvery is how many looks a disk may be without an fsync before one is made to
	// see how long it takes. If the last one was slow, one is made each time.
	probeEvery = 5
	probeFile  = "probe" // in the directory of the write-ahead log, which ignores it
)

// probe finds out how fast a disk is that nobody writes to: whom it would keep waiting
// should not be the first to notice.
type probe struct {
	idle  int // looks without an fsync
	began atomic.Pointer[time.Time]
	took  atomic.Int64 // of the last one that has ended, until it was taken notice of
}

// look returns how long the probe under way has lasted, 0 for none, and how long one took
// that has ended since the last look, 0 for none.
func (p *probe) look(now time.Time) (lasts, took time.Duration) {
	if began := p.began.Load(); began != nil {
		lasts = max(now.Sub(*began), 1)
	}
	return lasts, time.Duration(p.took.Swap(0))
}

// startProbe makes an fsync beside the caller. An error says nothing about the disk's speed;
// the log finds out what is wrong.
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
