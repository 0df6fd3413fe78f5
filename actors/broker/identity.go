package broker

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"math"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"chronik/actors/control/formation"
	"chronik/wal"
	"chronik/wal/vfs"
)

// ErrDataDirInUse tells that another process runs on the data directory.
var ErrDataDirInUse = errors.New("data directory is in use by another process")

// dataFormat is the version of the data directory's layout.
const dataFormat = 1

// FormatError tells that the data directory was written by a newer program.
type FormatError struct {
	Path          string
	Format, Knows int
}

// Error returns a sentence.
func (e *FormatError) Error() string {
	return fmt.Sprintf("%s: data format %d is newer than this program knows (%d); use a newer chronik", e.Path, e.Format, e.Knows)
}

// identity is who a node is, for as long as its data directory lives. It is
// kept in node.json.
type identity struct {
	Format int `json:"format"`
	// ClusterID is empty until the node has formed or joined a cluster.
	ClusterID string `json:"cluster_id"`
	// Name is the node's logical name in Raft memberships.
	Name string `json:"node_name"`
	// NodeID is the broker id, 0 until the cluster has given one.
	NodeID int32 `json:"node_id"`
	// MetaReplica is the id of the node's replica of the metadata shard.
	MetaReplica uint64 `json:"meta_replica"`
	// Founders are the initial members of the metadata shard, if this node is
	// one of them; a node that joined later has none.
	Founders []member `json:"founders,omitempty"`
	// Left is a cluster that never came to life and that the node has left. What it has
	// stored for it is removed before anything else, and then this is empty.
	Left string `json:"left,omitempty"`
	// Log is the mark of the write-ahead log, zero until there is one. Versions that have
	// no marks leave it out.
	Log *wal.Mark `json:"log,omitempty"`
	// Lost says what the node was found to have forgotten.
	Lost string `json:"lost,omitempty"`
	// Unsound is a replica whose files could not be loaded.
	Unsound *unsound `json:"unsound,omitempty"`
	// Former is the member whose place this node takes.
	Former *former `json:"former,omitempty"`
	// Released tells that this node gave up its votes when it stopped, and with them its share
	// of leaders.
	Released bool `json:"released,omitempty"`
	// Boots is the boot epoch: it grows with every start, also if the disk was
	// lost meanwhile, because it is not below the time of day in milliseconds.
	Boots    uint64 `json:"boots"`
	lastBoot uint64 // of the start before this one, the highest number if that is not known
}

// member is an initial member of the metadata shard.
type member struct {
	Name      string `json:"name"`
	ReplicaID uint64 `json:"replica_id"`
}

// IdentityFile is in the data directory of each node that was ever started.
const IdentityFile = "node.json"

// SecureDir is a directory in the data directory for the owner of the node, who can keep its keys
// and certificates there. It may be there before the first start.
const SecureDir = "secure"

// lostAndFound is what ext4 and others put at the root of every file system.
const lostAndFound = "lost+found"

// isForeign tells if a name in the data directory, or below it, is a file system's or a file
// manager's: each directory may be a volume of its own, with .snapshot or .Trashes, and
// somebody may have looked into it with a program that leaves a .DS_Store. The node does not
// touch them, and may not even be allowed to.
func isForeign(name string) bool { return name == lostAndFound || strings.HasPrefix(name, ".") }

// loadIdentity reads the node's identity, or makes one for an empty directory,
// and counts this start. fresh tells if the node is new.
func loadIdentity(fsys vfs.FS, dir string) (id identity, fresh bool, err error) {
	path := filepath.Join(dir, IdentityFile)
	raw, err := readFile(fsys, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		names, err := fsys.List(dir)
		if err != nil {
			return id, false, err
		}
		for _, n := range names {
			if n != lockFile && n != SecureDir && n != IdentityFile+".tmp" && !isForeign(n) {
				return id, false, fmt.Errorf("%s holds %s but no %s: it is not a chronik data directory, or has lost that file: put it back, or start with an empty directory if other nodes have copies", dir, n, IdentityFile)
			}
		}
		id, fresh = newIdentity(), true
	case err != nil:
		return id, false, err
	default:
		if id, err = decodeIdentity(path, raw); err != nil {
			return id, false, err
		}
	}
	id.lastBoot = id.Boots
	if _, err := fsys.Stat(path + ".tmp"); err == nil {
		id.lastBoot = math.MaxUint64 // for lack of room a later one may not have been noted
	}
	id.Boots = max(id.Boots+1, uint64(max(0, time.Now().UnixMilli())))
	return id, fresh, id.save(fsys, dir)
}

func decodeIdentity(path string, raw []byte) (id identity, err error) {
	if err := json.Unmarshal(raw, &id); err != nil {
		return id, fmt.Errorf("%s: %w", path, err)
	}
	if id.Format > dataFormat {
		return id, &FormatError{Path: path, Format: id.Format, Knows: dataFormat}
	}
	if id.Format < 1 || id.Name == "" || (id.ClusterID == "") != (id.MetaReplica == 0) {
		return id, fmt.Errorf("%s: incomplete", path)
	}
	return id, nil
}

func newIdentity() identity {
	var name [6]byte
	rand.Read(name[:])
	return identity{Format: dataFormat, Name: "n" + hex.EncodeToString(name[:]), Log: new(wal.Mark)}
}

// newClusterID returns a random id in the form of Kafka's.
func newClusterID() string {
	var id [16]byte
	rand.Read(id[:])
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// place returns the node's in its cluster, nil if it has none.
func (id *identity) place() *formation.Membership {
	if id.ClusterID == "" {
		return nil
	}
	m := &formation.Membership{ClusterID: id.ClusterID, NodeID: id.NodeID, MetaReplica: id.MetaReplica}
	for _, f := range id.Founders {
		m.Founders = append(m.Founders, formation.Founder(f))
	}
	return m
}

// deploymentID keeps Raft traffic of different clusters apart.
func (id *identity) deploymentID() uint64 {
	h := fnv.New64a()
	h.Write([]byte(id.ClusterID))
	return max(h.Sum64(), 1)
}

// kept is node.json as it is now. What a node finds out about itself while it runs is noted
// beside its start.
type kept struct {
	mu sync.Mutex
	id identity
}

// keep changes node.json durably and returns what it says now.
func (b *Broker) keep(change func(id *identity)) (identity, error) {
	b.kept.mu.Lock()
	defer b.kept.mu.Unlock()
	id := b.kept.id
	change(&id)
	if err := id.save(b.cfg.FS, b.cfg.DataDir); err != nil {
		return id, err
	}
	b.kept.id = id
	return id, nil
}

// save replaces node.json durably.
func (id *identity) save(fsys vfs.FS, dir string) error {
	return saveJSON(fsys, dir, IdentityFile, id)
}

// saveJSON replaces a file in dir durably.
func saveJSON(fsys vfs.FS, dir, name string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	path := filepath.Join(dir, name)
	f, err := fsys.Create(path + ".tmp")
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(append(raw, '\n'), 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := fsys.Rename(path+".tmp", path); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

func readFile(fsys vfs.FS, path string) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size == 0 {
		return nil, err
	}
	buf := make([]byte, size)
	if _, err := f.ReadAt(buf, 0); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return buf, nil
}

// randomUint64 returns a number that no other process is likely to draw.
func randomUint64() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.LittleEndian.Uint64(b[:])
}
