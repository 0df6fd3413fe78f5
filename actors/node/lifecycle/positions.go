package lifecycle

import (
	"slices"
	"time"

	"chronik/cluster/raft"
)

// positionsInterval is how often promises are written down while nothing happens to any node.
const positionsInterval = 10 * time.Minute

// SavePositions writes down what others have promised, if the disk has room for it: a node does without.
func (l *Manager) SavePositions() {
	if err := l.writePositions(); err != nil {
		l.Logger.Info().Err(err).Msg("cannot save the log positions acknowledged by peers")
	}
}

// writePositions writes them if there is something new. Replicas that are gone for good are
// left out.
func (l *Manager) writePositions() error {
	r := &l.stale
	r.keeping.Lock()
	defer r.keeping.Unlock()
	image := l.Image.Load()
	if image == nil || l.Failed() {
		return nil
	}
	now := slices.DeleteFunc(l.Raft.Promises(), func(p raft.Promise) bool {
		return l.isStray(image, raft.Stored{ShardID: p.ShardID, ReplicaID: p.ReplicaID})
	})
	if slices.Equal(now, r.kept) {
		return nil
	}
	err := l.Dir.SavePositions(l.Name, now)
	if err == nil {
		r.kept = now
	}
	return err
}

// savePositionsLoop notes them until the node stops.
func (l *Manager) savePositionsLoop() {
	for {
		if !l.Wait(l.Living, l.stale.parted, positionsInterval) && l.Living.Err() != nil {
			return
		}
		l.SavePositions()
	}
}
