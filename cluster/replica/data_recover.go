package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"chronik/cluster/raft"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// RecoverFromSnapshot implements raft.StateMachine.
//
// The replica holds a prefix of each partition's log, so the snapshot may contain only the rest
// ([Data.Held]). If the snapshot contains the whole log, because retention or compaction has passed
// the end of the prefix or the prefix is corrupt, the local log is replaced. The state machine is
// swapped last, and one full checkpoint makes everything durable. Until then, a crash leads back to
// the last checkpoint, with truncated logs, and the same snapshot is recovered again. No checkpoint
// is written in between.
func (d *Data) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	d.mu.Lock()
	d.recovering = true // Checkpoint returns early instead of blocking its callers
	d.mu.Unlock()
	d.ckptMu.Lock()
	defer d.ckptMu.Unlock()
	err := d.recover(r, stop)
	if err != nil && !errors.Is(err, raft.ErrStopped) {
		// Raft must not continue without the state.
		Halt(d.opts.Fatal, fmt.Errorf("shard %d: recover from a snapshot: %w", d.opts.ShardID, err))
	}
	return err // only Close follows ErrStopped
}

func (d *Data) recover(r io.Reader, stop <-chan struct{}) error {
	ctx, cancel := whileOpen(stop)
	defer cancel()
	in, err := newSnapshotReader(r)
	if err != nil {
		return err
	}
	if err := in.expect(kindData, d.opts.ShardID); err != nil {
		return err
	}
	f := &filling{d: d, in: in, machine: shardfsm.NewUpTo(d.opts.ShardID, d.opts.MaxLevel)}
	if err := f.run(ctx); err != nil {
		return stopped(ctx, err)
	}
	ids := f.machine.IDs()
	d.mu.Lock()
	d.machine, d.digests = f.machine, digests{}
	d.index = d.settled(in.head.index)
	d.sinceCkpt, d.dueReported = 0, false
	d.missed = true // if this checkpoint fails, the next one is full
	d.noteSealed()
	d.mu.Unlock()
	if err := d.saveAll(ctx); err != nil {
		return stopped(ctx, err)
	}
	d.applied.Store(d.index)
	d.mu.Lock()
	d.recovering = false
	d.mu.Unlock()
	d.opts.Sink.Restored(d.arrived(ids))
	d.opts.Logger.Info().Uint64("shard", d.opts.ShardID).Uint64("index", d.index).Int("partitions", len(ids)).
		Int64("bytes", f.bytes).Msg("shard state restored from snapshot")
	return nil
}

// saveAll makes the whole state durable. The state must not change meanwhile.
func (d *Data) saveAll(ctx context.Context) error {
	return AwaitSpace(ctx, &d.opts.Logger, func() error {
		d.mu.Lock()
		records := d.records(d.machine.IDs())
		flush := d.store.BeginFlush()
		d.mu.Unlock()
		return d.save(ctx, d.index, true, flush, slices.Values(records))
	})
}

// stopped converts an error caused by cancellation into ErrStopped.
func stopped(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return raft.ErrStopped
	}
	return err
}

// whileOpen returns a context that is canceled when stop is closed.
func whileOpen(stop <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// settled returns the effective index of a state at index. An installed snapshot may show that no
// command lies between that index and its own; the entries up to the snapshot are no longer in the
// log.
func (d *Data) settled(index uint64) uint64 {
	return settled(d.opts.Log.Snapshot(d.opts.ShardID, d.opts.ReplicaID), index)
}

// filling is a snapshot recovery in progress.
type filling struct {
	d       *Data
	in      *snapshotReader
	machine *shardfsm.Machine
	bytes   int64 // appended

	// The log that is being filled.
	log       *partlog.Log
	id        uint64
	next, end int64
}

func (f *filling) run(ctx context.Context) error {
	s, err := f.restore()
	if err != nil {
		return err
	}
	if err := f.releaseDropped(ctx); err != nil {
		return err
	}
	for _, id := range slices.Clone(f.d.machine.IDs()) {
		if _, ok := f.machine.Partition(id); !ok {
			f.d.store.Drop(id)
		}
	}
	for s.typ != sectionEnd {
		if ctx.Err() != nil {
			return raft.ErrStopped
		}
		if err := AwaitSpace(ctx, &f.d.opts.Logger, f.d.store.Relieve); err != nil {
			return err
		}
		if err := f.take(s); err != nil {
			return err
		}
		if s, err = f.in.next(); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	if err := f.closeLog(); err != nil {
		return err
	}
	return f.settle()
}

// restore reads the record sections and returns the section after them.
func (f *filling) restore() (section, error) {
	records := make(map[uint64][]byte)
	for {
		s, err := f.in.next()
		if err != nil && !errors.Is(err, io.EOF) {
			return s, err
		}
		if err == nil && s.typ == sectionRecord {
			if _, twice := records[s.key]; twice {
				return s, damaged("records", fmt.Errorf("duplicate key %d", s.key))
			}
			records[s.key] = append([]byte(nil), s.body...)
			continue
		}
		if err := f.machine.Restore(records[shardRecord], maps.All(records)); err != nil {
			return s, damaged("records", err)
		}
		return s, nil
	}
}

// releaseDropped writes a checkpoint if the snapshot contains partitions that were dropped here,
// because their ids can be reused only after one. The current state is valid for that: nothing has
// been changed yet.
func (f *filling) releaseDropped(ctx context.Context) error {
	for _, id := range f.machine.IDs() {
		if !f.d.store.Dropped(id) {
			continue
		}
		return f.d.saveAll(ctx)
	}
	return nil
}

func (f *filling) take(s section) error {
	switch s.typ {
	case sectionLog:
		if err := f.closeLog(); err != nil {
			return err
		}
		return f.openLog(&s)
	case sectionBatches:
		if f.log == nil || s.key != f.id {
			return damaged("batches", fmt.Errorf("partition %d has no preceding log section", s.key))
		}
		return f.append(s.body)
	default:
		return damaged("records", fmt.Errorf("key %d follows the log sections", s.key))
	}
}

// openLog decides whether to extend or replace the local log of a partition.
func (f *filling) openLog(s *section) error {
	first, end, err := s.log()
	if err != nil {
		return err
	}
	p, ok := f.machine.Partition(s.key)
	if !ok || end != p.NextOffset() {
		return damaged("log", fmt.Errorf("partition %d: offsets [%d, %d) do not match the partition state", s.key, first, end))
	}
	whole := first <= p.LogStart()
	l := f.usable(s.key, first, end, whole)
	if l == nil && !whole {
		return damaged("log", fmt.Errorf("partition %d: snapshot has offsets [%d, %d), and this replica lacks the earlier ones", s.key, first, end))
	}
	if l == nil {
		if l, err = f.d.store.Replace(s.key, first); err != nil {
			return err
		}
	}
	f.log, f.id, f.next, f.end = l, s.key, first, end
	return nil
}

// usable returns the partition's log if it belongs to the same assignment and ends in [first, end].
// If the snapshot contains the whole log, the local log must also be intact and end exactly at
// first: compaction may have removed the tombstones for keys that exist only here, which is one
// reason to send a whole log ([dataSnapshot.LeaveOut]). Otherwise a corrupt prefix is kept and
// repaired like any other.
func (f *filling) usable(id uint64, first, end int64, whole bool) *partlog.Log {
	l := f.d.store.Log(id)
	if l == nil {
		return nil
	}
	before, known := f.d.machine.Partition(id)
	after, _ := f.machine.Partition(id)
	v := l.View()
	if !known || before.EpochBase() != after.EpochBase() || v.LogStart() > after.LogStart() ||
		v.HighWatermark() < first || v.HighWatermark() > end || whole && v.HighWatermark() > first {
		return nil
	}
	if err := l.Load(); err != nil && whole {
		f.d.opts.Logger.Warn().Err(err).Uint64("shard", f.d.opts.ShardID).Uint64("partition_id", id).
			Msg("replacing corrupt partition log from snapshot")
		return nil
	}
	return l
}

// append appends the batches that the log lacks.
func (f *filling) append(body []byte) error {
	for len(body) > 0 {
		b, rest, err := batch.Next(body)
		if err != nil {
			return damaged("batches", err)
		}
		if b.BaseOffset() < f.next || b.NextOffset() <= f.next || b.NextOffset() > f.end {
			return damaged("batches", fmt.Errorf("partition %d: unexpected batch [%d, %d) at offset %d", f.id, b.BaseOffset(), b.NextOffset(), f.next))
		}
		if err := f.fill(b.BaseOffset(), b.LeaderEpoch()); err != nil {
			return err
		}
		if err := f.add(b); err != nil {
			return err
		}
		f.next, body = b.NextOffset(), rest
	}
	return nil
}

// add appends b unless the log already has it.
func (f *filling) add(b batch.Batch) error {
	have := f.log.View().HighWatermark()
	switch {
	case b.NextOffset() <= have:
		return nil
	case b.BaseOffset() < have && b.NumRecords() == 0:
		// b replaced batches that had been compacted away when the sender itself received a
		// snapshot. This log has the first of those batches.
		return f.log.Append(batch.AppendFiller(nil, have, b.NextOffset()-1, b.LeaderEpoch()), have, b.LeaderEpoch())
	}
	f.bytes += int64(len(b))
	return f.log.Append(b, b.BaseOffset(), b.LeaderEpoch())
}

// fill appends empty batches for offsets that compaction removed on the sender, because appends
// must be contiguous. Each leader epoch gets its own filler, as if its batches were still there:
// readers compare batch epochs with the epoch table.
func (f *filling) fill(to int64, epoch int32) error {
	p, _ := f.machine.Partition(f.id)
	rows := p.Epochs()
	for from := max(f.next, f.log.View().HighWatermark()); from < to; {
		end, of := min(to, from+math.MaxInt32), epoch // the most that one batch can cover
		if len(rows) > 0 {
			of = rows[0].Epoch
		}
		for i := range rows {
			if rows[i].Start > from {
				end = min(end, rows[i].Start)
				break
			}
			of = rows[i].Epoch
		}
		if err := f.log.Append(batch.AppendFiller(nil, from, end-1, of), from, of); err != nil {
			return err
		}
		from = end
	}
	return nil
}

func (f *filling) closeLog() error {
	if f.log != nil && f.next != f.end {
		return damaged("log", fmt.Errorf("partition %d ends at offset %d, expected %d", f.id, f.next, f.end))
	}
	f.log = nil
	return nil
}

// settle updates every log from the restored state, and resets the logs of partitions without
// batches to the right offset.
func (f *filling) settle() error {
	for _, id := range f.machine.IDs() {
		p, _ := f.machine.Partition(id)
		if p.LogStart() == p.NextOffset() && f.usable(id, p.NextOffset(), p.NextOffset(), true) == nil {
			if _, err := f.d.store.Replace(id, p.NextOffset()); err != nil {
				return err
			}
		}
		l := f.d.store.Log(id)
		if l == nil {
			return damaged("log", fmt.Errorf("partition %d is missing", id))
		}
		if err := l.Settle(durableOf(id, p)); err != nil {
			return damaged("log", err)
		}
	}
	return nil
}
