package datadir

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"chronik/actors/control/formation"
	"chronik/wal"
	"chronik/wal/vfs"
)

// dataFormat is the version of the data directory's layout.
const dataFormat = 1

// Identity identifies a node for the lifetime of its data directory. It is stored in node.json.
type Identity struct {
	Format int `json:"format"`
	// ClusterID is empty until the node has formed or joined a cluster.
	ClusterID string `json:"cluster_id"`
	// Name is the node's internal name in Raft memberships.
	Name string `json:"node_name"`
	// NodeID is the broker id, 0 until the cluster has given one.
	NodeID int32 `json:"node_id"`
	// MetaReplica is the id of the node's replica of the metadata shard.
	MetaReplica uint64 `json:"meta_replica"`
	// Founders are the initial members of the metadata shard, if this node is
	// one of them; a node that joined later has none.
	Founders []Member `json:"founders,omitempty"`
	// Left is the id of a cluster that the node has left. The next start first deletes that
	// cluster's data, then clears the field.
	Left string `json:"left,omitempty"`
	// Log is the mark of the write-ahead log, zero until there is one. Versions without marks omit
	// it.
	Log *wal.Mark `json:"log,omitempty"`
	// Lost describes the Raft state that the node was found to have lost.
	Lost string `json:"lost,omitempty"`
	// Unsound is a replica whose files could not be loaded.
	Unsound *Unsound `json:"unsound,omitempty"`
	// Former is the previous incarnation that this node replaces.
	Former *Former `json:"former,omitempty"`
	// Released is set if the node gave up its votes, and with them its share of leaders, at
	// shutdown.
	Released bool `json:"released,omitempty"`
	// Boots is the boot epoch. It increases with every start, even across a lost disk, because it
	// is at least the Unix time in milliseconds when it is written.
	Boots uint64 `json:"boots"`
}

// Member is an initial member of the metadata shard.
type Member struct {
	Name      string `json:"name"`
	ReplicaID uint64 `json:"replica_id"`
}

// Former is a node's previous incarnation.
type Former struct {
	ClusterID string `json:"cluster_id"`
	Name      string `json:"node_name"` // empty if the node does not know it
}

// loadIdentity reads the node's identity, or creates one in an empty directory, and counts this
// start.
func (d *Dir) loadIdentity() error {
	path := d.Join(IdentityFile)
	raw, err := vfs.ReadFile(d.FS, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		names, err := d.FS.List(d.Path)
		if err != nil {
			return err
		}
		for _, n := range names {
			if n != lockFile && n != SecureDir && n != AuditDir && n != IdentityFile+".tmp" && !isForeign(n) && !d.isEmptyVolume(n) {
				return fmt.Errorf("%s holds %s but no %s: it is not a chronik data directory, or that file was lost; restore the file, or start with an empty directory if other nodes have replicas", d.Path, n, IdentityFile)
			}
		}
		d.id = d.newIdentity()
	case err != nil:
		return err
	default:
		if d.id, err = decodeIdentity(path, raw); err != nil {
			return err
		}
	}
	return d.countStart()
}

// isEmptyVolume reports whether name is one of the node's own subdirectories and holds no data, as
// the mount point of a new volume does.
func (d *Dir) isEmptyVolume(name string) bool {
	if name != LogDir && name != RaftDir && name != replicasDir {
		return false
	}
	names, err := d.FS.List(d.Join(name))
	return err == nil && !hasOwn(names)
}

// countStart assigns this start its boot epoch. Peers will learn the epoch, so the next start must
// know it too, or it would take the directory for an older copy. If the disk is too full to write
// node.json, the start is counted in the length of the lock file, which needs neither a block nor a
// directory entry.
func (d *Dir) countStart() error {
	lock, err := d.FS.OpenReadWrite(d.Join(lockFile))
	if err != nil {
		return err
	}
	defer lock.Close()
	unnoted, err := lock.Size()
	if err != nil {
		return err
	}
	count := func(starts int64) error { return errors.Join(lock.Truncate(starts), lock.Sync()) }
	last := d.id.Boots + uint64(unnoted)
	d.LastBoot, d.id.Boots = last, max(last+1, uint64(max(0, d.Now.UnixMilli())))
	uncounted := false // starts that could not grow the lock file took their epoch from the clock
	if _, err := d.FS.Stat(d.Join(IdentityFile + ".tmp")); err == nil {
		d.LastBoot, uncounted = math.MaxUint64, unnoted == 0
	}
	switch err = d.Save(IdentityFile, &d.id); {
	case err == nil && unnoted > 0:
		return count(0)
	case vfs.IsFull(err):
		if !uncounted && count(unnoted+1) == nil {
			d.id.Boots = last + 1
		}
		return errors.Join(err, d.FS.SyncDir(d.Path))
	}
	return err
}

func decodeIdentity(path string, raw []byte) (id Identity, err error) {
	if err := json.Unmarshal(raw, &id); err != nil {
		return id, fmt.Errorf("%s: %w", path, err)
	}
	if id.Format > dataFormat {
		return id, &FormatError{Path: path, Format: id.Format, Knows: dataFormat}
	}
	if id.Format < 1 || id.Name == "" || (id.ClusterID == "") != (id.MetaReplica == 0) {
		return id, fmt.Errorf("%s: required fields are missing or inconsistent; restore the file, or start with an empty directory if other nodes have replicas", path)
	}
	return id, nil
}

func (d *Dir) newIdentity() Identity {
	var name [6]byte
	d.Random(name[:])
	return Identity{Format: dataFormat, Name: "n" + hex.EncodeToString(name[:]), Log: new(wal.Mark)}
}

// Place returns the node's cluster membership, or nil if it has none.
func (id *Identity) Place() *formation.Membership {
	if id.ClusterID == "" {
		return nil
	}
	m := &formation.Membership{ClusterID: id.ClusterID, NodeID: id.NodeID, MetaReplica: id.MetaReplica}
	for _, f := range id.Founders {
		m.Founders = append(m.Founders, formation.Founder(f))
	}
	return m
}

// Identity returns the current content of node.json.
func (d *Dir) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.id
}

// Update changes node.json durably.
func (d *Dir) Update(change func(id *Identity)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := d.id
	change(&id)
	if err := d.Save(IdentityFile, &id); err != nil {
		return err
	}
	d.id = id
	return nil
}

// Leave gives the node a new identity, which replaces former if that is not nil. The next start
// deletes the stored data. The name changes too: peers rely on a name belonging to one cluster
// forever, however stale their information is.
func (d *Dir) Leave(former *Former) error {
	return d.Update(func(id *Identity) {
		left := id.ClusterID
		*id = d.newIdentity()
		id.Left, id.Former = left, former
	})
}

// toleratesFull reports whether err is a full disk and the node can continue with the existing
// node.json.
func (d *Dir) toleratesFull(err error) bool {
	if !vfs.IsFull(err) || d.Identity().ClusterID == "" {
		return false
	}
	d.Logger.Warn().Err(err).Str("file", IdentityFile).Msg("disk full; continuing without updating the file")
	return true
}
