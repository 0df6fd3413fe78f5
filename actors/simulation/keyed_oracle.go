package simulation

import (
	"fmt"
	"slices"

	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// fetchView returns the view from which a node would serve a fetch of a topic's only partition, nil if it
// has none. A node with injected corruption is left out: a read would report the corruption that the
// node has to find by itself.
func (n *node) fetchView(topic string) *partlog.View {
	if !n.serves() || n.stopping || n.rotten != nil || n.Image.Load().Topic(topic) == nil {
		return nil
	}
	h := n.Table.Get(n.Image.Load().Topic(topic).Partitions[0].ID)
	if h == nil || !h.IsOpen() || h.Log() == nil || h.Log().Damage() != nil {
		return nil
	}
	if p := n.peer(h.Shard); p == nil || !p.running || p.staging {
		return nil
	}
	return h.Log().View()
}

// checkReplicas reads every running replica with read_committed, from the log start or, if partly is
// set, sometimes from a later offset.
func (h *history) checkReplicas(partly bool) {
	w := h.w
	for _, n := range w.nodes {
		v := n.fetchView(h.topic)
		if v == nil {
			continue
		}
		from := v.LogStart()
		if partly && w.rng.IntN(3) == 0 {
			from += w.rng.Int64N(v.LastStable() - from + 1)
		}
		if err := h.check(v, from, 200<<w.rng.IntN(9)); err != nil {
			w.failf("%s on %s, read from %d of [%d, %d): %w\nconfiguration: %v", h.topic, n.name, from, v.LogStart(), v.HighWatermark(), err, h.overrides())
		}
		w.counts["replica compared with history"]++
	}
}

// checkFinal requires that the replicas of a partition, which are caught up, hold all of its history.
func (k *keyed) checkFinal(p place, views []*partlog.View) {
	h := k.histories[slices.IndexFunc(k.histories, func(h *history) bool { return h.topic == p.topic })]
	for i, v := range views {
		if v.LastStable() != h.end() || v.LogStart() != views[0].LogStart() {
			k.w.failf("%v: replica %d is stable in [%d, %d), not in [%d, %d)", p, i+1, v.LogStart(), v.LastStable(), views[0].LogStart(), h.end())
		} else if err := h.check(v, v.LogStart(), 64<<10); err != nil {
			k.w.failf("%v: replica %d: %w", p, i+1, err)
		}
	}
}

// check returns an error unless what a read_committed consumer receives from an offset on is a valid
// compaction of the history.
func (h *history) check(v *partlog.View, from int64, maxBytes int) error {
	if v.HighWatermark() > h.end() {
		return fmt.Errorf("the history ends at %d", h.end())
	}
	for offset := h.trimmed; offset < v.LogStart(); offset++ { // retention drops segments that compaction has emptied
		if err := h.checkRemoved(offset, nil); err != nil {
			return fmt.Errorf("DeleteRecords was only requested up to %d: %w", h.trimmed, err)
		}
	}
	if want := h.stable(v); v.LastStable() != want {
		return fmt.Errorf("the last stable offset is %d, not %d", v.LastStable(), want)
	}
	visible := make([]bool, v.LastStable())
	last := make(map[uint32]int64)
	previous := int64(-1)
	_, err := eachCommitted(v, from, v.LastStable(), maxBytes, func(r batch.Record) error {
		if r.Offset <= previous || r.Offset >= v.LastStable() {
			return fmt.Errorf("offset %d is returned after %d, with the last stable offset at %d", r.Offset, previous, v.LastStable())
		}
		switch s := &h.slots[r.Offset]; {
		case s.marker || s.row != rowIn(r) || s.timestamp != r.Timestamp:
			return fmt.Errorf("offset %d holds %+v with timestamp %d, and was written as %+v with %d", r.Offset, rowIn(r), r.Timestamp, s.row, s.timestamp)
		case s.end != committed:
			return fmt.Errorf("an aborted record is visible at offset %d; its marker is at %d", r.Offset, s.decided)
		}
		previous, visible[r.Offset], last[rowIn(r).key] = r.Offset, true, r.Offset
		h.w.clients.ledger.checked++
		return nil
	})
	for offset := from; err == nil && offset < v.LastStable(); offset++ {
		if !visible[offset] {
			err = h.checkRemoved(offset, last)
		}
	}
	return err
}

// stable returns the last stable offset that a view must have.
func (h *history) stable(v *partlog.View) int64 {
	for offset := range v.HighWatermark() {
		if s := &h.slots[offset]; !s.marker && (s.end == undecided || s.decided >= v.HighWatermark()) {
			return max(offset, v.LogStart())
		}
	}
	return v.HighWatermark()
}

// checkRemoved returns an error unless compaction may have removed an offset. last has the
// offset of each key's last visible record.
func (h *history) checkRemoved(offset int64, last map[uint32]int64) error {
	s := &h.slots[offset]
	older, visible := last[s.key]
	switch age := h.w.sim.Now().Sub(s.appended); {
	case s.marker, s.end == aborted, h.compact && s.end == committed && h.latest[s.key] > offset:
		return nil
	case !h.compact || s.value != 0 || s.end == undecided:
		return fmt.Errorf("the record at offset %d, of key %d, is lost", offset, s.key)
	case visible && h.slots[older].value != 0:
		return fmt.Errorf("deleted key %d is back: its value at offset %d is visible, and its tombstone at %d is gone", s.key, older, offset)
	case age < h.deleteRetention && !h.w.weather.clocks:
		return fmt.Errorf("the tombstone at offset %d, of key %d, is gone after %v", offset, s.key, age)
	}
	return nil
}

// uncompacted describes a record below an offset that a running replica still stores although it is
// aborted, a tombstone, or superseded below that offset. It returns "" if there is none.
func (h *history) uncompacted(below int64) string {
	for _, n := range h.w.nodes {
		v := n.fetchView(h.topic)
		if !h.compact || v == nil || n.lagging {
			continue
		}
		if len(h.w.members()) == 1 && !n.Clock.Settled() {
			continue // after its machine has started, a single node waits for the clock to be set before it deletes
		}
		err := eachBatch(v, v.LogStart(), func(b batch.Batch) error { return h.obsolete(b, v.LogStart(), below) })
		if err != nil {
			return fmt.Sprintf("%s on %s: %v; configuration: %v", h.topic, n.name, err, h.overrides())
		}
	}
	return ""
}

// obsolete returns an error if a batch has such a record in [from, below).
func (h *history) obsolete(b batch.Batch, from, below int64) error {
	if b.IsControl() || b.BaseOffset() >= below {
		return nil
	}
	for r, err := range batch.Records(b) {
		if err != nil {
			return err
		}
		switch s := &h.slots[r.Offset]; {
		case r.Offset < from:
		case s.end != committed:
			return fmt.Errorf("offset %d still holds an uncommitted record", r.Offset)
		case s.value == 0:
			return fmt.Errorf("offset %d still holds a tombstone", r.Offset)
		case r.Offset < h.latest[s.key] && h.latest[s.key] < below:
			return fmt.Errorf("offset %d still holds a value that offset %d supersedes", r.Offset, h.latest[s.key])
		}
	}
	return nil
}

// ack is a batch that a producer saw acknowledged.
type ack struct {
	h      *history
	offset int64
	rows   []row
	txn    *txn // nil outside a transaction
}

// checkAcks compares the histories with the responses that producers received. All transactions have ended.
func (k *keyed) checkAcks() {
	outcomes := make(map[*txn]ending)
	for _, a := range k.acks {
		for i, r := range a.rows {
			offset := a.offset + int64(i)
			if offset >= a.h.end() || a.h.slots[offset].row != r {
				k.w.failf("%s: %+v was acknowledged at offset %d and is not there", a.h.topic, r, offset)
				return
			}
			t, end := a.txn, a.h.slots[offset].end
			if t == nil {
				continue
			}
			if before, seen := outcomes[t]; seen && before != end || end == undecided || end == committed && !t.asked || t.end != undecided && t.end != end {
				t.failf("%s: the marker for offset %d contradicts the outcome of its transaction", a.h.topic, offset)
				return
			}
			outcomes[t] = end
		}
	}
}
