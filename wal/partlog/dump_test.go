package partlog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Goal: DumpSegment accepts the gaps that compaction leaves, also in a renamed file, and still
// reports a gap in an uncompacted segment, offsets out of order and a truncated file.
func TestDumpSegmentAcceptsCompactionGaps(t *testing.T) {
	t.Parallel()
	m := &modelLog{}
	for range 3 {
		m.append(testBatch(t, 1, 10, 1000, 'x'), 0)
	}
	compactedName := segmentStem(0, compacted{generation: 1, end: 3, clean: 3, size: int64(2 * len(m.batches[0]))}) + logSuffix
	for _, c := range []struct {
		name          string
		written, read []int64
		err           error
	}{
		{compactedName, []int64{0, 2}, []int64{0, 2}, nil},
		{"copy.log", []int64{0, 2}, []int64{0, 2}, nil},
		{segmentStem(0, compacted{}) + logSuffix, []int64{0, 2}, []int64{0}, errBadHeader},
		{compactedName, []int64{2, 0}, []int64{2}, errBadHeader},
		{compactedName, []int64{0}, []int64{0}, errMissing},
	} {
		mem := vfs.NewMem(1)
		var content []byte
		for _, offset := range c.written {
			content = append(content, m.batches[offset]...)
		}
		f, err := mem.Create("/" + c.name)
		require.NoError(t, err)
		_, err = f.WriteAt(content, 0)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		var read []int64
		err = DumpSegment(mem, "/"+c.name, func(_ int64, b batch.Batch) error {
			read = append(read, b.BaseOffset())
			return nil
		})
		require.ErrorIs(t, err, c.err, "%s %v", c.name, c.written)
		require.Equal(t, c.read, read, c.name)
	}
}
