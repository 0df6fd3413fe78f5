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

// removeTimeout bounds how long a replica's log may take to be let go.
const removeTimeout = time.Minute

// removePause is the time between two attempts: Raft ends a replica beside its
// caller.
const removePause = 50 * time.Millisecond

// Remove ends a replica that the cluster has taken out of its shard, and removes its data.
func (l *Manager) Remove(id raft.Stored) {
	l.removeNowOrLater(func() error { return l.removeReplica(id.ShardID, id.ReplicaID) })
}

// removeNowOrLater removes what nobody needs any more. What cannot be removed is in nobody's
// way: on NFS and some FUSE file systems a directory stays as long as somebody has one of
// its files open, and on a full disk the note that something is gone may find no room. So
// it is no failure, and tried again.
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

// removeReplica stops a replica that is no member of its shard any more and
// deletes its log, checkpoint and segments. It blocks.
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

// unlessClosing swallows an error that only says that the node is stopping.
func unlessClosing(err error) error {
	if errors.Is(err, raft.ErrClosed) {
		return nil
	}
	return err
}

// removeStrays deletes what is on the disk of replicas that the metadata know no
// more (R20): the node was away when they were removed, or ended in the middle of
// removing them. Ids are not given twice, so that an image that is behind only
// makes it keep more.
func (l *Manager) removeStrays() error {
	stored, err := l.Raft.Stored()
	if err != nil {
		return err
	}
	image := l.Image.Load() // after what is stored: it knows whatever was started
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

// isStray tells if a replica was a member of its shard and is none any more.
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
