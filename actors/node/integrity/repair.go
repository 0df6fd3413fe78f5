package integrity

import (
	"context"
	"errors"
	"fmt"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/repair"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
)

// methodRecords asks another node for record batches of a partition by offset.
const methodRecords = "replica.records"

const (
	// recordsBytes is the amount of records requested per call.
	recordsBytes = 1 << 20
	// recordsTimeout bounds one such call.
	recordsTimeout = 30 * time.Second
)

type recordsRequest struct {
	Shard     uint64 `msgpack:"shard"`
	Partition uint64 `msgpack:"partition"`
	From      int64  `msgpack:"from"`
	To        int64  `msgpack:"to"`
}

type recordsResponse struct {
	Batches []byte `msgpack:"batches"`
	Next    int64  `msgpack:"next"` // complete up to here
	// Origin is empty from releases before feature level 3.
	Origin partlog.Origin `msgpack:"origin"`
}

// hosted returns the partitions of which this node has replicas.
func (k *Checker) hosted() []repair.Target {
	var out []repair.Target
	image := k.Image.Load()
	for _, d := range k.Shards.AllData() {
		if s := image.Shard(d.ShardID()); s != nil {
			for id := range s.Partitions() {
				out = append(out, repair.Target{Shard: s.ID, Partition: id})
			}
		}
	}
	return out
}

func (k *Checker) logOf(t repair.Target) *partlog.Log {
	if d := k.Shards.Replica(t.Shard); d != nil {
		return d.Log(t.Partition)
	}
	return nil
}

// repairPartition rebuilds a damaged partition from the other replicas of its shard.
func (k *Checker) repairPartition(ctx context.Context, t repair.Target) error {
	l := k.logOf(t)
	s := k.Image.Load().Shard(t.Shard)
	if l == nil || s == nil {
		return nil // deleted meanwhile
	}
	name := k.PartitionName(t.Partition)
	begin := k.Work.Now()
	bytes, err := repair.Repair(ctx, l, k.peersFor(s, t), k.opts.FillPace)
	switch {
	case errors.Is(err, partlog.ErrSync):
		k.Fatal(err)
	case errors.Is(err, partlog.ErrNotCheckpointed):
		k.Checkpointer.Send(checkpointer.Due{ShardID: t.Shard})
	case err == nil:
		k.Restored([]uint64{t.Partition}) // a coordinator's replay may have stopped at the corruption
		k.Logger.Info().Str("partition", name).Int64("bytes", bytes).Dur("took", k.Since(begin)).
			Msg("partition repaired from other replicas")
	}
	if err != nil {
		return fmt.Errorf("partition %s: %w", name, err)
	}
	return nil
}

// peersFor returns the replicas on other nodes that can serve a partition.
func (k *Checker) peersFor(s *metafsm.Shard, t repair.Target) []repair.Peer {
	var peers []repair.Peer
	for _, r := range s.Replicas {
		node := k.Image.Load().Broker(r.NodeID)
		if node == nil || node.ID == k.ID() || node.Fenced || !k.Leaders.Serves(node.ID, t.Shard, t.Partition) {
			continue
		}
		name := node.Name
		peers = append(peers, repair.Peer{Name: "node " + node.Display(), Records: func(ctx context.Context, from, to int64) (partlog.Chunk, error) {
			ctx, cancel := k.Work.Within(ctx, recordsTimeout)
			defer cancel()
			var resp recordsResponse
			err := k.CallBulk(ctx, name, methodRecords, &recordsRequest{Shard: t.Shard, Partition: t.Partition, From: from, To: to}, &resp)
			return partlog.Chunk{Batches: resp.Batches, Next: resp.Next, Origin: core.OriginAt(node, resp.Origin)}, err
		}})
	}
	return peers
}

// records returns committed batches to another replica. The local replica must have applied the
// whole range, or the caller could mistake the end of the log for a gap.
func (k *Checker) records(req *recordsRequest) (*recordsResponse, error) {
	d := k.Shards.Replica(req.Shard)
	l, err := k.intactLog(d, req.Partition)
	if err != nil {
		return nil, err
	}
	v := l.View()
	switch {
	case req.From < 0 || req.From >= req.To:
		return nil, fmt.Errorf("invalid offset range [%d, %d)", req.From, req.To)
	case v.HighWatermark() < req.To:
		return nil, fmt.Errorf("the replica ends at offset %d, before the requested end %d", v.HighWatermark(), req.To)
	case v.LogStart() > req.From:
		return nil, fmt.Errorf("the replica starts at offset %d, after the requested offset %d", v.LogStart(), req.From)
	}
	c, err := v.ReadChunk(req.From, req.To, k.opts.RecordsBytes)
	if err != nil {
		return nil, err
	}
	c.Origin.Node, c.Origin.Boot, c.Origin.Replica = k.Name, k.BootEpoch, d.ReplicaID()
	return &recordsResponse{Batches: c.Batches, Next: c.Next, Origin: c.Origin}, nil
}

// intactLog returns a partition's log if the local replica d, which may be nil, can serve it.
func (k *Checker) intactLog(d *replica.Data, partition uint64) (*partlog.Log, error) {
	var l *partlog.Log
	if d != nil {
		l = d.Log(partition)
	}
	switch {
	case l == nil:
		return nil, errors.New("the node does not host the partition")
	case l.Damage() != nil:
		return nil, l.Damage()
	case !k.Leaders.Serves(k.ID(), d.ShardID(), partition):
		return nil, errors.New("the replica is offline")
	}
	return l, nil
}

// scrubCost is the minimum number of bytes charged per partition, because reading its directory
// delays writers.
const scrubCost = 64 << 10

// verify scrubs the files of a partition.
func (k *Checker) verify(ctx context.Context, t repair.Target) (partlog.Verified, error) {
	l := k.logOf(t)
	if l == nil || l.Damage() != nil {
		return partlog.Verified{}, partlog.ErrDropped // or already known to be corrupt
	}
	if err := k.opts.ScrubPace(ctx, scrubCost); err != nil {
		return partlog.Verified{}, err
	}
	return l.Verify(ctx, k.opts.ScrubPace)
}
