package replica

import (
	"errors"
	"fmt"
	"io"

	"chronik/cluster/raft"
	"chronik/protocol/batch"
	"chronik/wal/checkpoint"
	"chronik/wal/partlog"
)

// dataSnapshot is the state of a data shard at one index: its records and a view of each
// partition's log. It pins the files that the views refer to.
type dataSnapshot struct {
	d       *Data
	index   uint64
	records []checkpoint.Record
	logs    map[uint64]*sentLog // by partition
	unpin   func()
}

// sentLog is a partition's log that is sent from an offset on.
type sentLog struct {
	log       *partlog.Log
	frozen    *partlog.Frozen
	view      *partlog.View // of frozen
	epochBase int32
	from      int64 // the log start offset, or the end of what the receiver already has
}

var errNoLog = errors.New("partition has no log")

// PrepareSnapshot implements raft.StateMachine. It costs as much as the
// capture of a full checkpoint, and a copy of the view of each partition.
func (d *Data) PrepareSnapshot() raft.Snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	ids := d.machine.IDs()
	s := &dataSnapshot{d: d, index: d.index, unpin: d.store.Pin(), logs: make(map[uint64]*sentLog, len(ids))}
	s.records = d.records(ids)
	for _, r := range s.records {
		p, ok := d.machine.Partition(r.Key)
		if l := d.store.Log(r.Key); ok && l != nil {
			f := l.Freeze()
			s.logs[r.Key] = &sentLog{log: l, frozen: f, view: f.View(), epochBase: p.EpochBase(), from: f.View().LogStart()}
		}
	}
	return s
}

// records encodes the shard and the partitions given.
func (d *Data) records(ids []uint64) []checkpoint.Record {
	records := make([]checkpoint.Record, 0, len(ids)+1)
	records = append(records, checkpoint.Record{Key: shardRecord, Value: d.machine.EncodeShard(nil)})
	for _, id := range ids {
		value, ok := d.machine.EncodePartition(nil, id)
		records = append(records, checkpoint.Record{Key: id, Value: value, Deleted: !ok})
	}
	return records
}

// Size implements raft.Snapshot. It loads each log, because the captured views do not know the
// sizes of files that had not been listed yet.
func (s *dataSnapshot) Size() (n int64) {
	for _, r := range s.records { // in a fixed order: Load may do I/O, and simulations must be deterministic
		n += int64(len(r.Value))
		if l := s.logs[r.Key]; l != nil && l.log.Load() == nil {
			n += l.log.View().BytesFrom(l.from)
		}
	}
	return n
}

// Save implements raft.Snapshot.
func (s *dataSnapshot) Save(w io.Writer, stop <-chan struct{}) error {
	defer s.unpin()
	out, err := newSnapshotWriter(w, snapshotHead{
		kind: kindData, shard: s.d.opts.ShardID, index: s.index, size: uint64(s.Size()),
	})
	if err != nil {
		return err
	}
	for _, r := range s.records {
		if err := out.section(sectionRecord, r.Key, r.Value); err != nil {
			return err
		}
	}
	for _, r := range s.records {
		if r.Key == shardRecord {
			continue
		}
		if err := s.saveLog(out, r.Key, stop); err != nil {
			return err
		}
		delete(s.logs, r.Key) // releases its part of the tail
	}
	return out.finish()
}

// saveLog writes a partition's batches up to its end.
func (s *dataSnapshot) saveLog(out *snapshotWriter, id uint64, stop <-chan struct{}) error {
	l := s.logs[id]
	if l == nil {
		return fmt.Errorf("partition %d: %w", id, errNoLog)
	}
	v, end := l.view, l.view.HighWatermark()
	if l.from == end && end > v.LogStart() {
		return out.log(id, end, end)
	}
	var r partlog.Read
	defer r.Release()
	for offset := l.from; offset < end; {
		select {
		case <-stop:
			return raft.ErrStopped
		default:
		}
		if err := l.frozen.Read(&r, offset, readBytes); err != nil {
			return fmt.Errorf("partition %d at offset %d: %w", id, offset, err)
		}
		if r.Bytes == 0 { // compaction has removed the rest
			r.Bufs = append(r.Bufs, partlog.AppendFillers(nil, v.Epochs(), offset, end))
		}
		if offset == l.from {
			// The offset may lie inside the first batch, or before it where
			// compaction has removed batches.
			if err := out.log(id, min(offset, batch.Batch(r.Bufs[0]).BaseOffset()), end); err != nil {
				return err
			}
		}
		next, err := EndOf(r.Bufs[len(r.Bufs)-1])
		if err != nil {
			return fmt.Errorf("partition %d at offset %d: %w", id, offset, err)
		}
		if err := out.section(sectionBatches, id, r.Bufs...); err != nil {
			return err
		}
		offset = next
	}
	return nil
}

// readBytes is the size of one read from a log.
const readBytes = 1 << 20

// EndOf returns the offset after the last of the whole batches in buf.
func EndOf(buf []byte) (next int64, err error) {
	for len(buf) > 0 {
		var b batch.Batch
		if b, buf, err = batch.Next(buf); err != nil {
			return 0, err
		}
		next = b.NextOffset()
	}
	return next, nil
}
