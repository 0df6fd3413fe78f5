package experiment

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/chaos/history"
)

// sameLeaders fails unless all nodes report the same leader for every partition (R9).
func (r *runner) sameLeaders(ctx context.Context) error {
	var first map[history.Partition]int32
	for _, node := range r.seeds() {
		leaders, err := r.target.Leaders(ctx, node)
		if err != nil {
			return fmt.Errorf("node at %s: %w", node, err)
		}
		if first == nil {
			first = leaders
		}
		for _, p := range r.target.Partitions() {
			if id, known := leaders[p]; !known || id != first[p] {
				return fmt.Errorf("the node at %s reports node %d as the leader of %v, but another reports node %d", node, id, p, first[p])
			}
		}
	}
	return nil
}

// seeds returns the Kafka addresses of the current members.
func (r *runner) seeds() []string {
	if r.cluster != nil {
		return r.cluster.Seeds()
	}
	return r.target.Seeds
}

// unevenBytes is an imbalance too small to be worth a move.
const unevenBytes = 2 << 20

// checkBalance fails if Limits.Even is set and the cluster is unbalanced. Shard leaders must be as
// even as whole shards allow; partition leaders and bytes must be within 20% of the mean.
func (r *runner) checkBalance(ctx context.Context) error {
	if !r.s.Limits.Even {
		return nil
	}
	d, err := r.describeCluster(ctx, r.members()[0])
	if err != nil {
		return err
	}
	shards, partitions := make(map[int32]int64), make(map[int32]int64)
	for _, n := range d.Nodes {
		shards[n.ID], partitions[n.ID] = 0, 0
	}
	for i := range d.Shards {
		if s := &d.Shards[i]; s.Kind == "data" {
			shards[s.Leader]++
			partitions[s.Leader] += int64(s.Partitions)
		}
	}
	cl, err := r.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	dirs, err := kadm.NewClient(cl).DescribeAllLogDirs(ctx, nil)
	if err != nil {
		return err
	}
	bytes := make(map[int32]int64)
	for node, dir := range dirs {
		bytes[node] = dir.Size()
	}
	err = errors.Join(
		uneven("shard leaders", shards, false, 0), uneven("partition leaders", partitions, true, 2), uneven("bytes", bytes, true, unevenBytes),
	)
	if err == nil {
		return nil
	}
	if under := r.unfinished(); under != nil {
		return fmt.Errorf("%w; in progress: %w", err, under)
	}
	r.requestChange("rebalance", -1, false) // removing a node may have undone an earlier rebalance
	return err
}

// uneven fails if a node deviates from the mean by more than some. If fifth is set, the tolerance
// is at least 20% of the mean.
func uneven(what string, by map[int32]int64, fifth bool, some int64) error {
	total, nodes := int64(0), int64(len(by))
	for _, n := range by {
		total += n
	}
	if fifth {
		some = max(some, total/nodes/5)
	}
	for _, n := range by {
		if n < total/nodes-some || n > (total+nodes-1)/nodes+some {
			return fmt.Errorf("%s are not balanced across node IDs: %v", what, by)
		}
	}
	return nil
}

// leadLimit bounds the leadership transfers of lead.
const leadLimit = 10 * time.Second

// lead transfers to a node the leadership of all data shards that it replicates, so that later
// reads come from its disk.
func (r *runner) lead(ctx context.Context, i int) error {
	ctx, cancel := context.WithTimeout(ctx, leadLimit)
	defer cancel()
	id := r.cluster.ID(i)
	return await(ctx, func() error {
		d, err := r.describeCluster(ctx, i)
		if err != nil {
			return err
		}
		for n := range d.Shards {
			s := &d.Shards[n]
			if s.Kind != "data" || s.Leader == id || !hasReplica(s, id) {
				continue
			}
			err = errors.Join(err, fmt.Errorf("shard %d is led by node %d", s.ID, s.Leader),
				r.call(ctx, r.admin[i], "POST", "/api/v1/cluster/transfer-leader", map[string]any{"shard": s.ID, "node": fmt.Sprint(id)}, nil))
		}
		return err
	})
}
