package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/rs/zerolog"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/wal/vfs"
)

// RepairOptions configure [RepairCheckpoints].
type RepairOptions struct {
	FS      vfs.FS
	DataDir string // of a stopped node
	// AcceptDataLoss allows a shard to restart empty if nothing can rebuild it.
	AcceptDataLoss bool
	DryRun         bool
	Logger         zerolog.Logger
}

// The actions of a [RepairedShard].
const (
	RepairReplay = "replay" // the next start rebuilds it from the write-ahead log; nothing is lost
	RepairReset  = "reset"  // its partitions restart empty
	RepairRejoin = "rejoin" // nothing is done: the node replicates it from other nodes
)

// RepairedShard is a shard whose checkpoint on this node is corrupt or missing.
type RepairedShard struct {
	Shard   uint64 `json:"shard"`
	Replica uint64 `json:"replica"`
	Problem string `json:"problem"`
	Action  string `json:"action"`
	// Lost are the partitions that a reset empties, as TOPIC-INDEX.
	Lost []string `json:"lost"`
	// Kept is the directory that its former files were moved to, if any.
	Kept string `json:"kept"`
}

// ErrDataLoss is returned, with the plan, for a repair that needs RepairOptions.AcceptDataLoss.
var ErrDataLoss = errors.New("the repair would lose records, so nothing was changed")

// RepairCheckpoints lets a node start again whose checkpoints are corrupt or missing, where no other
// node has a replica. It deletes no file, and can be repeated after an interruption.
func RepairCheckpoints(opts RepairOptions) ([]RepairedShard, error) {
	s, err := openStoppedLog(opts.FS, opts.DataDir, opts.Logger)
	if err != nil {
		return nil, err
	}
	plan, err := s.repair(&opts)
	return plan, errors.Join(err, s.close())
}

func (s *stopped) repair(opts *RepairOptions) ([]RepairedShard, error) {
	plan, err := s.planRepair()
	if err != nil || opts.DryRun {
		return plan, err
	}
	if !opts.AcceptDataLoss && slices.ContainsFunc(plan, func(r RepairedShard) bool { return len(r.Lost) > 0 }) {
		return plan, ErrDataLoss
	}
	for i := range plan {
		if err := s.repairShard(&plan[i]); err != nil {
			return nil, fmt.Errorf("repair shard %d: %w", plan[i].Shard, err)
		}
	}
	return plan, nil
}

// planRepair checks the node's replicas, that of the metadata first: it lists the others.
func (s *stopped) planRepair() ([]RepairedShard, error) {
	plan, metaOptions := []RepairedShard{}, s.metaOptions()
	meta, err := s.checkReplica(MetaShard, s.id.MetaReplica)
	switch {
	case err != nil:
		return nil, err
	case meta != nil && meta.Action != RepairReplay:
		return nil, fmt.Errorf("metadata: %s; the write-ahead log cannot rebuild it: if the cluster has other nodes, start this one while they run; "+
			"otherwise restore a copy of the data directory, or start with an empty one and run 'chronik restore'", meta.Problem)
	case meta != nil:
		plan, metaOptions.FS = append(plan, *meta), vfs.NewMem(0) // replay without its files
	}
	if s.image, err = replica.SurveyMeta(s.wal, metaOptions); err != nil {
		return nil, err
	}
	for _, sh := range s.image.Shards() {
		own, member := sh.Replica(s.nodeID())
		if !member || sh.Kind == metafsm.Meta {
			continue
		}
		r, err := s.checkReplica(sh.ID, own.ReplicaID)
		if err != nil {
			return nil, err
		}
		if r == nil {
			continue
		}
		if _, others := voters(sh, []int32{own.NodeID}); r.Action == RepairReset && len(others) > 0 {
			r.Action = RepairRejoin
		} else if r.Action == RepairReset {
			r.Lost = s.partitionsOf(sh)
		}
		plan = append(plan, *r)
	}
	return plan, nil
}

// checkReplica returns what this node alone could do about a replica, nil if its checkpoint is intact.
func (s *stopped) checkReplica(shardID, replicaID uint64) (*RepairedShard, error) {
	problem := replica.CheckCheckpoint(s.fsys, s.wal, filepath.Join(s.dir, replicasDir), shardID, replicaID)
	if !replica.IsCorrupt(problem) {
		return nil, problem
	}
	r := &RepairedShard{Shard: shardID, Replica: replicaID, Problem: problem.Error(), Action: RepairReset, Lost: []string{}}
	replayable, err := replica.IsReplayable(s.wal, shardID, replicaID)
	if replayable {
		r.Action = RepairReplay
	}
	return r, err
}

func (s *stopped) partitionsOf(sh *metafsm.Shard) []string {
	names := []string{}
	for _, t := range s.image.SortedTopics() {
		for _, p := range t.Partitions {
			if p.Shard == sh.ID {
				names = append(names, fmt.Sprintf("%s-%d", t.Name, p.Index))
			}
		}
	}
	return names
}

// repairShard carries out one action. A reset replica stays unloadable until it has its empty
// checkpoint, so an interrupted repair is planned again. The next start then recovers it like a shard
// that lost its quorum (R20): higher leader epochs show clients that the partitions have changed.
func (s *stopped) repairShard(r *RepairedShard) (err error) {
	if r.Action == RepairRejoin {
		return nil
	}
	if u := s.id.Unsound; u != nil && u.Shard == r.Shard {
		s.id.Unsound = nil
		if err := saveJSON(s.fsys, s.dir, IdentityFile, &s.id); err != nil {
			return err
		}
	}
	root := filepath.Join(s.dir, replicasDir)
	if r.Kept, err = s.setAside(replica.Dir(root, r.Shard, r.Replica)); err != nil || r.Action == RepairReplay {
		return err
	}
	if err := replica.WriteEmpty(s.fsys, s.wal, root, r.Shard, r.Replica); err != nil {
		return err
	}
	return s.commit(&Recovery{Shards: []RecoveredShard{{Shard: r.Shard, Replica: r.Replica}}}, nil)
}

// setAside renames a replica's directory to a name that the node ignores, and returns that.
func (s *stopped) setAside(dir string) (string, error) {
	for n := 1; ; n++ {
		kept := fmt.Sprintf("%s.corrupt%d", dir, n)
		_, err := s.fsys.Stat(kept)
		if err == nil {
			continue
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if err := s.fsys.Rename(dir, kept); err != nil {
			return "", err
		}
		return kept, s.fsys.SyncDir(filepath.Dir(dir))
	}
}
