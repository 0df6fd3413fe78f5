package datadir

import (
	"errors"
	"fmt"
	"slices"

	"github.com/rs/zerolog"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/wal/vfs"
)

// RecoverOptions select what to recover after a permanent loss of quorum (R20).
type RecoverOptions struct {
	FS      vfs.FS
	DataDir string // of a stopped node that survived
	// Shards are the shards to recover. Empty means all that have lost their quorum and whose
	// longest replica is on this node.
	Shards []uint64
	// Survivors are the surveys of all other nodes that survived.
	Survivors []*Survey
	// Force takes a replica although a survivor has a longer one.
	Force  bool
	DryRun bool
	Logger zerolog.Logger
}

// Recovery describes what was recovered, or would be in a dry run.
type Recovery struct {
	ClusterID string           `json:"cluster_id"`
	Node      int32            `json:"node"`
	DryRun    bool             `json:"dry_run"`
	Shards    []RecoveredShard `json:"shards"`
	// Skipped says why other shards are not recovered here.
	Skipped []string `json:"skipped"`
}

// RecoveredShard is a shard that continues from this node's replica alone.
type RecoveredShard struct {
	Shard     uint64   `json:"shard"`
	Kind      string   `json:"kind"`
	Replica   uint64   `json:"replica"` // id before the recovery
	LastTerm  uint64   `json:"last_term"`
	LastIndex uint64   `json:"last_index"`
	Topics    []string `json:"topics"` // with partitions in it
	// Loss describes what may be lost, and what may appear although it was never acknowledged.
	Loss []string `json:"loss"`
}

// RecoverShards restarts shards that have permanently lost their quorum, each from this node's
// replica as the sole member with a new replica id. The metadata shard is rewritten immediately.
// The other shards follow at the next start, when the metadata assigns their ids. The lost nodes
// must never run again. An error before the rewrite leaves everything unchanged, and the call can
// be repeated at any time.
func RecoverShards(opts RecoverOptions) (*Recovery, error) {
	s, err := openStopped(opts.FS, opts.DataDir, opts.Logger)
	if err != nil {
		return nil, err
	}
	out, err := s.recover(&opts)
	return out, errors.Join(err, s.close())
}

func (s *stopped) recover(opts *RecoverOptions) (*Recovery, error) {
	own, err := s.survey()
	if err != nil {
		return nil, err
	}
	survivors := []int32{own.Node}
	for _, o := range opts.Survivors {
		if o.ClusterID != own.ClusterID {
			return nil, fmt.Errorf("%s belongs to cluster %s, but this node belongs to cluster %s", o.NodeName(), o.ClusterID, own.ClusterID)
		}
		if o.Name != own.Name {
			survivors = append(survivors, o.Node)
		}
	}
	out := &Recovery{ClusterID: own.ClusterID, Node: own.Node, DryRun: opts.DryRun, Shards: []RecoveredShard{}, Skipped: []string{}}
	ids := opts.Shards
	if len(ids) == 0 {
		for _, sh := range s.image.Shards() {
			ids = append(ids, sh.ID)
		}
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		switch r, why := s.candidate(id, own, survivors, opts); {
		case why == "":
			out.Shards = append(out.Shards, s.describe(id, r, survivors))
		case len(opts.Shards) > 0:
			return nil, fmt.Errorf("shard %d: %s", id, why)
		default:
			out.Skipped = append(out.Skipped, fmt.Sprintf("shard %d: %s", id, why))
		}
	}
	if opts.DryRun {
		return out, nil
	}
	return out, s.commit(out, survivors)
}

// candidate returns the node's replica of a shard, or the reason not to recover from it.
func (s *stopped) candidate(id uint64, own *Survey, survivors []int32, opts *RecoverOptions) (r *SurveyedReplica, why string) {
	sh := s.image.Shard(id)
	if sh == nil {
		return nil, "it does not exist in this node's metadata"
	}
	if r = own.replica(id); r == nil {
		return nil, "this node has no replica of it"
	}
	if r.Damage != "" {
		return nil, "this node's replica is corrupt: " + r.Damage
	}
	voters, lost := voters(sh, survivors)
	if voters-len(lost) > voters/2 {
		return nil, fmt.Sprintf("%d of its %d voters survived, which is a majority: the shard recovers by itself once they are running", voters-len(lost), voters)
	}
	for _, o := range opts.Survivors {
		other := o.replica(id)
		if other == nil || other.Damage != "" || o.Name == own.Name || opts.Force {
			continue
		}
		if r.behind(other) {
			return nil, fmt.Sprintf("%s has more: its replica ends at term %d, index %d, and the local one at term %d, index %d; recover the shard there, or use --force to discard the difference",
				s.nameOf(o), other.LastTerm, other.LastIndex, r.LastTerm, r.LastIndex)
		}
		if !other.behind(r) && o.Node < own.Node {
			return nil, fmt.Sprintf("%s has an equally long replica and a lower id; recover the shard there, or use --force", s.nameOf(o))
		}
	}
	return r, ""
}

// nameOf names a survivor. A survey by an older binary has no label, so the local metadata supplies it.
func (s *stopped) nameOf(o *Survey) string {
	if o.Label == "" {
		return s.image.NodeName(o.Node)
	}
	return o.NodeName()
}

// voters counts a shard's voters and returns those on nodes that did not survive.
func voters(sh *metafsm.Shard, survivors []int32) (n int, lost []int32) {
	for _, r := range sh.Replicas {
		if r.Role == metafsm.NonVoter {
			continue
		}
		n++
		if !slices.Contains(survivors, r.NodeID) {
			lost = append(lost, r.NodeID)
		}
	}
	return n, lost
}

// describe reports the consequences of recovering from a replica.
func (s *stopped) describe(id uint64, r *SurveyedReplica, survivors []int32) RecoveredShard {
	sh := s.image.Shard(id)
	out := RecoveredShard{
		Shard: id, Kind: r.Kind, Replica: r.Replica, LastTerm: r.LastTerm, LastIndex: r.LastIndex, Topics: []string{}, Loss: []string{},
	}
	for p := range sh.Partitions() {
		if t, _, ok := s.image.Partition(p); ok && !slices.Contains(out.Topics, t.Name) {
			out.Topics = append(out.Topics, t.Name)
		}
	}
	slices.Sort(out.Topics)
	what := "records"
	if sh.Kind == metafsm.Meta {
		what = "changes of topics, nodes and shards"
	}
	_, lost := voters(sh, survivors)
	out.Loss = append(out.Loss, fmt.Sprintf("%s after term %d, index %d that the lost nodes (%s) acknowledged and this node never received are lost",
		what, r.LastTerm, r.LastIndex, s.image.NodeNames(lost...)))
	if r.Committed < r.LastIndex {
		out.Loss = append(out.Loss, fmt.Sprintf("entries %d to %d are not known to be committed; they are kept, so %s that were never acknowledged may appear",
			r.Committed+1, r.LastIndex, what))
	}
	return out
}

// commit schedules the shards for recovery at the next start and rewrites the metadata.
func (s *stopped) commit(out *Recovery, survivors []int32) error {
	p, err := loadPending(s.fsys, s.dir)
	if err != nil {
		return err
	}
	meta := false
	for _, r := range out.Shards {
		if r.Shard == MetaShard {
			meta = true
			continue
		}
		p.Shards = slices.DeleteFunc(p.Shards, func(o PendingReplica) bool { return o.Shard == r.Shard })
		p.Shards = append(p.Shards, PendingReplica{Shard: r.Shard, Replica: r.Replica})
	}
	if len(p.Shards) > 0 {
		if err := saveJSON(s.fsys, s.dir, pendingFile, p); err != nil {
			return err
		}
	}
	if !meta {
		return nil
	}
	return s.rewriteMeta(survivors)
}

// rewriteMeta makes this node the only metadata voter and fences the lost nodes, so that nothing is
// placed on them. node.json is updated last; until then the node is unaffected.
func (s *stopped) rewriteMeta(survivors []int32) error {
	sh := s.image.Shard(MetaShard)
	cmd := &metafsm.RecoverShard{Shard: MetaShard, Nodes: []int32{s.nodeID()}, Raise: metafsm.RecoverRaise, From: s.id.MetaReplica}
	res := metafsm.Decide(s.image, cmd)
	if !res.OK() {
		return fmt.Errorf("shard %d: %s", sh.ID, res.Message)
	}
	changes := []metafsm.Command{cmd}
	for _, b := range s.image.Brokers() {
		if !slices.Contains(survivors, b.ID) {
			changes = append(changes, &metafsm.FenceBroker{ID: b.ID, BootEpoch: b.BootEpoch, Fenced: true})
		}
	}
	r := replica.Rescue{Node: s.id.Name, From: s.id.MetaReplica, To: res.ReplicaID}
	if _, err := replica.RescueMeta(s.wal, s.metaOptions(), r, changes...); err != nil {
		return err
	}
	id := s.id
	id.NodeID, id.MetaReplica, id.Founders = s.nodeID(), res.ReplicaID, nil
	return saveJSON(s.fsys, s.dir, IdentityFile, &id)
}
