package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"chronik/actors/node/core"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
)

// removeTimeout bounds the removal of a replica's log.
const removeTimeout = time.Minute

// removePause is the time between attempts. Raft stops a replica asynchronously.
const removePause = 50 * time.Millisecond

// Remove stops a replica that was removed from its shard and deletes its data.
func (l *Manager) Remove(id raft.Stored) {
	l.removeNowOrLater(func() error { return l.removeReplica(id.ShardID, id.ReplicaID) })
}

// removeNowOrLater calls remove and, if that fails, retries the cleanup in the background. Leftover
// files are harmless, so failure is not fatal. On NFS and some FUSE file systems a directory cannot
// be deleted while one of its files is open, and on a full disk the removal may not be recordable.
func (l *Manager) removeNowOrLater(remove func() error) {
	err := remove()
	if err == nil || l.garbage.Swap(true) {
		return
	}
	l.Logger.Warn().Err(err).Msg("files of a removed replica cannot be removed now; retrying every minute")
	l.Go("janitor", func() {
		for err != nil {
			if l.Pause(l.Living, cmp.Or(l.opts.GarbagePause, time.Minute)) != nil {
				return
			}
			err = l.removeStrays()
		}
		l.garbage.Store(false)
		l.Logger.Info().Msg("leftover files of removed replicas deleted")
	})
}

// removeReplica stops a removed replica and deletes its log, checkpoint and segments. It blocks.
func (l *Manager) removeReplica(shardID, replicaID uint64) error {
	l.removing.Lock()
	defer l.removing.Unlock()
	host := l.Raft
	stored, err := host.Stored()
	if err != nil || !slices.Contains(stored, raft.Stored{ShardID: shardID, ReplicaID: replicaID}) {
		return err
	}
	if err := host.StopShard(shardID, replicaID); err != nil && !errors.Is(err, raft.ErrNoShard) {
		return unlessClosing(err)
	}
	ctx, cancel := l.Work.Within(context.Background(), removeTimeout)
	defer cancel()
	for {
		err := host.RemoveData(ctx, shardID, replicaID)
		if err == nil {
			break
		}
		if !errors.Is(err, raft.ErrRunning) && !errors.Is(err, raft.ErrNotReady) {
			return unlessClosing(err)
		}
		if l.Pause(ctx, removePause) != nil {
			return err
		}
	}
	l.Logger.Info().Uint64("shard", shardID).Uint64("replica", replicaID).Msg("replica removed from this node")
	return l.Dir.Discard(shardID, replicaID, l.returns.Load())
}

// unlessClosing drops an error that only means that the node is stopping.
func unlessClosing(err error) error {
	if errors.Is(err, raft.ErrClosed) {
		return nil
	}
	return err
}

// removeStrays deletes the data of replicas that the metadata no longer lists (R20), because the
// node was down when they were removed or crashed while removing them. Ids are never reused, so an
// outdated image only keeps more.
func (l *Manager) removeStrays() error {
	stored, err := l.Raft.Stored()
	if err != nil {
		return err
	}
	image := l.Image.Load() // loaded after the list, so it knows every replica that was started
	var errs []error
	for _, id := range stored {
		if !l.isStray(image, id) {
			continue
		}
		if err := l.removeReplica(id.ShardID, id.ReplicaID); err != nil {
			errs = append(errs, fmt.Errorf("remove the replica of shard %d: %w", id.ShardID, err))
		}
	}
	errs = append(errs, l.removeStrayDirs(image, stored))
	if !l.returns.Load() {
		errs = append(errs, l.Dir.RemoveAside())
	}
	return errors.Join(errs...)
}

// isStray reports whether a replica was removed from its shard.
func (l *Manager) isStray(image *metafsm.Image, id raft.Stored) bool {
	if id.ShardID == core.MetaShard && id.ReplicaID == l.MetaReplica() {
		return false
	}
	if s := image.Shard(id.ShardID); s != nil {
		return s.Forgotten(id.ReplicaID)
	}
	return id.ShardID < image.NextShardID()
}

// removeStrayDirs deletes the directories of replicas that have no log.
func (l *Manager) removeStrayDirs(image *metafsm.Image, stored []raft.Stored) error {
	dirs, err := l.Dir.Stored()
	errs := []error{err}
	for _, id := range dirs {
		if !slices.Contains(stored, id) && l.isStray(image, id) {
			errs = append(errs, l.Dir.Discard(id.ShardID, id.ReplicaID, l.returns.Load()))
		}
	}
	return errors.Join(errs...)
}
