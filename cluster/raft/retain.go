package raft

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/lni/dragonboat/v4"

	"chronik/wal"
)

// Log retention behind a shard's checkpoint.
//
// A lagging replica catches up from the log if the log reaches back far enough, and otherwise needs
// a snapshot. Every replica therefore keeps a fixed amount of log, because any of them may lead
// next. The leader also keeps, up to a higher limit, the entries that reachable replicas still
// lack. A replica that is receiving a snapshot, or has just received one, needs every entry
// appended since the snapshot was taken or it would need one snapshot after another; for it the
// limit is fillingFactor times higher.
//
// When the log's files exceed their budget (R13), entries are kept only for a replica that is
// receiving a snapshot.
//
// Each compaction writes a snapshot record at the current index, and after a restart Raft's log
// starts there. The log is therefore compacted rarely: when as much can be removed as is kept.
const fillingFactor = 8

// Compact removes the log up to index, which a durable checkpoint must cover, except for the
// entries that are retained for other replicas. pressed is set if the log's files exceed their
// budget. It blocks until Raft has recorded or rejected the compaction; a rejection because nothing
// was applied since the last one is not an error. If the disk is too full for the record, that
// error (vfs.IsFull) is returned, possibly by a concurrent call.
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

// cutQuiet compacts the log of a shard that has applied nothing since its last snapshot record.
// Raft accepts no new record then, so the entries retained at that time would stay indefinitely.
// cutQuiet bypasses Raft, which treats a missing entry as compacted, with one exception: a
// compaction that was requested earlier panics if its last entry is missing. cutQuiet therefore
// does nothing while such a compaction is pending.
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

// noteCut records that Raft was asked to compact the log at index, which it does asynchronously.
// The returned function reverts the record.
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

// releasable returns the index up to which the log may be compacted, or 0 if too little would be
// removed.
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
			out.fail(errLogHeld) // Raft does not compact while it sends a snapshot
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

// lowest returns the index after which reachable replicas need the log, and whether one of them is
// receiving or has just received a snapshot.
func (h *Host) lowest(s *shard, shardID uint64) (index uint64, filling bool) {
	index = math.MaxUint64
	if out := h.streams.sending(shardID); out != nil {
		index, filling = 0, true
	}
	filled := s.filledReplicas()
	for _, p := range h.Progress(shardID) {
		until, ok := filled[p.ReplicaID]
		fresh := ok && p.Match < until && time.Since(p.Contact) < snapshotStallTimeout // a replica does not respond while it installs a snapshot
		if !p.Active && !fresh {
			continue
		}
		index = min(index, p.Match)
		filling = filling || fresh
	}
	return index, filling
}

// noteFilled records that a replica was sent a snapshot when the log ended at last. The higher
// retention limit applies until the replica reaches that index.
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
