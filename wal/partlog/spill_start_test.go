package partlog

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: a lost spill file costs only its own records, also if the log start is inside a batch of an
// earlier spill file.
func TestLostSpillFileSparesBatchAtLogStart(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	s := mustOpen(t, testOptions(disk))
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	for range 2 {
		mustAppend(t, l, m, testBatch(t, 4, 10, 1000, 'x'), 0)
		mustFlush(t, s)
	}
	lost := s.path(s.spillKey(2))
	s.Close()
	require.NoError(t, disk.Remove(lost))
	d := m.durable(1)
	d.LogStart = 2
	v := mustOpen(t, testOptions(disk), d).Log(1).View()
	var r Read
	defer r.Release()
	if err := v.Read(&r, 2, 1, true, math.MaxInt64); err != nil || r.Next != 4 {
		t.Errorf("the read at the log start ends at %d, want 4: %v", r.Next, err)
	}
	if err := v.Read(&r, 4, 1, true, math.MaxInt64); isCorruption(err) == nil {
		t.Errorf("the read of the lost records returns %v, want a corruption error", err)
	}
}
