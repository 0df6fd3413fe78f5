package wal

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"path/filepath"
	"testing"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	sm "github.com/lni/dragonboat/v4/statemachine"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// countMachine is a state machine that counts and sums what was proposed.
type countMachine struct{ count, sum uint64 }

func (c *countMachine) Update(e sm.Entry) (sm.Result, error) {
	c.count++
	for _, b := range e.Cmd {
		c.sum += uint64(b)
	}
	return sm.Result{Value: c.count}, nil
}
func (c *countMachine) Lookup(any) (any, error) { return *c, nil }
func (c *countMachine) Close() error            { return nil }

func (c *countMachine) SaveSnapshot(w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	return binary.Write(w, binary.LittleEndian, []uint64{c.count, c.sum})
}

func (c *countMachine) RecoverFromSnapshot(r io.Reader, _ []sm.SnapshotFile, _ <-chan struct{}) error {
	v := make([]uint64, 2)
	err := binary.Read(r, binary.LittleEndian, v)
	c.count, c.sum = v[0], v[1]
	return err
}

func startHost(t *testing.T, dir, addr string, snapshotEntries uint64) (*dragonboat.NodeHost, *LogStore) {
	t.Helper()
	for _, pkg := range []string{"raft", "rsm", "transport", "grpc", "dragonboat", "logdb", "config", "raftpb", "tan", "settings", "util", "server", "order"} {
		logger.GetLogger(pkg).SetLevel(logger.ERROR)
	}
	opts := testOptions(vfs.OS())
	opts.Dir = filepath.Join(dir, "wal")
	opts.OnFatal = func(err error) { t.Errorf("fatal: %v", err) }
	s := mustOpen(t, opts)
	nhc := config.NodeHostConfig{
		NodeHostDir: filepath.Join(dir, "nh"), RTTMillisecond: 5, RaftAddress: addr,
		Expert: config.ExpertConfig{LogDBFactory: s.Factory(), Engine: config.EngineConfig{
			ExecShards: 4, CommitShards: 4, ApplyShards: 4, SnapshotShards: 4, CloseShards: 4,
		}, LogDB: config.LogDBConfig{Shards: 4}},
	}
	nh, err := dragonboat.NewNodeHost(nhc)
	require.NoError(t, err)
	for shard := uint64(1); shard <= 3; shard++ {
		s.SetCheckpoint(shard, 1, math.MaxUint64)
		cfg := config.Config{
			ShardID: shard, ReplicaID: 1, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true, PreVote: true,
			SnapshotEntries: snapshotEntries, CompactionOverhead: 5,
		}
		require.NoError(t, nh.StartReplica(map[uint64]string{1: addr}, false, func(uint64, uint64) sm.IStateMachine { return &countMachine{} }, cfg))
	}
	return nh, s
}

func propose(t *testing.T, nh *dragonboat.NodeHost, shard uint64, cmd []byte) uint64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	for {
		res, err := nh.SyncPropose(ctx, nh.GetNoOPSession(shard), cmd)
		if err == nil {
			return res.Value
		}
		// What has not got an answer in time may be counted all the same.
		require.NotErrorIs(t, err, dragonboat.ErrTimeout)
	}
}

// A NodeHost with three shards on our store: propose, take snapshots, close,
// reopen; the state is the same and proposals go on. Files are released.
func TestNodeHostOnLogStore(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := listener.Addr().String()
	require.NoError(t, listener.Close())
	dir := t.TempDir()
	want := [4]countMachine{}
	for round := range 3 {
		nh, s := startHost(t, dir, addr, 40)
		for shard := uint64(1); shard <= 3; shard++ {
			for i := range 60 {
				cmd := command(uint64(i+1), shard, 100+i*20)
				n := propose(t, nh, shard, cmd)
				want[shard].count++
				for _, b := range cmd {
					want[shard].sum += uint64(b)
				}
				require.Equal(t, want[shard].count, n, "round %d shard %d", round, shard)
			}
			ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
			got, err := nh.SyncRead(ctx, shard, nil)
			cancel()
			require.NoError(t, err)
			require.Equal(t, want[shard], got, fmt.Sprintf("round %d shard %d", round, shard))
			require.NotZero(t, s.SnapshotIndex(shard, 1))
		}
		eventually(t, "files are released", func() bool { return s.Stats().OldestFile > 1 })
		nh.Close()
	}
}
