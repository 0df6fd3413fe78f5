package lifecycle

import (
	"slices"
	"time"

	"chronik/cluster/raft"
)

// positionsInterval is how often peers' acknowledged positions are saved while no peer disconnects.
const positionsInterval = 10 * time.Minute

// SavePositions saves the log positions acknowledged by peers. A failure, such as a full disk, is
// only logged.
func (l *Manager) SavePositions() {
	if err := l.writePositions(); err != nil {
		l.Logger.Info().Err(err).Msg("cannot save the log positions acknowledged by peers")
	}
}

// writePositions writes the positions if they have changed. It omits removed replicas.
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

// savePositionsLoop saves the positions until the node stops.
func (l *Manager) savePositionsLoop() {
	for {
		if !l.Wait(l.Living, l.stale.parted, positionsInterval) && l.Living.Err() != nil {
			return
		}
		l.SavePositions()
	}
}
