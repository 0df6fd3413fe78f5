package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/rs/zerolog"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/wal"
	"chronik/wal/checkpoint"
	"chronik/wal/vfs"
)

// Survey describes the data on a stopped node's disk. Surviving nodes are compared by its JSON
// form, so fields keep their names and meaning.
type Survey struct {
	ClusterID string `json:"cluster_id"`
	Node      int32  `json:"node"`            // broker id, 0 if the node was never registered
	Name      string `json:"name"`            // internal name
	Label     string `json:"label,omitempty"` // configured name, if any
	// Recovering are the shards that the node's next start recovers.
	Recovering []uint64          `json:"recovering"`
	Replicas   []SurveyedReplica `json:"replicas"` // by shard and replica id
}

// NodeName returns how messages refer to the node; see [metafsm.Image.NodeName].
func (s *Survey) NodeName() string {
	return "node " + (&metafsm.Broker{ID: s.Node, Label: s.Label}).Display()
}

// SurveyedReplica is a replica on the disk of a stopped node. Indexes are Raft log indexes. Of two
// replicas of a shard, the longer one has the higher last term or, at equal terms, the higher last
// index.
type SurveyedReplica struct {
	Shard   uint64 `json:"shard"`
	Replica uint64 `json:"replica"`
	Kind    string `json:"kind"` // meta, coordination or data; unknown if the local metadata lacks the shard
	// Role is voter, non-voter, leaving, or stray if the local metadata does not list the replica.
	Role       string `json:"role"`
	LastTerm   uint64 `json:"last_term"`
	LastIndex  uint64 `json:"last_index"`
	Committed  uint64 `json:"committed"`  // known to be committed; more may be
	Checkpoint uint64 `json:"checkpoint"` // index of the durable state
	Partitions int    `json:"partitions"`
	Damage     string `json:"damage,omitempty"` // why it cannot be used
}

// behind reports whether o is longer than r.
func (r *SurveyedReplica) behind(o *SurveyedReplica) bool {
	return o.LastTerm > r.LastTerm || o.LastTerm == r.LastTerm && o.LastIndex > r.LastIndex
}

func (s *Survey) replica(shard uint64) *SurveyedReplica {
	for i := range s.Replicas {
		if r := &s.Replicas[i]; r.Shard == shard && r.Role != roleStray {
			return r
		}
	}
	return nil
}

const roleStray = "stray"

// stopped is the data directory of a stopped node.
type stopped struct {
	fsys  vfs.FS
	dir   string
	log   zerolog.Logger
	id    Identity
	wal   *wal.LogStore
	image *metafsm.Image // with the entire metadata log applied
	lock  io.Closer
}

// openStopped opens a data directory for an offline tool. It returns an error wrapping [ErrInUse]
// if the node is running.
func openStopped(fsys vfs.FS, dir string, log zerolog.Logger) (*stopped, error) {
	s, err := openStoppedLog(fsys, dir, log)
	if err != nil {
		return nil, err
	}
	if s.image, err = replica.SurveyMeta(s.wal, s.metaOptions()); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// openStoppedLog is openStopped without loading the metadata.
func openStoppedLog(fsys vfs.FS, dir string, log zerolog.Logger) (*stopped, error) {
	s := &stopped{fsys: fsys, dir: dir, log: log}
	path := filepath.Join(dir, IdentityFile)
	raw, err := vfs.ReadFile(fsys, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no %s: it is not a chronik data directory", dir, IdentityFile)
	}
	if err != nil {
		return nil, err
	}
	if s.id, err = decodeIdentity(path, raw); err != nil {
		return nil, err
	}
	if s.id.ClusterID == "" {
		return nil, fmt.Errorf("the node in %s has not joined a cluster yet, so there is nothing to recover", dir)
	}
	s.lock, err = fsys.Lock(filepath.Join(dir, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%s: %w: stop the node first", dir, ErrInUse)
	}
	if err != nil {
		return nil, err
	}
	s.wal, err = wal.Open(wal.Options{FS: s.fsys, Dir: filepath.Join(s.dir, LogDir), Logger: s.log})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("write-ahead log: %w", err), s.close())
	}
	return s, nil
}

func (s *stopped) close() error {
	var err error
	if s.wal != nil {
		err = s.wal.Close()
	}
	s.lock.Close()
	return err
}

func (s *stopped) metaOptions() replica.MetaOptions {
	return replica.MetaOptions{
		ShardID: MetaShard, ReplicaID: s.id.MetaReplica,
		FS: s.fsys, Dir: filepath.Join(s.dir, replicasDir), Log: s.wal, Logger: s.log,
	}
}

// Inspect lists the replicas in the data directory of a stopped node. It opens the write-ahead log
// as a start does and changes no stored data.
func Inspect(fsys vfs.FS, dir string, log zerolog.Logger) (*Survey, error) {
	s, err := openStopped(fsys, dir, log)
	if err != nil {
		return nil, err
	}
	out, err := s.survey()
	return out, errors.Join(err, s.close())
}

func (s *stopped) survey() (*Survey, error) {
	states, err := s.wal.States()
	if err != nil {
		return nil, err
	}
	pending, err := loadPending(s.fsys, s.dir)
	if err != nil {
		return nil, err
	}
	out := &Survey{ClusterID: s.id.ClusterID, Node: s.nodeID(), Name: s.id.Name, Recovering: []uint64{}, Replicas: []SurveyedReplica{}}
	if b := s.image.BrokerByName(s.id.Name); b != nil {
		out.Label = b.Label
	}
	for _, p := range pending.Shards {
		out.Recovering = append(out.Recovering, p.Shard)
	}
	for _, state := range states {
		r := SurveyedReplica{
			Shard: state.ShardID, Replica: state.ReplicaID, Kind: "unknown", Role: roleStray,
			LastTerm: state.LastTerm, LastIndex: state.LastIndex, Committed: state.Commit,
		}
		if sh := s.image.Shard(state.ShardID); sh != nil {
			r.Kind, r.Partitions = sh.Kind.String(), sh.NumPartitions()
			for _, m := range sh.Replicas {
				if m.ReplicaID == state.ReplicaID {
					r.Role = m.Role.Name()
				}
			}
		}
		dir := replica.Dir(filepath.Join(s.dir, replicasDir), state.ShardID, state.ReplicaID)
		if _, image, err := checkpoint.Open(s.fsys, filepath.Join(dir, "checkpoint")); err != nil {
			r.Damage = err.Error()
		} else {
			r.Checkpoint = image.Index
		}
		out.Replicas = append(out.Replicas, r)
	}
	return out, nil
}

// nodeID returns the node's broker id, even if the node stopped before it learned of its
// registration.
func (s *stopped) nodeID() int32 {
	if b := s.image.BrokerByName(s.id.Name); b != nil {
		return b.ID
	}
	return s.id.NodeID
}
