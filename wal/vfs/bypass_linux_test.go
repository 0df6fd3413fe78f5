package vfs

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"chronik/internal/tier"
)

// A file that bypasses the cache holds the same bytes and has the same length
// as one that does not, whatever is written, in whatever order; both ways of
// reading agree.
func TestBypassWritesTheSame(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		plain, err := OS().Create(filepath.Join(dir, "plain"))
		require.NoError(t, err)
		defer plain.Close()
		direct, err := OS().Create(filepath.Join(dir, "direct"))
		require.NoError(t, err)
		defer direct.Close()
		BypassCache(direct)
		if rapid.Bool().Draw(t, "preallocate") {
			require.NoError(t, plain.Preallocate(1<<20))
			require.NoError(t, direct.Preallocate(1<<20))
		}
		end := int64(0)
		for step := range rapid.IntRange(1, 6).Draw(t, "steps") {
			off := end // mostly appended, as logs are
			if rapid.IntRange(0, 3).Draw(t, "elsewhere") == 0 {
				off = rapid.Int64Range(0, 700_000).Draw(t, "off")
			}
			var bufs [][]byte
			total := 0
			for range rapid.IntRange(1, 4).Draw(t, "bufs") {
				b := bytes.Repeat([]byte{byte(step + 1)}, rapid.IntRange(0, 1_300_000).Draw(t, "len"))
				for i := range b {
					b[i] += byte(i)
				}
				bufs = append(bufs, b)
				total += len(b)
			}
			n, err := plain.WritevAt(bufs, off)
			require.NoError(t, err)
			require.Equal(t, total, n)
			if rapid.Bool().Draw(t, "together") {
				require.NoError(t, WriteSynced(direct, bufs, off))
			} else {
				n, err := direct.WritevAt(bufs, off)
				require.NoError(t, err)
				require.Equal(t, total, n)
			}
			WriteBehind(direct, off, int64(total))
			if rapid.Bool().Draw(t, "sync") {
				require.NoError(t, direct.Sync())
			}
			end = max(end, off+int64(total))
			compareFiles(t, plain, direct)
		}
	})
}

func compareFiles(t require.TestingT, plain, direct File) {
	size, err := plain.Size()
	require.NoError(t, err)
	got, err := direct.Size()
	require.NoError(t, err)
	require.Equal(t, size, got)
	want, have := make([]byte, size), make([]byte, size)
	_, err = plain.ReadAt(want, 0)
	require.NoError(t, err)
	_, err = direct.ReadAt(have, 0)
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, have))
	compareDirectRead(t, direct.Name(), want)
}

// compareDirectRead reads a file past the cache, from some block on, with room for
// whole blocks and without.
func compareDirectRead(t require.TestingT, name string, want []byte) {
	f, err := OS().Open(name)
	require.NoError(t, err)
	defer f.Close()
	BypassCache(f)
	for _, off := range []int{0, 3 * bypassAlign, 3*bypassAlign + 1} {
		n := max(len(want)-off, 0)
		for _, room := range []int{0, bypassAlign} {
			have := make([]byte, n, n+room)
			got, err := f.ReadAt(have, int64(off))
			require.NoError(t, err)
			require.Equal(t, n, got)
			require.True(t, bytes.Equal(want[min(off, len(want)):], have))
		}
	}
}

// The hint survives a new name, and a file that was closed refuses writes.
func TestBypassAfterRenameAndClose(t *testing.T) {
	dir := t.TempDir()
	f, err := OS().Create(filepath.Join(dir, "a"))
	require.NoError(t, err)
	BypassCache(f)
	require.NoError(t, os.Rename(filepath.Join(dir, "a"), filepath.Join(dir, "b")))
	data := bytes.Repeat([]byte("x"), 300_001)
	_, err = f.WriteAt(data, 5)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
	read, err := os.ReadFile(filepath.Join(dir, "b"))
	require.NoError(t, err)
	require.Equal(t, append(make([]byte, 5), data...), read)
	_, err = f.WriteAt(data, 0)
	require.Error(t, err)
}

// A write that is longer than what one call takes is all there, also if it neither begins
// nor ends at a block.
func TestBypassInSeveralCalls(t *testing.T) {
	f, err := OS().Create(filepath.Join(t.TempDir(), "a"))
	require.NoError(t, err)
	defer f.Close()
	BypassCache(f)
	data := make([]byte, 2*stagesMax*stageBytes+4711)
	for i := range data {
		data[i] = byte(i ^ i>>8 ^ i>>16)
	}
	const off = 13
	n, err := f.WritevAt([][]byte{data[:1<<20+7], data[1<<20+7:]}, off)
	require.NoError(t, err)
	require.Equal(t, len(data), n)
	read, err := os.ReadFile(f.Name())
	require.NoError(t, err)
	require.True(t, bytes.Equal(data, read[off:]))
}

// One call writes whole blocks and makes them durable, but not while an earlier write waits
// for its Sync: the call would leave that out.
func TestWriteSyncedInOneCall(t *testing.T) {
	opened, err := OS().Create(filepath.Join(t.TempDir(), "a"))
	require.NoError(t, err)
	defer opened.Close()
	f := opened.(*osFile)
	BypassCache(f)
	block := newStage().buf[:bypassAlign]
	copy(block, "some bytes")
	possible := false // the file system may know no O_DIRECT
	if raw := f.openBypass(); raw != nil {
		require.NoError(t, raw.Control(func(fd uintptr) {
			n, err := unix.Pwritev2(int(fd), [][]byte{block}, 0, unix.RWF_DSYNC)
			possible = err == nil && n == len(block)
		}))
	}
	together := func(b []byte, off int64) bool {
		done, err := f.writeSynced([][]byte{b[:100], b[100:]}, off)
		require.NoError(t, err)
		return done
	}
	require.Equal(t, possible, together(block, bypassAlign))
	require.False(t, together(block[1:], 2*bypassAlign), "a part of a block")
	_, err = f.WriteAt(block[:10], 5*bypassAlign)
	require.NoError(t, err)
	require.False(t, together(block, 2*bypassAlign), "an earlier write is not durable")
	require.NoError(t, WriteSynced(f, [][]byte{block}, 2*bypassAlign))
	require.Equal(t, possible, together(block, 3*bypassAlign), "all is durable again")
	read, err := os.ReadFile(f.Name())
	require.NoError(t, err)
	for i := 1; i < 4; i++ {
		require.Equal(t, block, read[i*bypassAlign:][:len(block)])
	}
}
