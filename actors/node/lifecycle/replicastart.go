package lifecycle

import (
	"slices"

	"chronik/cluster/raft"
)

// Until a node is registered, its metadata may be older than its start, and name members that
// were removed since: it was away, or ended before it had saved what it knew, or a new copy of the
// metadata begins with their history.

// isMember tells if a local replica may be started. One that has a log goes on from there,
// however old the metadata are: Raft tells it what it has missed. One without a log has
// never run here, or has been removed, and must not begin anew: as a founder of its shard it
// would vote with nothing. Only present metadata tell which, so it waits for them.
func (l *Manager) isMember(id raft.Stored) (bool, error) {
	stored, err := l.Raft.Stored()
	if err != nil || slices.Contains(stored, id) {
		return err == nil, err
	}
	return l.Work.Await(l.Living, l.present) == nil && !l.isStray(l.Image.Load(), id), nil // or the start has failed
}

// MayBegin tells if a replica may be started, which gets the files of the node's former one if
// it is new.
func (l *Manager) MayBegin(id raft.Stored, fresh bool) (bool, error) {
	may, err := l.isMember(id)
	if may && fresh {
		err = l.Dir.Inherit(id.ShardID, id.ReplicaID)
	}
	return may && err == nil, err
}
