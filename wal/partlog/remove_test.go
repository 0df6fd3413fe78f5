package partlog

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// Goal: removing a kept segment, which has a name for each of its many files of the write-ahead
// log, waits for readers once, not once for each name. Method: from the first of those removals
// on, a reader of other records hangs in the disk.
func TestRemovalWaitsForReadersOnce(t *testing.T) {
	mem := vfs.NewMem(1)
	disk := vfs.NewFault(mem)
	opts, log := keepOptions(t, mem)
	opts.FS = disk
	s := mustOpen(t, opts)
	l := mustCreate(t, s, 1, 0)
	models := map[*Log]*modelLog{l: {}}
	for range 2 {
		lendAll(t, s, log, 100, models, l)
		mustFlush(t, s)
	}
	segs := l.View().files.segs
	if len(segs) != 2 || segs[0].logs < 5 {
		t.Fatalf("%d segments, %d files", len(segs), segs[0].logs)
	}
	hung, stopped := make(chan struct{}), make(chan struct{})
	disk.Inject(vfs.Rule{Ops: vfs.OpRemove, Path: "*" + keptLogSuffix + "*", Times: 1, Sleep: func() {
		read := disk.Inject(vfs.Rule{Ops: vfs.OpRead, Path: "*" + keptLogSuffix, Hang: hung})
		go func() {
			defer close(stopped)
			var r Read
			defer r.Release()
			if err := l.View().Read(&r, segs[1].base, 1000, true, math.MaxInt64); err != nil {
				t.Error(err)
			}
		}()
		<-read.Reached()
	}})
	l.AdvanceStart(segs[0].end)
	f := s.BeginFlush()
	require.NoError(t, f.Run(t.Context()))
	removed := make(chan struct{})
	go func() {
		defer close(removed)
		f.Commit()
	}()
	select {
	case <-removed:
	case <-time.After(tier.Timeout):
		t.Error("the removal waits for a reader that came after it began")
	}
	close(hung)
	<-stopped
	<-removed
	for _, path := range listFiles(t, mem, s.partitionDir(1)) {
		if seg, ok := parseSegmentName(path[len(s.partitionDir(1))+1:]); ok && seg.base == segs[0].base {
			t.Errorf("%s is left", path)
		}
	}
}
