package replica

import (
	"encoding/binary"
	"hash/crc32"

	"chronik/wal/partlog"
)

// Before a replica receives a snapshot, it reports which part of each partition it holds
// (raft.StateMachine.Held), so that only the rest is sent:
//
//	| version 1 | (partition id | epoch base | log start | end) × n | crc 4 |
//
// The numbers are varints. The checksum is the little-endian CRC-32C of the preceding bytes. end is
// the end in the last checkpoint, which survives a crash. Committed data is the same on all
// replicas, and the epoch base distinguishes different assignments of the partition to the shard.
const heldVersion = 1

// held is what a replica holds of one partition.
type held struct {
	epochBase     int32
	logStart, end int64
}

// Held implements raft.StateMachine. Corrupt partitions are left out. A partition whose corruption
// is found later is repaired from its peers like any other.
func (d *Data) Held() []byte {
	type entry struct {
		id        uint64
		epochBase int32
		log       *partlog.Log
	}
	select {
	case <-d.opened:
	default:
		return nil
	}
	d.mu.Lock()
	var all []entry
	if !d.recovering {
		for _, id := range d.machine.IDs() {
			if p, ok := d.machine.Partition(id); ok && d.store.Log(id) != nil {
				all = append(all, entry{id, p.EpochBase(), d.store.Log(id)})
			}
		}
	}
	d.mu.Unlock()
	out := make(map[uint64]held)
	for _, e := range all {
		h := held{epochBase: e.epochBase, logStart: e.log.View().LogStart(), end: e.log.CheckpointEnd()}
		if h.logStart < h.end && e.log.Load() == nil {
			out[e.id] = h
		}
	}
	return encodeHeld(out)
}

func encodeHeld(all map[uint64]held) []byte {
	dst := []byte{heldVersion}
	for id, h := range all {
		dst = binary.AppendUvarint(dst, id)
		for _, v := range [...]int64{int64(h.epochBase), h.logStart, h.end} {
			dst = binary.AppendVarint(dst, v)
		}
	}
	return sealHeld(dst)
}

func sealHeld(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// parseHeld decodes the result of Held by partition. It returns nil for invalid input.
func parseHeld(b []byte) map[uint64]held {
	body := len(b) - crcBytes
	if body < 1 || b[0] != heldVersion || crc32.Checksum(b[:body], castagnoli) != binary.LittleEndian.Uint32(b[body:]) {
		return nil
	}
	out := make(map[uint64]held)
	for rest := b[1:body]; len(rest) > 0; {
		id, n := binary.Uvarint(rest)
		if n <= 0 {
			return nil
		}
		rest = rest[n:]
		var v [3]int64
		for i := range v {
			if v[i], n = binary.Varint(rest); n <= 0 {
				return nil
			}
			rest = rest[n:]
		}
		out[id] = held{epochBase: int32(v[0]), logStart: v[1], end: v[2]}
	}
	return out
}

// LeaveOut implements raft.Snapshot. A partition is sent whole unless the part that the receiver
// lacks is complete: a compacted part may have lost the tombstones of the receiver's keys (R24).
func (s *dataSnapshot) LeaveOut(b []byte) {
	all := parseHeld(b)
	for _, r := range s.records { // in a fixed order: Load may do I/O, and simulations must be deterministic
		l, h := s.logs[r.Key], all[r.Key]
		if l == nil || h.epochBase != l.epochBase || h.logStart > l.view.LogStart() || h.end <= l.from || h.end > l.view.HighWatermark() {
			continue
		}
		if l.log.Load() != nil {
			continue
		}
		if complete, err := l.frozen.CompleteFrom(h.end); err == nil && complete {
			l.from = h.end
		}
	}
}
