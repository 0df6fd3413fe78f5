package integrity

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"chronik/actors/node/core"
	"chronik/actors/shards/repair"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
)

const (
	// methodDigests requests a replica's state digests.
	methodDigests = "replica.digests"
	// methodDiverged notifies a replica that its state differs from the majority's.
	methodDiverged = "replica.diverged"
)

type digestsRequest struct {
	Shard uint64 `msgpack:"shard"`
}

type digestsResponse struct {
	Replica uint64           `msgpack:"replica"`
	Digests []replica.Digest `msgpack:"digests"`
}

type divergedRequest struct {
	Shard   uint64 `msgpack:"shard"`
	Replica uint64 `msgpack:"replica"`
	Index   uint64 `msgpack:"index"`
	Digest  uint64 `msgpack:"digest"` // of the majority
}

// diverged returns the shards whose local replica has diverged from the majority.
func (k *Checker) diverged() []uint64 {
	var out []uint64
	for _, d := range k.Shards.AllData() {
		if d.Diverged() {
			out = append(out, d.ShardID())
		}
	}
	return out
}

// compareDigests compares the digests of a shard's replicas and takes those offline that differ
// from the majority. Unreachable replicas are skipped.
func (k *Checker) compareDigests(ctx context.Context, shardID uint64) error {
	image := k.Image.Load()
	s := image.Shard(shardID)
	if s == nil || s.Kind == metafsm.Meta {
		return nil
	}
	var voters []uint64
	var reports []repair.Report
	var errs []error
	for _, r := range s.Replicas {
		if r.Role == metafsm.Voter {
			voters = append(voters, r.ReplicaID)
		}
		resp, err := k.askDigests(ctx, shardID, r.NodeID)
		if err == nil && resp.Replica == r.ReplicaID {
			reports = append(reports, repair.Report{Replica: r.ReplicaID, Digests: resp.Digests})
		}
		errs = append(errs, err)
	}
	v := repair.Judge(voters, reports)
	var nodes []int32
	for _, r := range s.Replicas {
		if slices.Contains(v.Divided, r.ReplicaID) {
			nodes = append(nodes, r.NodeID)
		}
		if slices.Contains(v.Minority, r.ReplicaID) {
			k.Logger.Error().Uint64("shard", shardID).Int32("node", r.NodeID).Str("node_name", image.NodeName(r.NodeID)).Uint64("index", v.Index).
				Msg("replica has diverged from the majority; taking it offline")
			errs = append(errs, k.notifyDiverged(ctx, r.NodeID, &divergedRequest{Shard: shardID, Replica: r.ReplicaID, Index: v.Index, Digest: v.Digest}))
		}
	}
	if k.Divided.Set(shardID, nodes) {
		k.Logger.Error().Uint64("shard", shardID).Ints32("nodes", nodes).Str("node_names", image.NodeNames(nodes...)).Uint64("index", v.Index).
			Msg("replicas have diverged with no majority for any state; run 'chronik cluster compare'")
	}
	return errors.Join(errs...)
}

func (k *Checker) askDigests(ctx context.Context, shardID uint64, nodeID int32) (*digestsResponse, error) {
	if nodeID == k.ID() {
		return k.ownDigests(&digestsRequest{Shard: shardID})
	}
	node := k.Image.Load().Broker(nodeID)
	if node == nil || node.Fenced {
		return nil, fmt.Errorf("%s is down", k.Image.Load().NodeName(nodeID))
	}
	resp := new(digestsResponse)
	return resp, k.CallWithin(ctx, core.CallTimeout, node.Name, methodDigests, &digestsRequest{Shard: shardID}, resp)
}

func (k *Checker) ownDigests(req *digestsRequest) (*digestsResponse, error) {
	d := k.Shards.Replica(req.Shard)
	if d == nil {
		return nil, fmt.Errorf("the node has no replica of shard %d", req.Shard)
	}
	return &digestsResponse{Replica: d.ReplicaID(), Digests: d.Digests()}, nil
}

func (k *Checker) notifyDiverged(ctx context.Context, nodeID int32, req *divergedRequest) error {
	if nodeID == k.ID() {
		return k.markDiverged(req)
	}
	node := k.Image.Load().Broker(nodeID)
	if node == nil {
		return fmt.Errorf("node %d was removed from the cluster", nodeID)
	}
	return k.CallWithin(ctx, core.CallTimeout, node.Name, methodDiverged, req, nil)
}

// markDiverged takes a local replica offline if its digest really differs from the one in req.
func (k *Checker) markDiverged(req *divergedRequest) error {
	d := k.Shards.Replica(req.Shard)
	if d == nil || d.ReplicaID() != req.Replica || d.Diverged() {
		return nil
	}
	for _, own := range d.Digests() {
		if own.Index != req.Index || own.Value == req.Digest {
			continue
		}
		k.Logger.Error().Uint64("shard", req.Shard).Uint64("index", req.Index).Uint64("digest", own.Value).Uint64("majority", req.Digest).
			Msg("local replica has diverged from the majority; it is offline and must be replaced")
		if err := d.SetDiverged(); err != nil {
			k.Fatal(fmt.Errorf("shard %d: mark the replica as diverged: %w", req.Shard, err))
		}
		k.repair.Send(repair.Found{}) // publishes the offline replica
	}
	return nil
}
