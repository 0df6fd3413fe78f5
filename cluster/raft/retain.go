package raft

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/lni/dragonboat/v4"

	"chronik/wal"
)

// How much of a shard's log is kept behind its checkpoint.
//
// A replica that is behind is served from the log as long as the log reaches
// back far enough, else by a snapshot of all that it has not got. So
// some of the log stays: on every replica a fixed amount, because any of them
// may lead next, and on the leader, up to a higher limit, what the replicas
// that answer have not got yet. A replica that is being filled, or has just
// been, needs all that was appended since its snapshot was taken, or it would
// have to be filled again and again; for it the limit is higher still.
//
// When the log's files are over their budget (R13), none of that counts but
// the replica that is being filled.
//
// Each cut takes a snapshot record at the present index, and after a restart
// the log begins there for Raft. So a log is cut seldom: when as much can go
// as is kept.
const fillingFactor = 8

// Compact says that the log up to index, which a durable checkpoint covers, is
// not needed by the local replica any more, and lets go what is not kept for
// others either; pressed tells that the log's files are over their budget. It
// blocks until Raft has recorded that or refused it; a refusal for lack of
// news is no error. If the disk has no room for the record, its error is returned
// (vfs.IsFull); of calls at the same time maybe by another one.
func (h *Host) Compact(ctx context.Context, shardID, index uint64, pressed bool) error {
	s := h.shard(shardID)
	if s == nil {
		return ErrNoShard
	}
	target := h.releasable(s, shardID, index, pressed)
	// Raft keeps the entry at its snapshot's index, and needs the one up to
	// which it cuts.
	if target < 2 || h.opts.Log.BytesBetween(shardID, s.replicaID, 0, target-1) == 0 {
		return nil
	}
	h.noRecord.Store(nil)
	rs, err := h.nh.RequestSnapshot(shardID, dragonboat.SnapshotOption{
		OverrideCompactionOverhead: true,
		CompactionIndex:            target - 1,
	}, compactTimeout)
	if err != nil {
		return mapError(err)
	}
	unrequest := s.noteCut(target - 1)
	defer rs.Release()
	select {
	case r := <-rs.AppliedC():
		full := h.noRecord.Swap(nil)
		switch {
		case r.Completed():
			h.metrics.compactions.Inc()
			return nil
		case full != nil:
			unrequest()
			return fmt.Errorf("record the log compaction of shard %d: %w", shardID, *full)
		case r.Rejected():
			unrequest()
			return h.cutQuiet(s, shardID, target)
		}
		return ErrNotReady
	case <-ctx.Done():
		return ctx.Err()
	}
}

// cutQuiet lets go of the log of a shard to which nothing was applied since
// its last snapshot record: Raft takes no other one, so that what was kept at
// that time would stay for ever. Raft is not told. Where it needs an entry that
// is gone it takes that for one that it has let go itself, except when it makes
// a cut that was requested before: it needs that cut's last entry and panics
// without it. So this one waits for another time while such a cut is ahead.
func (h *Host) cutQuiet(s *shard, shardID, target uint64) error {
	log := h.opts.Log
	upTo := min(target, log.Snapshot(shardID, s.replicaID).Index)
	if upTo <= 2 || log.RemovedTo(shardID, s.replicaID) < s.lastCut() {
		return nil
	}
	h.metrics.compactions.Inc()
	if err := log.RemoveEntriesTo(shardID, s.replicaID, upTo-2); err != nil {
		return err
	}
	_, err := log.CompactEntriesTo(shardID, s.replicaID, upTo-2)
	return err
}

// noteCut notes that Raft was asked to cut the log at index, which it does some
// time later, on a goroutine of its own. What is returned takes it back.
func (s *shard) noteCut(index uint64) (undo func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.cut
	s.cut = max(s.cut, index)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cut = before
	}
}

// lastCut returns the highest index at which Raft was asked to cut the log and
// has not refused.
func (s *shard) lastCut() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut
}

// compactTimeout bounds how long Raft may take to record a cut.
const compactTimeout = 10 * time.Second

// releasable returns up to where the log may go, 0 if it is not worth it.
func (h *Host) releasable(s *shard, shardID, index uint64, pressed bool) uint64 {
	log, id := h.opts.Log, s.replicaID
	target := index
	if !pressed {
		target = min(index, log.IndexBelow(shardID, id, h.opts.RetainBytes))
	}
	lowest, filling := h.lowest(s, shardID)
	if lowest < target {
		limit := h.opts.RetainMaxBytes
		switch {
		case filling:
			limit *= fillingFactor
		case pressed:
			limit = 0
		}
		if log.DiskState() != wal.DiskOK {
			limit = 0
		}
		over := target
		if limit > 0 {
			over = min(target, log.IndexBelow(shardID, id, limit))
		}
		if over <= lowest {
			h.metrics.compactsHeld.Inc()
		} else if out := h.streams.sending(shardID); out != nil {
			out.fail(errLogHeld) // Raft cuts no log while it sends
			return 0
		}
		target = max(lowest, over)
	}
	if !pressed && log.BytesBetween(shardID, id, 0, target) < h.opts.RetainBytes {
		return 0
	}
	if h.streams.sending(shardID) != nil {
		return 0
	}
	return target
}

// lowest returns the index behind which replicas that answer need the log, and
// if one of them is being filled.
func (h *Host) lowest(s *shard, shardID uint64) (index uint64, filling bool) {
	index = math.MaxUint64
	if out := h.streams.sending(shardID); out != nil {
		index, filling = 0, true
	}
	filled := s.filledReplicas()
	for _, p := range h.Progress(shardID) {
		until, ok := filled[p.ReplicaID]
		fresh := ok && p.Match < until && time.Since(p.Contact) < snapshotStallTimeout // it is silent while it installs
		if !p.Active && !fresh {
			continue
		}
		index = min(index, p.Match)
		filling = filling || fresh
	}
	return index, filling
}

// noteFilled remembers that a replica was sent a snapshot while the log ended
// at last: until it has come so far it counts as being filled.
func (s *shard) noteFilled(replicaID, last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.filled == nil {
		s.filled = make(map[uint64]uint64)
	}
	s.filled[replicaID] = last
}

// filledReplicas returns the replicas that were sent a snapshot, each with
// the log's end at that time.
func (s *shard) filledReplicas() map[uint64]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make(map[uint64]uint64, len(s.filled))
	for id, last := range s.filled {
		if f := s.match[id]; f != nil && f.match >= last {
			delete(s.filled, id)
			continue
		}
		out[id] = last
	}
	return out
}
