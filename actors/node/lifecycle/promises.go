package lifecycle

import (
	"slices"
	"time"

	"chronik/cluster/raft"
)

// promisesInterval is how often promises are written down while nothing happens to any node.
const promisesInterval = 10 * time.Minute

// NotePromises writes down what others have promised, if the disk has room for it: a node does without.
func (l *Life) NotePromises() {
	if err := l.savePromises(); err != nil {
		l.Logger.Info().Err(err).Msg("it is not noted how far other nodes have come")
	}
}

// savePromises writes them if there is something new. Replicas that are gone for good are
// left out.
func (l *Life) savePromises() error {
	r := &l.recall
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
	err := l.Dir.SavePromises(l.Name, now)
	if err == nil {
		r.kept = now
	}
	return err
}

// keepPromises notes them until the node stops.
func (l *Life) keepPromises() {
	for {
		if !l.Wait(l.Living, l.recall.parted, promisesInterval) && l.Living.Err() != nil {
			return
		}
		l.NotePromises()
	}
}
