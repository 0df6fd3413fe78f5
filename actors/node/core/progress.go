package core

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"chronik/actors/health/doctor"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/progress"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// methodProgress requests the replication progress of all shards that a peer leads.
const methodProgress = "cluster.progress"

type progressResponse struct {
	Shards []progress.Shard `msgpack:"shards"`
	// Moves are the partition moves into these shards.
	Moves []mover.Status `msgpack:"moves"`
	// Fills are the snapshots that the node is sending.
	Fills []raft.SnapshotProgress `msgpack:"fills"`
	// DiskFull is set if the node's disk is full or nearly full.
	DiskFull bool `msgpack:"disk_full"`
}

// Progress returns a shard's replication progress, if this node leads it.
func (n *Replication) Progress(shardID uint64) (progress.Shard, bool) {
	s := n.Image.Load().Shard(shardID)
	if s == nil {
		return progress.Shard{}, false
	}
	own, ok := s.Replica(n.ID())
	if !ok {
		return progress.Shard{}, false
	}
	leader := n.Raft.Leader(shardID, own.ReplicaID)
	if !leader.IsLocal() {
		return progress.Shard{}, false
	}
	last := n.Log.LastIndex(shardID, own.ReplicaID)
	out := progress.Of(s, leader, last, n.Raft.Progress(shardID), n.Work.Now())
	out.Divided = n.Divided.of(shardID)
	return out, true
}

// Ask is like Progress, but asks the leader if that is another node.
func (n *Replication) Ask(ctx context.Context, shardID uint64) (progress.Shard, error) {
	if s, ok := n.Progress(shardID); ok {
		return s, nil
	}
	leader, err := n.LeaderOf(shardID)
	if err != nil {
		return progress.Shard{}, err
	}
	all, err := n.askProgress(ctx, leader.Name)
	if err != nil {
		return progress.Shard{}, err
	}
	for _, s := range all.Shards {
		if s.ID == shardID {
			return s, nil
		}
	}
	return progress.Shard{}, fmt.Errorf("%s no longer leads shard %d", n.Image.Load().NodeName(leader.ID), shardID)
}

// askProgress asks another node about the shards that it leads.
func (n *Replication) askProgress(ctx context.Context, peer string) (resp progressResponse, err error) {
	err = n.Call(ctx, peer, methodProgress, struct{}{}, &resp)
	return resp, err
}

// ownProgress returns the progress of the shards that this node leads, of the moves into them, and
// of the snapshots that it is sending.
func (n *Replication) ownProgress() (resp progressResponse) {
	image := n.Image.Load()
	resp.DiskFull = n.DiskFull()
	for _, s := range image.Shards() {
		if p, ok := n.Progress(s.ID); ok {
			resp.Shards = append(resp.Shards, p)
		}
	}
	for _, m := range image.Moves() {
		if st, ok := n.Moves.Of(m.NewID); ok {
			if q, here := n.Shards.Hosted(m.To); here && q.Role.Load().Ready {
				resp.Moves = append(resp.Moves, st)
			}
		}
	}
	resp.Fills = slices.DeleteFunc(n.Raft.Snapshots(), func(p raft.SnapshotProgress) bool { return !p.Outgoing })
	return resp
}

// Known is the replication progress reported by the shard leaders.
type Known struct {
	Shards map[uint64]progress.Shard // by shard
	Moves  map[uint64]mover.Status   // by the partition's new id
	Fills  map[raft.Stored]raft.SnapshotProgress
	Full   []int32 // nodes whose disk is full
}

// add merges a response. If two nodes claim a shard, the later term wins.
func (k *Known) add(node int32, resp progressResponse) {
	if resp.DiskFull {
		k.Full = append(k.Full, node)
	}
	for _, s := range resp.Shards {
		if s.Term >= k.Shards[s.ID].Term {
			k.Shards[s.ID] = s
		}
	}
	for _, m := range resp.Moves {
		k.Moves[m.NewID] = m
	}
	for _, f := range resp.Fills {
		k.Fills[raft.Stored{ShardID: f.ShardID, ReplicaID: f.ReplicaID}] = f
	}
}

// Without checks whether the cluster has all data without a node: in each of the node's shards, a
// majority of the other voters must be in sync. waiting says what is still missing, and refused why
// the condition can never be met. Both are empty if it is met.
func (k *Known) Without(image *metafsm.Image, node int32) (waiting, refused string) {
	for _, s := range image.Shards() {
		own, member := s.Replica(node)
		if !member || own.Role == metafsm.NonVoter {
			continue
		}
		led := k.Shards[s.ID]
		others, whole := 0, 0
		for _, r := range s.Replicas {
			if r.NodeID == node || r.Role == metafsm.NonVoter {
				continue
			}
			others++
			if p, ok := led.Replica(r.ReplicaID); ok && p.InSync {
				whole++
			}
		}
		switch {
		case others == 0 && s.NumPartitions() > 0:
			return "", fmt.Sprintf("%s had the only replica of shard %d, with %s; restore the missing files, or delete the topics and restart the node",
				image.NodeName(node), s.ID, doctor.Partitions(s.NumPartitions()))
		case others == 0: // the shard is empty
		case whole <= others/2 && waiting == "":
			waiting = fmt.Sprintf("shard %d: only %d of the %d other voters are in sync", s.ID, whole, others)
		}
	}
	return waiting, ""
}

// GatherProgress asks all live nodes about the shards that they lead. notes names the nodes that
// did not respond.
func (n *Replication) GatherProgress(ctx context.Context, image *metafsm.Image) (known Known, notes []string) {
	notes = []string{}
	known = Known{make(map[uint64]progress.Shard), make(map[uint64]mover.Status), make(map[raft.Stored]raft.SnapshotProgress), nil}
	known.add(n.ID(), n.ownProgress())
	var mu sync.Mutex // guards known and notes
	ctx, cancel := n.Work.Within(ctx, AnswerTimeout)
	defer cancel()
	brokers := image.Brokers()
	n.Each("progress", len(brokers), func(i int) {
		b := brokers[i]
		if b.Fenced || b.ID == n.ID() {
			return
		}
		resp, err := n.askProgress(ctx, b.Name)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			notes = append(notes, fmt.Sprintf("%s did not report on the shards it leads: %v", image.NodeName(b.ID), err))
		}
		known.add(b.ID, resp)
	})
	return known, notes
}
