package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/dump"
	"chronik/protocol/batch"
)

// writeSegment writes a segment of two batches, the second compressed, and
// returns its path and where the second begins.
func writeSegment(t *testing.T) (path string, second int) {
	t.Helper()
	first := batch.NewBuilder(batch.Options{BaseOffset: 40, LeaderEpoch: 3})
	require.NoError(t, first.Append(1500, []byte("k"), []byte("v\n")))
	require.NoError(t, first.Append(1600, nil, nil))
	a, err := first.Build()
	require.NoError(t, err)
	zipped := batch.NewBuilder(batch.Options{BaseOffset: 42, LeaderEpoch: 4, Codec: batch.Zstd, Producer: &batch.Producer{ID: 7, Epoch: 1, BaseSequence: 9}})
	require.NoError(t, zipped.Append(1700, nil, []byte("zipped")))
	b, err := zipped.Build()
	require.NoError(t, err)
	path = filepath.Join(t.TempDir(), "00000000000000000040.log")
	require.NoError(t, os.WriteFile(path, append(append([]byte{}, a...), b...), 0o600))
	return path, len(a)
}

func TestDumpSegment(t *testing.T) {
	path, second := writeSegment(t)
	batches := jsonLines[dump.BatchInfo](t, chronik(t, "", "dump", "segment", path, "--json").ok(t).out)
	require.Len(t, batches, 2)
	b := batches[1]
	require.Equal(t, int64(second), b.Position)
	require.Equal(t, int64(42), b.BaseOffset)
	require.Equal(t, "zstd", b.Codec)
	require.Equal(t, int64(7), b.ProducerID)
	require.Equal(t, "1970-01-01T00:00:01.700Z", *b.MaxTimestamp)
	require.Equal(t, "create_time", b.TimestampType)
	require.True(t, b.Intact)
	text := chronik(t, "", "dump", "segment", path, "--records").ok(t).out
	require.Contains(t, text, "offsets=40-41 records=2 epoch=3 codec=none max_timestamp=1970-01-01T00:00:01.600Z\n  offset=40 key=\"k\" value=\"v\\n\"\n  offset=41 key=null value=null\n")
	require.Contains(t, text, " producer=7 producer_epoch=1 sequence=9\n  offset=42 key=null value=\"zipped\"\n")
}

// Goal: damage is shown and is a failure. Method: flip a byte of a record, and
// cut the file.
func TestDumpSegmentShowsDamage(t *testing.T) {
	path, second := writeSegment(t)
	flipBit(t, path, second-1)
	r := chronik(t, "", "dump", "segment", path, "--records")
	r.fails(t, cli.ExitFailure, "1 record batch with a wrong checksum")
	require.Contains(t, r.out, "NOT INTACT\nposition=")
	require.NoError(t, os.Truncate(path, int64(len(readFile(t, path))-1)))
	r = chronik(t, "", "dump", "segment", path, "--json")
	r.fails(t, cli.ExitFailure, fmt.Sprint(second))
	require.Len(t, jsonLines[dump.BatchInfo](t, r.out), 1)
	chronik(t, "", "dump", "segment", filepath.Join(t.TempDir(), "none")).fails(t, cli.ExitFailure, "no such file")
}

func TestDumpWALOfNothing(t *testing.T) {
	dir := t.TempDir()
	chronik(t, "", "dump", "wal", dir).fails(t, cli.ExitFailure, dir+" contains no write-ahead log")
	chronik(t, "", "dump", "wal", "--data-dir", dir).fails(t, cli.ExitFailure, "no such file")
}
