package simulation

import (
	"encoding/binary"
	"slices"
	"time"

	"chronik/cluster/replica"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// history is the model of a partition: everything that was ever appended to it, uncompacted. It takes
// each batch from the first replica that applies it, because clients do not learn the offsets of
// markers and of unanswered writes. It decides by itself which records are committed, and
// [keyed.checkAcks] compares it with the responses that producers received.
type history struct {
	*keyedConfig
	w       *world
	ids     []uint64         // of the partition in each shard that has hosted it
	slots   []slot           // by offset
	open    map[int64][]int  // offsets in the open transaction, by producer id
	latest  map[uint32]int64 // offset of the last committed record, by key
	trimmed int64            // the highest offset of a DeleteRecords request
}

// row is the content of a record. Values are unique; 0 is a tombstone.
type row struct {
	key   uint32
	value uint64
}

// slot is one offset of a history.
type slot struct {
	row
	marker    bool
	timestamp int64
	appended  time.Time
	end       ending // a record outside a transaction is committed
	decided   int64  // offset of the transaction's marker, or of the record itself
}

func rowIn(r batch.Record) (x row) {
	if len(r.Key) == 4 {
		x.key = binary.BigEndian.Uint32(r.Key)
	}
	if len(r.Value) >= 8 {
		x.value = binary.BigEndian.Uint64(r.Value)
	}
	return x
}

func (h *history) end() int64 { return int64(len(h.slots)) }

// follow extends the history by what a replica has just applied.
func (h *history) follow(d *replica.Data) {
	for _, n := range h.w.nodes {
		if !n.up || n.Image.Load() == nil {
			continue
		}
		if t := n.Image.Load().Topic(h.topic); t != nil && !slices.Contains(h.ids, t.Partitions[0].ID) {
			h.ids = append(h.ids, t.Partitions[0].ID)
		}
	}
	for _, id := range h.ids {
		if l := d.Log(id); l != nil && l.View().HighWatermark() > h.end() {
			_ = eachBatch(l.View(), h.end(), h.add) // if this replica is corrupt, the next one supplies it
		}
	}
}

// add appends a batch.
func (h *history) add(b batch.Batch) error {
	if b.BaseOffset() != h.end() || int64(b.NumRecords()) != b.NextOffset()-b.BaseOffset() {
		h.w.failf("%s: a new batch has %d records in [%d, %d), and the log ended at %d", h.topic, b.NumRecords(), b.BaseOffset(), b.NextOffset(), h.end())
		return nil
	}
	producer := b.ProducerID()
	if b.IsControl() {
		m, err := batch.ParseMarker(b)
		if err != nil {
			return err
		}
		for _, offset := range h.open[producer] {
			h.decide(int64(offset), endingOf(m.Commit), b.BaseOffset())
		}
		delete(h.open, producer)
		h.slots = append(h.slots, slot{marker: true})
		return nil
	}
	for r, err := range batch.Records(b) {
		if err != nil {
			return err
		}
		h.slots = append(h.slots, slot{row: rowIn(r), timestamp: r.Timestamp, appended: h.w.sim.Now()})
		if b.IsTransactional() {
			h.open[producer] = append(h.open[producer], int(r.Offset))
		} else {
			h.decide(r.Offset, committed, r.Offset)
		}
	}
	return nil
}

func (h *history) decide(offset int64, end ending, by int64) {
	s := &h.slots[offset]
	s.end, s.decided = end, by
	if end == committed {
		h.latest[s.key] = max(h.latest[s.key], offset)
	}
}

// eachBatch calls fn for the batches of a view from an offset to the high watermark.
func eachBatch(v *partlog.View, from int64, fn func(batch.Batch) error) error {
	var read partlog.Read
	defer read.Release()
	for next := from; next < v.HighWatermark(); next = max(next+1, read.Next) {
		if err := v.Read(&read, next, 64<<10, true, v.HighWatermark()); err != nil {
			return err
		}
		for _, buf := range read.Bufs {
			for len(buf) > 0 {
				b, rest, err := batch.Next(buf)
				if err != nil {
					return err
				}
				if err := fn(b); err != nil {
					return err
				}
				buf = rest
			}
		}
	}
	return nil
}
