package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	embedded "chronik"
	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/topic"
	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// ownNode returns clients for a node of the test's own, and what runs commands there.
func ownNode(t *testing.T) (*kgo.Client, *kadm.Client, func(args ...string) result) {
	t.Helper()
	addr := embedded.StartTest(t).Addr()
	c := newClient(t, addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return c, kadm.NewClient(c), func(args ...string) result {
		t.Helper()
		return chronik(t, "", append(args, "--bootstrap", addr)...)
	}
}

// recordsOf returns a topic's records as 'consume --json' prints them.
func recordsOf(t *testing.T, run func(args ...string) result, topic string) (records []consume.Record) {
	t.Helper()
	for _, r := range jsonLines[consume.Record](t, run("consume", topic, "--from-beginning", "--until-end", "--json").ok(t).out) {
		r.Topic = ""
		records = append(records, r)
	}
	return records
}

func offsetAt(topic string, partition int32, offset int64) kadm.Offsets {
	offsets := make(kadm.Offsets)
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: -1, Metadata: "note"})
	return offsets
}

// Goal: what a backup has copied comes back with all that belongs to it, and a group goes on at the
// record where it was, although the records before had been trimmed.
func TestRestoreBringsBackWhatBackupCopied(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, dir := t.Context(), filepath.Join(t.TempDir(), "b")
	c, a, run := ownNode(t)
	run("topic", "create", "orders", "--partitions", "2", "--config", "retention.ms=-1", "--config", "compression.type=zstd").ok(t)
	long := make([]byte, 800<<10)
	for i, r := range []*kgo.Record{
		{Value: []byte("trimmed")},
		{Value: []byte("trimmed too")},
		{Key: []byte("k"), Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}, {Key: "h"}}},
		{Key: []byte("k")},
		{Value: long},
		{Value: long},
		{Value: []byte{0xff, 0}},
	} {
		r.Topic, r.Partition, r.Timestamp = "orders", 1, time.UnixMilli(int64(i)*1e9)
		require.NoError(t, c.ProduceSync(ctx, r).FirstErr())
	}
	_, err := a.DeleteRecords(ctx, offsetAt("orders", 1, 2))
	require.NoError(t, err)
	require.NoError(t, a.CommitAllOffsets(ctx, "billing", offsetAt("orders", 1, 4)))

	copied := into[engine.Summary](t, run("backup", dir, "--json").ok(t))
	require.Equal(t, []int{1, 2, 1, 5}, []int{copied.Topics, copied.Partitions, copied.Groups, int(copied.Records)})
	run("restore", dir).fails(t, cli.ExitFailure, "topic already exists: orders")
	run("restore", dir, "--prefix", "dry-", "--dry-run").ok(t)
	require.Equal(t, engine.Restored{Name: copied.Name, Topics: 1, Partitions: 2, Groups: 1, Records: 5, Bytes: copied.Bytes, Renumbered: 1, Users: 0, ACLs: 0}, into[engine.Restored](t, run("restore", dir, "--prefix", "r-", "--json").ok(t)))

	want, got := recordsOf(t, run, "orders"), recordsOf(t, run, "r-orders")
	for i := range want {
		want[i].Offset -= 2
	}
	require.Len(t, want, 5)
	require.Equal(t, want, got)
	offsets, err := a.FetchOffsets(ctx, "r-billing")
	require.NoError(t, err)
	moved := offsets.Offsets()["r-orders"][1]
	require.Equal(t, []any{int64(2), "note"}, []any{moved.At, moved.Metadata})
	configs := func(name string) []topic.ConfigInfo {
		return into[topic.Description](t, run("topic", "describe", name, "--json").ok(t)).Configs
	}
	require.Equal(t, configs("orders"), configs("r-orders"))
	groups, err := a.ListGroups(ctx)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"billing", "r-billing"}, groups.Groups())
	topics, err := a.ListTopics(ctx)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"orders", "r-orders"}, topics.Names())
}

// Goal: a later backup takes only what is new, one that was broken off is gone on with, and a topic
// that was deleted and made again does not spoil the copies of the former one.
func TestBackupsFollowEachOther(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	c, _, run := ownNode(t)
	write := func(value string) {
		t.Helper()
		require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
	}
	run("topic", "create", "t").ok(t)
	write("one")
	first := into[engine.Summary](t, run("backup", dir, "--json").ok(t))
	require.Equal(t, first.Bytes, first.NewBytes)
	write("two")
	// What a run leaves that is killed at its end.
	second := into[engine.Summary](t, run("backup", dir, "--json").ok(t))
	require.Equal(t, second.Bytes, second.NewBytes+first.Bytes)
	require.NoError(t, os.Rename(filepath.Join(dir, second.Name, "copy.json"), filepath.Join(dir, second.Name, "unfinished.json")))
	third := into[engine.Summary](t, run("backup", dir, "--json").ok(t))
	require.Equal(t, []int64{0, second.Bytes, 2}, []int64{third.NewBytes, third.Bytes, third.Records})

	run("topic", "delete", "t", "--yes").ok(t)
	run("topic", "create", "t").ok(t)
	c.PurgeTopicsFromClient("t")
	write("another")
	write("topic")
	last := into[engine.Summary](t, run("backup", dir, "--json").ok(t))
	require.Equal(t, last.Bytes, last.NewBytes)
	run("backup", dir, "--check").ok(t)
	run("restore", dir, "--copy", third.Name, "--prefix", "old-").ok(t)
	require.Equal(t, "one\ntwo\n", run("consume", "old-t", "--from-beginning", "--until-end").ok(t).out)
	run("restore", dir, "--prefix", "new-").ok(t)
	require.Equal(t, "another\ntopic\n", run("consume", "new-t", "--from-beginning", "--until-end").ok(t).out)
	run("restore", dir, "--topic", "T").fails(t, cli.ExitFailure, `has no topic "T", did you mean "t"?`)

	run("backup", dir, "--keep", "0").fails(t, cli.ExitUsage, "--keep must be at least 1, not 0")
	removed := into[engine.Summary](t, run("backup", dir, "--topic", "t", "--keep", "1", "--json").ok(t)).Removed
	require.Equal(t, 3, removed)
	require.Len(t, into[[]engine.Summary](t, run("backup", dir, "--list", "--json").ok(t)), 1)
}

// gappy writes a copy by hand, as of a compacted topic: records at offsets 0, 1, 10 and 11.
func gappy(t *testing.T, dir string) (file string) {
	t.Helper()
	store, err := archive.OpenToWrite(vfs.OS(), dir)
	require.NoError(t, err)
	defer store.Close()
	name, err := store.Begin(time.Now())
	require.NoError(t, err)
	w, err := store.Create(name, "t", 0, 0)
	require.NoError(t, err)
	for _, base := range []int64{0, 10} {
		b := batch.NewBuilder(batch.Options{BaseOffset: base})
		for i := range base + 2 {
			if i >= base {
				require.NoError(t, b.Append(1000+i, nil, []byte{'a' + byte(i)}))
			}
		}
		built, err := b.Build()
		require.NoError(t, err)
		require.NoError(t, w.Append(built))
	}
	f, _, err := w.Finish()
	require.NoError(t, err)
	group := archive.Group{Name: "g", Offsets: []archive.Offset{{Topic: "t", Offset: 5}}}
	require.NoError(t, store.Finish(name, &archive.Manifest{
		Topics: []archive.Topic{{Name: "t", Compacted: true, Partitions: []archive.Partition{{End: 12, Files: []archive.File{f}}}}},
		Groups: []archive.Group{group},
	}))
	return filepath.Join(dir, f.Path)
}

// Goal: a restore that was broken off goes on behind what it has written, and finds out if somebody
// else has written there.
func TestRestoreGoesOn(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	c, a, run := ownNode(t)
	gappy(t, dir)
	saved := into[[]engine.Summary](t, run("backup", dir, "--list", "--json"))[0]
	begin := func(prefix, third string) {
		t.Helper()
		_, err := a.CreateTopic(ctx, int32(saved.Partitions), -1, map[string]*string{"retention.ms": new("-1")}, prefix+"t")
		require.NoError(t, err)
		mark := make(kadm.Offsets)
		mark.AddOffset(prefix+"t", 0, 0, -1)
		eventually(t, "the topic is marked", func() bool { return a.CommitAllOffsets(ctx, "chronik-restore-"+saved.Name, mark) == nil })
		for i, v := range []string{"a", "b", third} {
			at := []int64{1000, 1001, 1010}[i]
			require.NoError(t, c.ProduceSync(ctx, &kgo.Record{Topic: prefix + "t", Value: []byte(v), Timestamp: time.UnixMilli(at)}).FirstErr())
		}
	}
	begin("x-", "k")
	require.Equal(t, 1, into[engine.Restored](t, run("restore", dir, "--prefix", "x-", "--json").ok(t)).Renumbered)
	require.Equal(t, "a\nb\nk\nl\n", run("consume", "x-t", "--from-beginning", "--until-end").ok(t).out)
	offsets, err := a.FetchOffsets(ctx, "x-g")
	require.NoError(t, err)
	require.EqualValues(t, 2, offsets.Offsets()["x-t"][0].At)

	begin("y-", "somebody else's")
	run("restore", dir, "--prefix", "y-").fails(t, cli.ExitFailure, `another client wrote to topic "y-t"`)
}

// Goal: nothing is restored from a damaged copy, and the command that checks copies names it.
func TestDamagedCopiesAreNotRestored(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, a, run := ownNode(t)
	run("restore", dir).fails(t, cli.ExitFailure, "has no complete backup")
	run("restore", filepath.Join(dir, "nowhere")).fails(t, cli.ExitFailure, "nowhere does not exist")
	file := gappy(t, dir)
	flipBit(t, file, len(readFile(t, file))-3)
	run("restore", dir).fails(t, cli.ExitFailure, "is corrupt: checksum mismatch")
	run("backup", dir, "--check").fails(t, cli.ExitFailure, "1 of 1 backups are corrupt")
	topics, err := a.ListTopics(context.Background())
	require.NoError(t, err)
	require.Empty(t, topics.Names())
}
