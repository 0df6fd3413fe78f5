package storage_test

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
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// A second node on the same directory is refused; the first one goes on.
func TestSecondStartIsRefused(t *testing.T) {
	t.Parallel()
	for name, fsys := range map[string]vfs.FS{"disk": vfs.OS(), "memory": vfs.NewMem(1)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			b := brokertest.Start(t, brokertest.OnFS(fsys), func(cfg *broker.Config) { cfg.DataDir = dir })
			w := brokertest.NewCanary(t, b)
			err := brokertest.StartError(t, broker.Config{DataDir: dir, FS: fsys})
			require.ErrorIs(t, err, broker.ErrDataDirInUse)
			require.ErrorContains(t, err, dir)
			w.Check()
			brokertest.Stop(t, b)
			b = brokertest.Start(t, brokertest.OnFS(fsys), func(cfg *broker.Config) { cfg.DataDir = dir })
			brokertest.Stop(t, b)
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
		err := brokertest.StartError(t, cfg)
		require.ErrorIs(t, err, syscall.EADDRINUSE)
		require.ErrorContains(t, err, taken)
	}
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(disk)))
}

// A directory of a newer format is refused and not changed.
func TestNewerFormatIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	change := func(cfg *broker.Config) { cfg.DataDir = dir }
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(vfs.OS()), change))
	path := filepath.Join(dir, "node.json")
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	newer := bytes.Replace(old, []byte(`"format": 1`), []byte(`"format": 2`), 1)
	require.NotEqual(t, old, newer)
	require.NoError(t, os.WriteFile(path, newer, 0o600))
	err = brokertest.StartError(t, broker.Config{DataDir: dir})
	var format *broker.FormatError
	require.ErrorAs(t, err, &format)
	require.Equal(t, 2, format.Format)
	require.ErrorContains(t, err, path)
	now, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, newer, now)
	require.NoError(t, os.WriteFile(path, old, 0o600))
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(vfs.OS()), change))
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
			require.ErrorContains(t, brokertest.StartError(t, cfg), says)
		})
	}
}

// R12: after an fsync error nothing is acknowledged any more, the node says
// why, and a restart finds what was acknowledged before.
func TestR12FsyncErrorIsFatal(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	fault := vfs.NewFault(disk)
	b := brokertest.Start(t, brokertest.OnFS(fault), func(cfg *broker.Config) {
		cfg.ShutdownTimeout = 100 * time.Millisecond
		cfg.Logger = zerolog.Nop()
	})
	w := brokertest.NewCanary(t, b)
	for range 20 {
		w.Check()
	}
	// A later file may just be prepared. That can fail without harm, and would use the fault up.
	fault.Inject(vfs.Rule{Ops: vfs.OpSync, Path: "/data/wal/00000000000000000001.wal", Err: syscall.EIO, DropDirty: true, Times: 1})
	// Times is 1: every later fsync would succeed, and must not be believed.
	late := make([]*brokertest.Conn, 5)
	for i := range late {
		late[i] = brokertest.Dial(t, b)
		late[i].Send(brokertest.ProduceRequest(brokertest.CanaryTopic, map[int32][]byte{0: brokertest.Batch("late")}))
	}
	select {
	case err := <-b.Fatal():
		require.ErrorIs(t, err, syscall.EIO)
	case <-time.After(tier.Timeout):
		t.Fatal("Fatal reports nothing")
	}
	// The stop ends all connections: whatever was answered by then is seen.
	require.Error(t, b.Close(context.Background()))
	for _, r := range late {
		requireNoAck(t, r)
	}
	fault.Crash()
	disk.Crash()
	b = brokertest.Start(t, brokertest.OnFS(disk))
	defer brokertest.Stop(t, b)
	r := brokertest.Dial(t, b)
	for i := range w.Acked {
		got := r.Fetch(brokertest.CanaryTopic, 0, i, 0)
		require.Zero(t, got.ErrorCode)
		require.NotEmpty(t, got.RecordBatches)
	}
	require.Zero(t, r.Produce(brokertest.CanaryTopic, 0, brokertest.Batch("again")).ErrorCode)
}

// requireNoAck reads what the connection still gives and demands that it is
// no success.
func requireNoAck(t *testing.T, r *brokertest.Conn) {
	t.Helper()
	require.NoError(t, r.TCP.SetReadDeadline(time.Now().Add(time.Second)))
	var buf [4096]byte
	n, _ := r.TCP.Read(buf[:])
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
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(disk), func(cfg *broker.Config) { cfg.Logger = zerolog.Nop() })
	r.CreateTopic("t", nil)
	r.CreateTopic("old", nil)
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("before")).ErrorCode)
	produceUntil := func(code int16) brokertest.ProduceResult {
		for began := time.Now(); time.Since(began) < tier.Timeout; {
			if p := r.Produce("t", 0, brokertest.Batch("x")); p.ErrorCode == code {
				return p
			} else if p.ErrorCode != 0 && p.ErrorCode != kerr.KafkaStorageError.Code {
				t.Fatalf("%v: %s", kerr.ErrorForCode(p.ErrorCode), p.ErrorMessage)
			}
		}
		t.Fatalf("no answer with code %d", code)
		return brokertest.ProduceResult{}
	}
	usage, err := disk.DiskUsage("/data")
	require.NoError(t, err)
	disk.SetCapacity(int64(usage.TotalBytes-usage.AvailBytes) + 64<<20)
	refused := produceUntil(kerr.KafkaStorageError.Code)
	require.Contains(t, refused.ErrorMessage, "disk")
	require.True(t, kerr.IsRetriable(kerr.ErrorForCode(refused.ErrorCode)))
	require.NotEmpty(t, r.Fetch("t", 0, 0, 0).RecordBatches, "reads go on")
	del := kmsg.NewPtrDeleteTopicsRequest()
	del.SetVersion(4)
	del.TimeoutMillis, del.TopicNames = 15_000, []string{"old"}
	require.Zero(t, brokertest.Request[*kmsg.DeleteTopicsResponse](r, del).Topics[0].ErrorCode, "deletions go on")
	require.Equal(t, kerr.KafkaStorageError.Code, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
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
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(disk), func(cfg *broker.Config) { cfg.Logger = zerolog.Nop() })
	r.CreateTopic("t", nil)
	require.Equal(t, kerr.KafkaStorageError.Code, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
	disk.SetCapacity(1 << 40)
	brokertest.Eventually(t, func() bool { return r.Produce("t", 0, brokertest.Batch("x")).ErrorCode == 0 })
}

// sizeless is a file system that does not know its size, as ramfs and some in user space.
type sizeless struct{ vfs.FS }

func (sizeless) DiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, nil }

// A disk of unknown size is neither full nor empty: it takes records, and clients are told -1.
func TestDiskOfUnknownSize(t *testing.T) {
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(sizeless{vfs.NewMem(1)}))
	r.CreateTopic("t", nil)
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.SetVersion(4)
	dir := brokertest.Request[*kmsg.DescribeLogDirsResponse](r, req).Dirs[0]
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
	b := brokertest.Start(t, brokertest.OnFS(vfs.OS()), change)
	r := brokertest.Dial(t, b)
	const n = 10
	value := func(topic string, i int) string {
		return fmt.Sprintf("%s-%d-%s", topic, i, strings.Repeat("v", size))
	}
	for _, topic := range []string{"good", "bad"} {
		r.CreateTopic(topic, nil)
		for i := range n {
			require.Zero(t, r.Produce(topic, 0, brokertest.Batch(value(topic, i))).ErrorCode)
		}
	}
	brokertest.Stop(t, b)
	damage(t, dir, value("bad", 5), len("bad-5-")+size/2)
	b = brokertest.Start(t, brokertest.OnFS(vfs.OS()), change)
	defer brokertest.Stop(t, b)
	r = brokertest.Dial(t, b)
	for i := range int64(n) {
		got := r.Fetch("good", 0, i, 0)
		require.Zero(t, got.ErrorCode)
		require.Contains(t, string(got.RecordBatches), value("good", int(i)))
		got = r.Fetch("bad", 0, i, 0)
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
	require.Equal(t, kerr.KafkaStorageError.Code, r.Produce("bad", 0, brokertest.Batch("late")).ErrorCode)
	require.Zero(t, r.Produce("good", 0, brokertest.Batch("late")).ErrorCode)
	brokertest.Eventually(t, func() bool { // nobody else has it, and that is told
		return strings.Contains(brokertest.Get(t, b, "/api/v1/cluster"), "the files of 1 partition on node 1 are corrupt, and there is no other replica: the data stays offline") &&
			brokertest.Metric(t, b, "chronik_storage_repair_failures_total") > 0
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
