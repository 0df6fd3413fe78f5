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
// What the replica holds of a partition is a prefix of its log, so that the snapshot
// may contain only the rest ([Data.Held]). Where it contains all, because retention or
// compaction have passed the end of the prefix meanwhile, or it is damaged, the log
// begins anew. The machine changes at the end, and one full checkpoint makes everything
// durable; until then a crash leads back to the last checkpoint, cut logs, and the same
// snapshot again. No checkpoint is written in between.
func (d *Data) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	d.mu.Lock()
	d.recovering = true // Checkpoint keeps away, and is not waited for by others
	d.mu.Unlock()
	d.ckptMu.Lock()
	defer d.ckptMu.Unlock()
	err := d.recover(r, stop)
	if err != nil && !errors.Is(err, raft.ErrStopped) {
		// Raft must not go on without the state.
		Halt(d.opts.Fatal, fmt.Errorf("shard %d: recover from a snapshot: %w", d.opts.ShardID, err))
	}
	return err // after ErrStopped nothing follows but Close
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
	d.missed = true // the next checkpoint, if this one is not written, is full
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

// saveAll makes the whole state durable, which does not change meanwhile.
func (d *Data) saveAll(ctx context.Context) error {
	return AwaitSpace(ctx, &d.opts.Logger, func() error {
		d.mu.Lock()
		records := d.records(d.machine.IDs())
		flush := d.store.BeginFlush()
		d.mu.Unlock()
		return d.save(ctx, d.index, true, flush, slices.Values(records))
	})
}

// stopped returns ErrStopped for an error that comes of being stopped.
func stopped(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return raft.ErrStopped
	}
	return err
}

// whileOpen returns a context that ends when stop is closed.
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

// settled returns the index that a state at index stands for: an installed
// snapshot may tell that no command lies between the two. Entries below it are
// not in the log any more.
func (d *Data) settled(index uint64) uint64 {
	return settled(d.opts.Log.Snapshot(d.opts.ShardID, d.opts.ReplicaID), index)
}

// filling is the recovery under way.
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

// restore reads the records and returns the section behind them.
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

// releaseDropped lets go of dropped partitions that the snapshot has: their
// ids can be used again only after a checkpoint. The present state is good for
// one: nothing was changed yet.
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

// openLog decides what the local log of a partition is good for.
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

// usable returns the partition's log if it is a prefix that reaches up to first
// and not beyond end, and belongs to the same assignment. If the snapshot has the
// whole log, the prefix must also be sound, else it is mended like others, and end
// there: the tombstones of keys that are only here may have been compacted away, which
// is a reason to send all of a log ([dataSnapshot.LeaveOut]).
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

// append adds the batches that the log has not got.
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

// add appends a batch that the log has not got.
func (f *filling) add(b batch.Batch) error {
	have := f.log.View().HighWatermark()
	switch {
	case b.NextOffset() <= have:
		return nil
	case b.BaseOffset() < have && b.NumRecords() == 0:
		// It took the place of batches that compaction had removed when the sender
		// was filled itself. This log has the first of them.
		return f.log.Append(batch.AppendFiller(nil, have, b.NextOffset()-1, b.LeaderEpoch()), have, b.LeaderEpoch())
	}
	f.bytes += int64(len(b))
	return f.log.Append(b, b.BaseOffset(), b.LeaderEpoch())
}

// fill takes the place of offsets that compaction has removed on the sender: a
// log grows without gaps. Each leader epoch gets its own, as if its batches were
// still there: readers compare epochs with the table.
func (f *filling) fill(to int64, epoch int32) error {
	p, _ := f.machine.Partition(f.id)
	rows := p.Epochs()
	for from := max(f.next, f.log.View().HighWatermark()); from < to; {
		end, of := min(to, from+math.MaxInt32), epoch // as far as a batch reaches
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

// settle gives every log what the records say, and those without batches
// their place.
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
