package lifecycle

import (
	"slices"

	"chronik/cluster/raft"
)

// Until a node has registered, its image may be outdated and list replicas that were removed since:
// the node was down, crashed before saving the image, or is replaying history into a new metadata
// replica.

// isMember reports whether a local replica may be started. A replica with a log always may, because
// Raft sends it what it missed. One without a log has either never run here or was removed. A
// removed one must not restart: as an initial member of its shard it would vote with an empty log.
// Only a current image distinguishes the two, so isMember waits for one.
func (l *Manager) isMember(id raft.Stored) (bool, error) {
	stored, err := l.Raft.Stored()
	if err != nil || slices.Contains(stored, id) {
		return err == nil, err
	}
	return l.Work.Await(l.Living, l.present) == nil && !l.isStray(l.Image.Load(), id), nil // Await fails if startup failed
}

// MayBegin reports whether a replica may be started. A fresh replica inherits the files of the
// node's previous replica.
func (l *Manager) MayBegin(id raft.Stored, fresh bool) (bool, error) {
	may, err := l.isMember(id)
	if may && fresh {
		err = l.Dir.Inherit(id.ShardID, id.ReplicaID)
	}
	return may && err == nil, err
}
