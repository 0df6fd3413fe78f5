package broker_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

func startFails(t *testing.T, cfg broker.Config) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cfg.Logger = zerolog.Nop()
	for _, addr := range []*string{&cfg.KafkaAddr, &cfg.AdminAddr, &cfg.RaftAddr, &cfg.GossipAddr} {
		if *addr == "" {
			*addr = "127.0.0.1:0"
		}
	}
	b, err := broker.Start(ctx, cfg)
	if err == nil {
		closeBroker(t, b)
	}
	require.Error(t, err)
	return err
}

// A second node on the same directory is refused; the first one goes on.
func TestSecondStartIsRefused(t *testing.T) {
	t.Parallel()
	for name, fsys := range map[string]vfs.FS{"disk": vfs.OS(), "memory": vfs.NewMem(1)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			b := startOn(t, fsys, func(cfg *broker.Config) { cfg.DataDir = dir })
			w := newWitness(t, b)
			err := startFails(t, broker.Config{DataDir: dir, FS: fsys})
			require.ErrorIs(t, err, broker.ErrDataDirInUse)
			require.ErrorContains(t, err, dir)
			w.serves()
			closeBroker(t, b)
			b = startOn(t, fsys, func(cfg *broker.Config) { cfg.DataDir = dir })
			closeBroker(t, b)
		})
	}
}

// A port that is taken is named, and the directory stays usable.
func TestTakenPortIsNamed(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	taken := ln.Addr().String()
	disk := vfs.NewMem(1)
	for _, cfg := range []broker.Config{{KafkaAddr: taken}, {AdminAddr: taken}, {RaftAddr: taken}, {GossipAddr: taken}} {
		cfg.DataDir, cfg.FS = "/data", disk
		err := startFails(t, cfg)
		require.ErrorIs(t, err, syscall.EADDRINUSE)
		require.ErrorContains(t, err, taken)
	}
	closeBroker(t, startOn(t, disk, nil))
}

// A directory of a newer format is refused and not changed.
func TestNewerFormatIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	change := func(cfg *broker.Config) { cfg.DataDir = dir }
	closeBroker(t, startOn(t, vfs.OS(), change))
	path := filepath.Join(dir, "node.json")
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	newer := bytes.Replace(old, []byte(`"format": 1`), []byte(`"format": 2`), 1)
	require.NotEqual(t, old, newer)
	require.NoError(t, os.WriteFile(path, newer, 0o600))
	err = startFails(t, broker.Config{DataDir: dir})
	var format *broker.FormatError
	require.ErrorAs(t, err, &format)
	require.Equal(t, 2, format.Format)
	require.ErrorContains(t, err, path)
	now, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, newer, now)
	require.NoError(t, os.WriteFile(path, old, 0o600))
	closeBroker(t, startOn(t, vfs.OS(), change))
}

// Settings and directories that cannot work are refused with a sentence that
// names them.
func TestBadSettingsAreRefused(t *testing.T) {
	t.Parallel()
	stranger := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(stranger, "thesis.tex"), []byte("x"), 0o600))
	damaged := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(damaged, "node.json"), []byte("{"), 0o600))
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for says, cfg := range map[string]broker.Config{
		"kafka-addr":           {KafkaAddr: "nonsense"},
		"admin-addr":           {AdminAddr: "127.0.0.1:99999"},
		"advertise-kafka-addr": {AdvertiseKafkaAddr: ":9092"},
		"port \"x\"":           {AdvertiseKafkaAddr: "host:x"},
		"partitions":           {DefaultPartitions: -1},
		"checkpoint-interval":  {CheckpointInterval: -1},
		"thesis.tex":           {DataDir: stranger},
		"node.json":            {DataDir: damaged},
		"data directory":       {DataDir: file},
	} {
		t.Run(says, func(t *testing.T) {
			if cfg.DataDir == "" {
				cfg.DataDir = t.TempDir()
			}
			require.ErrorContains(t, startFails(t, cfg), says)
		})
	}
}

// R12: after an fsync error nothing is acknowledged any more, the node says
// why, and a restart finds what was acknowledged before.
func TestR12FsyncErrorIsFatal(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	fault := vfs.NewFault(disk)
	b := startOn(t, fault, func(cfg *broker.Config) {
		cfg.ShutdownTimeout = 100 * time.Millisecond
		cfg.Logger = zerolog.Nop()
	})
	w := newWitness(t, b)
	for range 20 {
		w.serves()
	}
	// A later file may just be prepared. That can fail without harm, and would use the fault up.
	fault.Inject(vfs.Rule{Ops: vfs.OpSync, Path: "/data/wal/00000000000000000001.wal", Err: syscall.EIO, DropDirty: true, Times: 1})
	// Times is 1: every later fsync would succeed, and must not be believed.
	late := make([]*raw, 5)
	for i := range late {
		late[i] = dial(t, b)
		late[i].send(produceRequest(witnessTopic, map[int32][]byte{0: records("late")}))
	}
	select {
	case err := <-b.Fatal():
		require.ErrorIs(t, err, syscall.EIO)
	case <-time.After(patience):
		t.Fatal("Fatal reports nothing")
	}
	// The stop ends all connections: whatever was answered by then is seen.
	require.Error(t, b.Close(context.Background()))
	for _, r := range late {
		requireNoAck(t, r)
	}
	fault.Crash()
	disk.Crash()
	b = startOn(t, disk, nil)
	defer closeBroker(t, b)
	r := dial(t, b)
	for i := range w.n {
		got := fetchOne(r, witnessTopic, 0, i, 0)
		require.Zero(t, got.ErrorCode)
		require.NotEmpty(t, got.RecordBatches)
	}
	require.Zero(t, produceOne(r, witnessTopic, 0, records("again")).ErrorCode)
}

// requireNoAck reads what the connection still gives and demands that it is
// no success.
func requireNoAck(t *testing.T, r *raw) {
	t.Helper()
	require.NoError(t, r.nc.SetReadDeadline(time.Now().Add(time.Second)))
	var buf [4096]byte
	n, _ := r.nc.Read(buf[:])
	if n == 0 {
		return
	}
	resp := kmsg.NewPtrProduceResponse()
	resp.SetVersion(9)
	require.NoError(t, resp.ReadFrom(buf[9:n])) // size, correlation id, header tags
	require.NotZero(t, resp.Topics[0].Partitions[0].ErrorCode, "acknowledged after an fsync error")
}

// A disk that is nearly full refuses records with a retriable error and a
// reason, serves reads and deletions, and takes records again by itself once
// there is room.
func TestDiskNearlyFull(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewMem(1)
	b := startOn(t, disk, func(cfg *broker.Config) { cfg.Logger = zerolog.Nop() })
	defer closeBroker(t, b)
	r := dial(t, b)
	createTopic(t, r, "t", nil)
	createTopic(t, r, "old", nil)
	require.Zero(t, produceOne(r, "t", 0, records("before")).ErrorCode)
	produceUntil := func(code int16) produced {
		for began := time.Now(); time.Since(began) < patience; {
			if p := produceOne(r, "t", 0, records("x")); p.ErrorCode == code {
				return p
			} else if p.ErrorCode != 0 && p.ErrorCode != kerr.KafkaStorageError.Code {
				t.Fatalf("%v: %s", kerr.ErrorForCode(p.ErrorCode), p.ErrorMessage)
			}
		}
		t.Fatalf("no answer with code %d", code)
		return produced{}
	}
	usage, err := disk.DiskUsage("/data")
	require.NoError(t, err)
	disk.SetCapacity(int64(usage.TotalBytes-usage.AvailBytes) + 64<<20)
	refused := produceUntil(kerr.KafkaStorageError.Code)
	require.Contains(t, refused.ErrorMessage, "disk")
	require.True(t, kerr.IsRetriable(kerr.ErrorForCode(refused.ErrorCode)))
	require.NotEmpty(t, fetchOne(r, "t", 0, 0, 0).RecordBatches, "reads go on")
	del := kmsg.NewPtrDeleteTopicsRequest()
	del.SetVersion(4)
	del.TimeoutMillis, del.TopicNames = 15_000, []string{"old"}
	require.Zero(t, ask[*kmsg.DeleteTopicsResponse](r, del).Topics[0].ErrorCode, "deletions go on")
	require.Equal(t, kerr.KafkaStorageError.Code, produceOne(r, "t", 0, records("x")).ErrorCode)
	disk.SetCapacity(1 << 40)
	produceUntil(0)
	select {
	case err := <-b.Fatal():
		t.Fatalf("the broker gave up: %v", err)
	default:
	}
}

// A node that starts on a disk that is nearly full takes no records either, and says why:
// its shards come to be after the state of the disk was told.
func TestStartOnNearlyFullDisk(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewMem(1)
	disk.SetCapacity(100 << 20)
	b := startOn(t, disk, func(cfg *broker.Config) { cfg.Logger = zerolog.Nop() })
	defer closeBroker(t, b)
	r := dial(t, b)
	createTopic(t, r, "t", nil)
	require.Equal(t, kerr.KafkaStorageError.Code, produceOne(r, "t", 0, records("x")).ErrorCode)
	disk.SetCapacity(1 << 40)
	eventually(t, func() bool { return produceOne(r, "t", 0, records("x")).ErrorCode == 0 })
}

// sizeless is a file system that does not know its size, as ramfs and some in user space.
type sizeless struct{ vfs.FS }

func (sizeless) DiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, nil }

// A disk of unknown size is neither full nor empty: it takes records, and clients are told -1.
func TestDiskOfUnknownSize(t *testing.T) {
	t.Parallel()
	b := startOn(t, sizeless{vfs.NewMem(1)}, nil)
	defer closeBroker(t, b)
	r := dial(t, b)
	createTopic(t, r, "t", nil)
	require.Zero(t, produceOne(r, "t", 0, records("x")).ErrorCode)
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.SetVersion(4)
	dir := ask[*kmsg.DescribeLogDirsResponse](r, req).Dirs[0]
	require.EqualValues(t, -1, dir.TotalBytes)
	require.EqualValues(t, -1, dir.UsableBytes)
}

// A damaged byte in a partition's files is detected and never served: what
// lies before it is read, the damaged batch is an error, and other partitions
// are served.
func TestDamagedSegmentIsNeverServed(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"segment": 20_000, "spill": 200} {
		t.Run(name, func(t *testing.T) { damagedFile(t, size) })
	}
}

func damagedFile(t *testing.T, size int) {
	dir := t.TempDir()
	change := func(cfg *broker.Config) { cfg.DataDir = dir }
	b := startOn(t, vfs.OS(), change)
	r := dial(t, b)
	const n = 10
	value := func(topic string, i int) string {
		return fmt.Sprintf("%s-%d-%s", topic, i, strings.Repeat("v", size))
	}
	for _, topic := range []string{"good", "bad"} {
		createTopic(t, r, topic, nil)
		for i := range n {
			require.Zero(t, produceOne(r, topic, 0, records(value(topic, i))).ErrorCode)
		}
	}
	closeBroker(t, b)
	damage(t, dir, value("bad", 5), len("bad-5-")+size/2)
	b = startOn(t, vfs.OS(), change)
	defer closeBroker(t, b)
	r = dial(t, b)
	for i := range int64(n) {
		got := fetchOne(r, "good", 0, i, 0)
		require.Zero(t, got.ErrorCode)
		require.Contains(t, string(got.RecordBatches), value("good", int(i)))
		got = fetchOne(r, "bad", 0, i, 0)
		switch {
		case i < 5:
			require.Zero(t, got.ErrorCode, "offset %d", i)
			require.Contains(t, string(got.RecordBatches), value("bad", int(i)))
			require.NotContains(t, string(got.RecordBatches), "bad-5-")
		case i == 5:
			require.Equal(t, kerr.KafkaStorageError.Code, got.ErrorCode)
			require.Empty(t, got.RecordBatches)
		case got.ErrorCode == 0: // the batches behind are sound
			require.Contains(t, string(got.RecordBatches), value("bad", int(i)))
		}
	}
	require.Equal(t, kerr.KafkaStorageError.Code, produceOne(r, "bad", 0, records("late")).ErrorCode)
	require.Zero(t, produceOne(r, "good", 0, records("late")).ErrorCode)
	eventually(t, func() bool { // nobody else has it, and that is told
		return strings.Contains(get(t, b, "/api/v1/cluster"), "the files of 1 partition are damaged, and no other node has them: they stay offline") &&
			metric(t, b, "chronik_storage_repair_failures_total") > 0
	})
	for path, says := range map[string]string{
		"/ready": `"degraded":["partition bad-0: partlog: `, "/metrics": "chronik_storage_damaged_partitions 1",
	} {
		resp, err := http.Get("http://" + b.Addrs().Admin + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, resp.StatusCode)
		require.Contains(t, string(body), says)
	}
}

// damage changes one byte of the only file of a partition that holds text.
func damage(t *testing.T, dir, text string, at int) {
	t.Helper()
	hits := 0
	require.NoError(t, filepath.WalkDir(filepath.Join(dir, "replicas"), func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		raw, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if i := bytes.Index(raw, []byte(text)); i >= 0 {
			t.Logf("damaging %s", path)
			hits++
			raw[i+at] ^= 0x10
			return os.WriteFile(path, raw, 0o600)
		}
		return nil
	}))
	require.Equal(t, 1, hits, "files that hold the record")
}
