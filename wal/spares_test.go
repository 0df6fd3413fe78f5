package wal

import (
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// While records come in fast the disk belongs to them: a file is handed over without
// zeros if it is needed, and waits half done as long as there is another one.
func TestZerosWaitForARush(t *testing.T) {
	const size = 16 * prewriteChunkBytes
	for name, c := range map[string]struct {
		rush  bool
		spare bool
		most  int // writes, with that of the header
		least int
	}{
		"a quiet log":          {least: 17, most: 17},
		"no spare left":        {rush: true, least: 1, most: 1},
		"a spare left to take": {rush: true, spare: true, least: 1, most: 1},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewFault(vfs.NewMem(1))
			opts := &Options{FS: fs, Dir: ".", FileBytes: size, FirstFileBytes: size, PrewriteBytesPerSecond: 1 << 40}
			opts.EnsureDefaults()
			p := newSpares(opts, 1, 1, newFailure(zerolog.Nop(), nil))
			if c.rush {
				p.burst = burst{on: true, due: time.Now().Add(time.Hour)}
			}
			if c.spare {
				p.ready = []*preparedFile{{seq: 7, capacity: 1 << 60}}
			}
			done := make(chan error)
			go func() { done <- p.prepare(nil, 8, size) }()
			if c.spare {
				require.EqualValues(t, 7, p.take().seq)
			}
			require.NoError(t, <-done)
			require.EqualValues(t, 8, p.take().seq)
			require.GreaterOrEqual(t, fs.Count(vfs.OpWrite), c.least)
			require.LessOrEqual(t, fs.Count(vfs.OpWrite), c.most)
		})
	}
}

// A log is in a rush from the second file on that was full early, until one is not.
func TestRush(t *testing.T) {
	var r burst
	r.begin(100, 1)
	require.Zero(t, r.left(), "the first file tells nothing")
	r.begin(100, 1)
	require.Positive(t, r.left())
	r.due = time.Now().Add(-time.Second)
	require.LessOrEqual(t, r.left(), time.Duration(0), "the file in use lasts")
	r.begin(100, 1)
	require.Zero(t, r.left())
}

// The faster the disk, the more zeros it gets, and never fewer than it is asked for.
func TestPaceOfZeros(t *testing.T) {
	var s diskSpeed
	require.EqualValues(t, 64, s.pace(64), "nothing is known")
	s.note(1000, time.Second)
	require.EqualValues(t, 500, s.pace(64))
	for range 20 {
		s.note(100, time.Second)
	}
	require.EqualValues(t, 64, s.pace(64), "others need the disk now")
	s.note(1, 0)
	require.Less(t, s.pace(64), 1e6)
}
