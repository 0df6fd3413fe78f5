package engine

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// scriptedLog is a partition that returns one batch for each fetch.
type scriptedLog struct {
	t          *testing.T
	store      *archive.Archive
	backups    int
	batches    []batch.Batch
	start, end int64
	before     map[int64]func() // runs once, before the fetch of an offset
}

func newScriptedLog(t *testing.T, values ...string) *scriptedLog {
	t.Helper()
	store, err := archive.OpenToWrite(vfs.NewMem(1), "/backup")
	require.NoError(t, err)
	l := &scriptedLog{t: t, store: store, before: make(map[int64]func())}
	for _, v := range values {
		l.produce(v, batch.Options{})
	}
	return l
}

func (l *scriptedLog) add(b batch.Batch) {
	b.SetBaseOffset(l.end)
	l.batches, l.end = append(l.batches, b), l.end+1
}

func (l *scriptedLog) produce(value string, opts batch.Options) {
	b := batch.NewBuilder(opts)
	require.NoError(l.t, b.Append(1, nil, []byte(value)))
	built, err := b.Build()
	require.NoError(l.t, err)
	l.add(built)
}

func (l *scriptedLog) produceIn(producer int64, value string) {
	l.produce(value, batch.Options{Transactional: true, Producer: &batch.Producer{ID: producer}})
}

func (l *scriptedLog) mark(producer int64, commit bool) {
	l.add(batch.AppendMarker(nil, batch.Marker{ProducerID: producer, Commit: commit}))
}

func (l *scriptedLog) compact(offsets ...int64) {
	l.batches = slices.DeleteFunc(l.batches, func(b batch.Batch) bool { return slices.Contains(offsets, b.BaseOffset()) })
}

func (l *scriptedLog) fetch(_ context.Context, offset int64, _ int32, _ int8) (kmsg.FetchResponseTopicPartition, error) {
	if do := l.before[offset]; do != nil {
		delete(l.before, offset)
		do()
	}
	got := kmsg.FetchResponseTopicPartition{LogStartOffset: l.start, HighWatermark: l.end, LastStableOffset: l.end}
	if i := slices.IndexFunc(l.batches, func(b batch.Batch) bool { return b.NextOffset() > offset }); i >= 0 && offset >= l.start {
		got.RecordBatches = l.batches[i]
	}
	return got, nil
}

// job returns the job of a new backup that follows one with some files.
func (l *scriptedLog) job(previous []archive.File) *job {
	l.backups++
	j := &job{
		key: cli.PartitionKey{Topic: "t", Partition: 0}, fetch: l.fetch, store: l.store, backup: fmt.Sprint(l.backups),
		progress: new(progress), out: io.Discard, publish: func() {},
	}
	j.inherit(previous)
	return j
}

// cutAt returns a cut at the log's end that includes the transactions with markers below an offset.
func (l *scriptedLog) cutAt(markers int64) *cut {
	return &cut{ends: offsetMap{{Topic: "t", Partition: 0}: l.end}, unlisted: offsetMap{{Topic: "t", Partition: 0}: markers}}
}

func (l *scriptedLog) values(j *job) (values []string) {
	for _, file := range j.files {
		require.NoError(l.t, l.store.Read(file, func(b batch.Batch) error {
			for r, err := range batch.Records(b) {
				if err != nil {
					return err
				}
				values = append(values, string(r.Value))
			}
			return nil
		}))
	}
	return values
}

// The front of a partition is read before compaction, or from a replica that has not compacted, and
// the rest after the tombstone is gone.
func TestBackupDoesNotMissATombstone(t *testing.T) {
	t.Parallel()
	l := newScriptedLog(t, "k=1", "a", "delete k", "b")
	l.before[2] = func() { l.compact(0, 2) }
	j := l.job(nil)
	require.NoError(t, j.copyStable(t.Context(), l.end))
	require.Equal(t, []string{"a", "b"}, l.values(j))
}

func TestIncrementalBackupDoesNotMissATombstone(t *testing.T) {
	t.Parallel()
	l := newScriptedLog(t, "k=1", "a")
	first := l.job(nil)
	require.NoError(t, first.copyStable(t.Context(), l.end))
	l.produce("delete k", batch.Options{})
	l.produce("b", batch.Options{})
	l.compact(0, 2)
	second := l.job(first.files)
	require.NoError(t, second.copyStable(t.Context(), l.end))
	require.Equal(t, []string{"a", "b"}, l.values(second))
	require.Equal(t, []string{"k=1", "a"}, l.values(first))
}

// Compaction removes the only value of a key below the cut in favour of one above it.
func TestBackupStartsOverWhenCompactionPassesTheCut(t *testing.T) {
	t.Parallel()
	l := newScriptedLog(t, "a", "k=1", "b")
	j := l.job(nil)
	require.NoError(t, j.copyStable(t.Context(), 1))
	overtaken := l.cutAt(l.end)
	l.produce("k=2", batch.Options{})
	l.compact(1)
	require.ErrorAs(t, j.copyRest(t.Context(), overtaken), new(*restartError))
	require.NoError(t, j.copyStable(t.Context(), l.end))
	require.NoError(t, j.copyRest(t.Context(), l.cutAt(l.end)))
	require.Equal(t, []string{"a", "b", "k=2"}, l.values(j))
}

func TestBackupFollowsTheLogStart(t *testing.T) {
	t.Parallel()
	l := newScriptedLog(t, "a", "b", "c", "d")
	l.before[1] = func() { l.start = 2 }
	j := l.job(nil)
	require.NoError(t, j.copyStable(t.Context(), l.end))
	require.Equal(t, []string{"c", "d"}, l.values(j))
	require.EqualValues(t, 2, j.manifest().Start)
}

// Transactions that one backup leaves out, because they are open or beyond its cut, are in the next.
func TestBackupCopiesDeferredTransactionsLater(t *testing.T) {
	t.Parallel()
	l := newScriptedLog(t, "first")
	l.produceIn(1, "aborted")
	l.produceIn(2, "open")
	l.mark(1, false)
	l.produceIn(1, "committed")
	l.mark(1, true)
	l.produceIn(1, "late")
	l.produce("plain", batch.Options{})
	l.mark(1, true)
	first := l.job(nil)
	require.NoError(t, first.copyRest(t.Context(), l.cutAt(l.end-1)))
	require.Equal(t, []string{"first", "committed", "plain"}, l.values(first))

	l.mark(2, true)
	second := l.job(first.files)
	require.NoError(t, second.copyStable(t.Context(), 1))
	require.NoError(t, second.copyRest(t.Context(), l.cutAt(l.end)))
	require.Equal(t, []string{"first", "open", "committed", "late", "plain"}, l.values(second))
	require.Equal(t, first.files[0], second.files[0], "the file before the open transaction is reused")
}
