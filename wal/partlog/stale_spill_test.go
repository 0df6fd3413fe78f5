package partlog

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// TestCompactedSegmentMeetsOldExtents has a partition's spill chain move into segments
// while its spill files stay for the sake of others, and the first segment compacted. An
// open finds the extents again, and that some of them lie in the compacted segment.
func TestCompactedSegmentMeetsOldExtents(t *testing.T) {
	for name, c := range map[string]struct {
		batches, valueBytes int // of each flush
		segmentBytes        int64
	}{
		"whole extents":     {batches: 1, valueBytes: 250, segmentBytes: 800},
		"part of an extent": {batches: 2, valueBytes: 90, segmentBytes: 500},
	} {
		t.Run(name, func(t *testing.T) {
			opts := testOptions(vfs.NewMem(1))
			opts.Rolling = func(uint64) Rolling { return Rolling{Bytes: c.segmentBytes} }
			s := mustOpen(t, opts)
			models := map[uint64]*modelLog{1: {}, 2: {}, 3: {}, 4: {}}
			for id := range models {
				mustCreate(t, s, id, 0)
			}
			for round := range 3 {
				for range c.batches {
					mustAppend(t, s.Log(1), models[1], testBatch(t, 1, c.valueBytes, 1000, byte(models[1].end)), 0)
				}
				other := uint64(2 + round)
				mustAppend(t, s.Log(other), models[other], testBatch(t, 1, 300+100*round, 1000, 'x'), 0)
				mustFlush(t, s)
			}
			if files := s.Log(1).View().files; len(files.segs) != 2 || len(files.spill) > 0 {
				t.Fatalf("%d segments and %d extents, want two segments", len(files.segs), len(files.spill))
			}
			if done, err := s.Log(1).Clean(context.Background(), Cleaning{NowMs: 2000}); err != nil || done.Segments != 1 {
				t.Fatalf("cleaned %+v, %v", done, err)
			}
			for range 3 {
				s.Close()
				var durable []Durable
				for id, m := range models {
					durable = append(durable, m.durable(id))
				}
				s = mustOpen(t, opts, durable...)
				for id, m := range models {
					require.NoError(t, s.Log(id).Load())
					checkLog(t, s.Log(id), m, 4096)
				}
				checkLayouts(t, s)
				mustAppend(t, s.Log(1), models[1], testBatch(t, 1, 700, 1000, byte(models[1].end)), 0)
				mustFlush(t, s)
			}
		})
	}
}
