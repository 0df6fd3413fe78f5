package core

import (
	"context"
	"fmt"
	"maps"

	"chronik/cluster/metafsm"
)

// methodSizes requests the partition sizes of all shards that a peer leads.
const methodSizes = "cluster.sizes"

// sizesResponse holds bytes by partition id, or damagedSize, for all shards that a node
// leads.
type sizesResponse struct {
	Sizes map[uint64]int64 `msgpack:"sizes"`
}

// damagedSize is reported as the size of a partition with corrupt files.
const damagedSize = -1

// ownSizes returns the bytes of all partitions whose shards this node leads.
func (n *Replication) ownSizes() map[uint64]int64 {
	sizes := make(map[uint64]int64)
	for _, s := range n.Image.Load().Shards() {
		on, ok := n.Shards.Hosted(s.ID)
		if !ok || !on.Role.Load().Ready {
			continue
		}
		for id := range s.Partitions() {
			l := on.Data.Log(id)
			if l == nil {
				continue
			}
			bytes, err := l.View().Bytes()
			if err != nil {
				bytes = damagedSize
			}
			sizes[id] = bytes
		}
	}
	return sizes
}

// Sizes returns the size in bytes of each partition in image, except corrupt ones. It fails if a
// node does not respond or a shard goes unreported because its leadership is moving: a plan based
// on partial sizes would be wrong and could look complete.
func (n *Replication) Sizes(ctx context.Context, image *metafsm.Image) (map[uint64]int64, error) {
	all := n.ownSizes()
	for _, broker := range image.Brokers() {
		if broker.Fenced || broker.ID == n.ID() {
			continue
		}
		var resp sizesResponse
		if err := n.CallBulk(ctx, broker.Name, methodSizes, struct{}{}, &resp); err != nil {
			return nil, fmt.Errorf("%s did not report its partition sizes: %w", image.NodeName(broker.ID), err)
		}
		maps.Copy(all, resp.Sizes)
	}
	if shard, ok := shardWithoutSize(image, all); ok {
		return nil, fmt.Errorf("shard %d: no leader has reported its partition sizes yet", shard)
	}
	maps.DeleteFunc(all, func(_ uint64, bytes int64) bool { return bytes == damagedSize })
	return all, nil
}

// shardWithoutSize returns a shard that has a partition without a size.
func shardWithoutSize(image *metafsm.Image, sizes map[uint64]int64) (shard uint64, ok bool) {
	for _, t := range image.SortedTopics() {
		for _, p := range t.Partitions {
			if _, told := sizes[p.ID]; !told {
				return p.Shard, true
			}
		}
	}
	return 0, false
}
