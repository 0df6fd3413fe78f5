package storage_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/invariant"
	"chronik/wal/vfs"
)

// leaveFree leaves so many bytes free on a disk, as others that use it may do at any time.
func leaveFree(t *testing.T, disk *vfs.Mem, free int64) {
	t.Helper()
	usage, err := disk.DiskUsage("/data")
	require.NoError(t, err)
	disk.SetCapacity(int64(usage.TotalBytes-usage.AvailBytes) + free)
}

// Goal: others fill the disk while records wait for the next checkpoint, which then has no room. Everything is in
// the log: the node stays up, refuses records, serves readers, and goes on when there is room. Method: the replicas lie
// on a disk that refuses all writes, the log does not.
func TestCheckpointsWaitForRoom(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, refusal := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		t.Run(refusal.Error(), func(t *testing.T) {
			disk, said := vfs.NewFault(vfs.NewMem(1)), (*brokertest.Log)(nil)
			b := brokertest.Start(t, brokertest.OnFS(disk), func(cfg *broker.Config) {
				said = brokertest.CaptureLog(cfg)
				cfg.CheckpointInterval = 100 * time.Millisecond
			})
			r := brokertest.Dial(t, b)
			r.CreateTopic("t", nil)
			require.Zero(t, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
			full := disk.Inject(vfs.Rule{Ops: vfs.OpCreate | vfs.OpWrite | vfs.OpMkdir, Dir: "/data/replicas", Err: refusal})
			brokertest.Eventually(t, func() bool { return r.Produce("t", 0, brokertest.Batch("y")).ErrorCode == kerr.KafkaStorageError.Code })
			require.Equal(t, 1, said.Count("checkpoints are paused"))
			require.NotEmpty(t, r.Fetch("t", 0, 0, 0).RecordBatches, "reads go on")
			says := func(path, text string) bool { return strings.Contains(brokertest.Get(t, b, path), text) }
			require.True(t, says("/ready", `"degraded":["the disk is full`))
			require.True(t, says("/api/v1/cluster", `"problems":["node 1: the disk is full`))
			brokertest.Eventually(t, func() bool { return says("/api/v1/doctor", "full-disk") })
			full.Remove()
			brokertest.Eventually(t, func() bool { return r.Produce("t", 0, brokertest.Batch("z")).ErrorCode == 0 })
			require.Equal(t, 1, said.Count("checkpoints resumed"))
			require.False(t, says("/ready", "disk"))
			require.False(t, says("/api/v1/cluster", "disk is full"))
			brokertest.Eventually(t, func() bool { return !says("/api/v1/doctor", "full-disk") })
			brokertest.Stop(t, b)
		})
	}
}

// Goal: a node that was stopped and finds its disk full starts, serves readers, and stops in good order. Method: no
// byte is free.
func TestStartOnFullDisk(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk), brokertest.Quiet)
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
	brokertest.Stop(t, b)
	leaveFree(t, disk, 0)
	for range 3 {
		b = brokertest.Start(t, brokertest.OnFS(disk), brokertest.Quiet)
		require.NotEmpty(t, brokertest.Dial(t, b).Fetch("t", 0, 0, 0).RecordBatches)
		brokertest.Stop(t, b)
	}
}

// Goal: a node whose log has no room left stops in good order, says so, and starts again and again with all that it has
// acknowledged, though others take at once what it gives back to the disk. Method: groups commit on a full disk until the
// log waits.
func TestStopAndStartWithoutRoomForTheLog(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk, said := vfs.NewMem(1), (*brokertest.Log)(nil)
	b := brokertest.Start(t, brokertest.OnFS(disk), func(cfg *broker.Config) { said = brokertest.CaptureLog(cfg) })
	r := brokertest.Dial(t, b)
	const partitions = 100
	r.CreateTopics(brokertest.NewTopic("t", partitions, nil))
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("x")).ErrorCode)
	req := kmsg.NewPtrOffsetCommitRequest()
	req.SetVersion(7)
	req.Group, req.Generation = "g", -1
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = "t"
	for i := range int32(partitions) {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Metadata = i, new(strings.Repeat("m", 4000))
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Topics = append(req.Topics, topic)
	commit := func() bool {
		return brokertest.Request[*kmsg.OffsetCommitResponse](r, req).Topics[0].Partitions[0].ErrorCode == 0
	}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.SetVersion(2)
	find.CoordinatorKey = "g"
	brokertest.Request[*kmsg.FindCoordinatorResponse](r, find) // creates the topic of the offsets
	brokertest.Eventually(t, commit)
	disk.SetCapacity(0)
	acked, answers := int64(0), make(chan bool, 1)
	for waits := false; !waits; {
		for i := range topic.Partitions {
			topic.Partitions[i].Offset = acked + 1
		}
		go func() { answers <- commit() }()
		brokertest.Eventually(t, func() bool {
			waits = said.Count("write-ahead log writes are blocked") > 0
			return waits || len(answers) > 0
		})
		if !waits && <-answers {
			acked++
		}
	}
	brokertest.Stop(t, b)
	if <-answers {
		acked++ // before the log had to wait
	}
	require.Equal(t, 1, said.Count("stopped on a full disk"))
	for range 2 {
		disk.SetCapacity(1 << 40)
		leaveFree(t, disk, 0)
		b = brokertest.Start(t, brokertest.OnFS(disk), brokertest.Quiet)
		r = brokertest.Dial(t, b)
		require.NotEmpty(t, r.Fetch("t", 0, 0, 0).RecordBatches)
		fetch := kmsg.NewPtrOffsetFetchRequest()
		fetch.SetVersion(5)
		fetch.Group = "g"
		brokertest.Eventually(t, func() bool {
			resp := brokertest.Request[*kmsg.OffsetFetchResponse](r, fetch)
			return resp.ErrorCode == 0 && len(resp.Topics) == 1 && resp.Topics[0].Partitions[0].Offset >= acked
		})
		brokertest.Stop(t, b)
	}
}

// Goal: a node that has no room for a replica that is given to it goes on, and begins with it later; it also stops
// before. Method: the disk refuses the replicas' directories, those of Raft too.
func TestNewReplicasWaitForRoom(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for i, later := range []bool{true, false, true, false} {
		disk := vfs.NewFault(vfs.NewMem(1))
		full := disk.Inject(vfs.Rule{Ops: vfs.OpMkdir, Path: []string{"s[2-9]", "snapshot-[2-9]-*"}[i/2], Err: syscall.ENOSPC})
		started := make(chan *broker.Broker, 1)
		ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
		defer cancel()
		cfg := brokertest.Config(t, brokertest.OnFS(disk), brokertest.Quiet)
		go func() {
			b, err := broker.Start(ctx, cfg)
			if later {
				assert.NoError(t, err)
			} else {
				assert.ErrorIs(t, err, context.Canceled)
			}
			started <- b
		}()
		<-full.Reached()
		if !later {
			cancel()
			require.Nil(t, <-started)
			continue
		}
		full.Remove()
		b := <-started
		brokertest.Dial(t, b).CreateTopic("t", nil)
		brokertest.Stop(t, b)
	}
}

// Goal: on a full disk topics can be deleted, and their room comes back soon: nothing else makes room if the disk is
// the node's own. Method: no byte is free until a large topic goes, also not at the start.
func TestRoomComesFromDeletionsOnFullDisk(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const large = 30 // records of 900 KB
	disk := vfs.NewMem(1)
	b := brokertest.Start(t, brokertest.OnFS(disk), func(cfg *broker.Config) {
		brokertest.Quiet(cfg)
		cfg.ShutdownTimeout = tier.Timeout // the last checkpoint must write the segments that the deletion frees
	})
	r := brokertest.Dial(t, b)
	r.CreateTopic("small", nil)
	r.CreateTopic("large", nil)
	require.Zero(t, r.Produce("small", 0, brokertest.Batch("x")).ErrorCode)
	for range large {
		require.Zero(t, r.Produce("large", 0, brokertest.Batch(strings.Repeat("v", 900_000))).ErrorCode)
	}
	brokertest.Stop(t, b)
	leaveFree(t, disk, 0)

	b = brokertest.Start(t, brokertest.OnFS(disk), brokertest.Quiet)
	require.NotEmpty(t, brokertest.Dial(t, b).Fetch("small", 0, 0, 0).RecordBatches)
	brokertest.Stop(t, b)
	b = brokertest.Start(t, brokertest.OnFS(disk), brokertest.Quiet)
	r = brokertest.Dial(t, b)
	require.NotZero(t, r.Produce("small", 0, brokertest.Batch("x")).ErrorCode)
	del := kmsg.NewPtrDeleteTopicsRequest()
	del.SetVersion(4)
	del.TimeoutMillis, del.TopicNames = 15_000, []string{"large"}
	require.Zero(t, brokertest.Request[*kmsg.DeleteTopicsResponse](r, del).Topics[0].ErrorCode)
	brokertest.Eventually(t, func() bool {
		usage, err := disk.DiskUsage("/data")
		require.NoError(t, err)
		return usage.AvailBytes > large*900_000
	})
	brokertest.Stop(t, b)
}

// Goal: on a nearly full disk, which takes no records, consumers can still commit what they have read: a commit is
// small, and consumers that get on are what lets old records go.
func TestGroupsCommitOnNearlyFullDisk(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewMem(1)
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(disk), brokertest.Quiet)
	r.CreateTopic("t", nil)
	commit := func() bool {
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.SetVersion(2)
		find.CoordinatorKey = "g"
		brokertest.Request[*kmsg.FindCoordinatorResponse](r, find) // creates the topic of the offsets
		req := kmsg.NewPtrOffsetCommitRequest()
		req.SetVersion(7)
		req.Group, req.Generation = "g", -1
		topic, partition := kmsg.NewOffsetCommitRequestTopic(), kmsg.NewOffsetCommitRequestTopicPartition()
		topic.Topic, partition.Offset = "t", 1
		topic.Partitions = append(topic.Partitions, partition)
		req.Topics = append(req.Topics, topic)
		return brokertest.Request[*kmsg.OffsetCommitResponse](r, req).Topics[0].Partitions[0].ErrorCode == 0
	}
	taken := func() bool { return r.Produce("t", 0, brokertest.Batch("x")).ErrorCode == 0 }
	brokertest.Eventually(t, commit)
	require.True(t, taken())
	leaveFree(t, disk, 64<<20)
	brokertest.Eventually(t, func() bool { return !taken() })
	brokertest.Eventually(t, func() bool { return commit() && !taken() }, "no group can commit")
}

// Goal: a follower whose disk gets full goes on, and is sent nothing until it has room; the others take records
// meanwhile, and it comes level then. Method: three nodes, and more records than the log of the one with a full disk has room for.
func TestFollowerWithFullDiskGoesOn(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	var disks []*vfs.Mem
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		disks = append(disks, vfs.NewMem(uint64(len(disks))))
		cfg.DataDir, cfg.FS, cfg.Logger = "/data", disks[len(disks)-1], zerolog.Nop()
	})
	ctx := brokertest.Context(t)
	cl := c.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchMaxBytes(1_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	detail := c.AwaitInSync(ctx, cl, "t")
	leader, _ := c.ByID(detail.Partitions[0].Leader)
	follower := (leader + 1) % 3

	leaveFree(t, disks[follower], 0)
	value := []byte(strings.Repeat("v", 900_000))
	records := 200 // more than the follower's log has prepared
	if invariant.Enabled {
		records = 40 // three disks in memory, and what the race detector notes of them
	}
	for range records {
		require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr())
	}
	select {
	case err := <-c.Nodes[follower].Fatal():
		t.Fatalf("the follower has ended: %v", err)
	default:
	}
	disks[follower].SetCapacity(1 << 40)
	brokertest.Eventually(t, func() bool {
		return len(c.AwaitInSync(ctx, cl, "t").Partitions[0].ISR) == 3
	})
}

// Goal: a member of a cluster can be started again and again on a full disk. It learns there that it is registered, and
// stays who it is though it cannot note its starts: the others know of later ones, as if its data directory were an older
// copy. Method: three nodes, of which one has no byte free.
func TestMemberStartsOnFullDisk(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	var disks []*vfs.Mem
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		disks = append(disks, vfs.NewMem(uint64(len(disks))))
		cfg.DataDir, cfg.FS, cfg.Logger = "/data", disks[len(disks)-1], zerolog.Nop()
	})
	node := c.Nodes[2].NodeID()
	said := brokertest.CaptureLog(&c.Configs[2])
	c.Stop(2)
	leaveFree(t, disks[2], 0)
	for range 3 {
		c.Start(2)
		require.Equal(t, node, c.Nodes[2].NodeID())
		c.Stop(2)
	}
	require.NotZero(t, said.Count("continuing without updating the file"))
	require.Zero(t, said.Count("Raft state is lost"))
}

// Goal: a node that has taken the place of its former self goes on though a full disk cannot note that, and notes it
// later. Method: node.json names a former self that nobody knows any more, and cannot be replaced for a while.
func TestSuccessionIsNotedWhenThereIsRoom(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	disk := vfs.NewFault(vfs.OS())
	change := func(cfg *broker.Config) { cfg.DataDir = dir }
	brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(disk), change))
	path := filepath.Join(dir, "node.json")
	former := func() bool {
		raw, err := os.ReadFile(path)
		require.NoError(t, err)
		return strings.Contains(string(raw), "former")
	}
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(raw), "{", `{"former": {"cluster_id": "c"},`, 1)), 0o600))
	require.True(t, former())

	full := disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Path: "node.json.tmp", Err: syscall.ENOSPC})
	var said *brokertest.Log
	b := brokertest.Start(t, brokertest.OnFS(disk), func(cfg *broker.Config) { change(cfg); said = brokertest.CaptureLog(cfg) })
	defer brokertest.Stop(t, b)
	brokertest.Eventually(t, func() bool { return said.Count("cannot replace the previous incarnation") > 0 })
	require.True(t, former())
	full.Remove()
	brokertest.Eventually(t, func() bool { return !former() })
	require.Empty(t, b.Fatal())
}
