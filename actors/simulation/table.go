package simulation

import (
	"encoding/binary"
	"maps"

	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// rowOf returns the key of a record of the compacted topic, and whether it is a tombstone. There
// are enough keys that some are not rewritten for a long time.
func rowOf(value uint64) (key []byte, deleted bool) {
	mixed := value * 0x9e3779b97f4a7c15 >> 32
	return []byte{byte(mixed % 48)}, mixed/48%3 == 0
}

// checkTable checks that reading any replica of the compacted topic yields the last value of each
// key and no deleted key. A single producer writes the topic and retries until every record is
// acknowledged.
func (l *ledger) checkTable(p place, views []*partlog.View) {
	want := make(map[string]uint64)
	for _, it := range l.items {
		for i := 0; it.s.topic == p.topic && i < it.n; i++ {
			key, deleted := rowOf(it.first + uint64(i))
			if want[string(key)] = it.first + uint64(i); deleted {
				delete(want, string(key))
			}
		}
	}
	for i, v := range views {
		got, err := readTable(v)
		if err != nil || !maps.Equal(want, got) {
			l.w.failf("%v: replica %d has by key the records %#v, the last ones were %#v: %v", p, i+1, got, want, err)
			return
		}
		l.checked += len(got)
	}
}

func readTable(v *partlog.View) (map[string]uint64, error) {
	rows := make(map[string]uint64)
	var read partlog.Read
	defer read.Release()
	for next := v.LogStart(); next < v.HighWatermark(); next = read.Next {
		if err := v.Read(&read, next, 64<<10, true, v.HighWatermark()); err != nil {
			return nil, err
		}
		for _, buf := range read.Bufs {
			for len(buf) > 0 {
				b, rest, err := batch.Next(buf)
				if err != nil {
					return nil, err
				}
				for r, err := range batch.Records(b) {
					switch {
					case err != nil:
						return nil, err
					case r.Value == nil:
						delete(rows, string(r.Key))
					default:
						rows[string(r.Key)] = binary.BigEndian.Uint64(r.Value)
					}
				}
				buf = rest
			}
		}
	}
	return rows, nil
}
