package partlog

import (
	"crypto/sha256"
	"errors"
	"sort"

	"chronik/protocol/batch"
)

// keyHash stands for a record's key. It is a cryptographic hash: with a weaker
// one a producer could choose keys that make the cleaner remove the records of
// others.
type keyHash [16]byte

func hashOf(key []byte) keyHash {
	sum := sha256.Sum256(key)
	return keyHash(sum[:16])
}

// keyMap is the result of scanning the uncompacted records.
type keyMap struct {
	latest  map[keyHash]int64 // offset of the last record of each key
	aborted map[int64][]span  // transactions that were aborted, by producer id
	end     int64             // everything below was scanned and is decided

	pending map[int64]*transaction // transactions without a marker so far
	waiting int                    // keys in them
	aborts  int                    // spans in aborted
}

// span is [from, to).
type span struct{ from, to int64 }

// transaction collects the keys of a transaction until its marker is seen.
type transaction struct {
	from int64
	keys []keyOffset
}

type keyOffset struct {
	key    keyHash
	offset int64
}

// errEnough stops a scan that has reached the key limit.
var errEnough = errors.New("partlog: key limit reached")

// learn scans the records from offset from until it reaches the key limit. Transactional records
// count only if they were committed. The marker may be far beyond the last key read, so a
// transaction of any size can be compacted in several passes.
func (p *cleanPass) learn(from int64) (keyMap, error) {
	m := keyMap{latest: make(map[keyHash]int64), aborted: make(map[int64][]span), pending: make(map[int64]*transaction), end: from}
	for i := range p.segs {
		seg := &p.segs[i]
		if seg.end <= from {
			continue
		}
		err := p.each(seg, from, func(b batch.Batch) error {
			if err := m.add(b); err != nil {
				return errors.Join(&CorruptionError{Path: p.s.path(p.l.segmentKey(seg)), Offset: b.BaseOffset(), Err: errBadRecords}, err)
			}
			m.end = b.NextOffset()
			if len(m.latest)+m.waiting+m.aborts >= p.opts.MaxKeys {
				return errEnough
			}
			return nil
		})
		if errors.Is(err, errEnough) {
			break
		}
		if err != nil {
			return m, err
		}
		m.end = seg.end
	}
	if err := p.findMarkers(&m); err != nil {
		return m, err
	}
	for _, t := range m.pending { // only in a log that a move has not finished copying
		m.end = min(m.end, t.from)
	}
	return m, nil
}

// findMarkers reads on from m.end until all pending transactions are decided or the log ends.
func (p *cleanPass) findMarkers(m *keyMap) error {
	var read Read
	defer read.Release()
	for at := max(m.end, p.v.logStart); len(m.pending) > 0 && at < p.v.end; at = read.Next {
		if err := p.v.Read(&read, at, windowBytes, true, p.v.end); err != nil || read.Bytes == 0 {
			return err
		}
		for b := range read.batches {
			if b.IsControl() {
				m.addMarker(b)
			}
		}
		p.read += int64(read.Bytes)
		if err := p.rest(read.Bytes); err != nil {
			return err
		}
	}
	return nil
}

func (m *keyMap) addMarker(b batch.Batch) {
	if marker, err := batch.ParseMarker(b); err == nil {
		m.decide(marker.ProducerID, marker.Commit, b.BaseOffset())
	}
}

func (m *keyMap) add(b batch.Batch) error {
	switch {
	case b.IsControl():
		m.addMarker(b)
		return nil
	case !b.IsTransactional():
		return eachKey(b, func(key keyHash, offset int64) { m.latest[key] = offset })
	}
	t := m.pending[b.ProducerID()]
	if t == nil {
		t = &transaction{from: b.BaseOffset()}
		m.pending[b.ProducerID()] = t
	}
	return eachKey(b, func(key keyHash, offset int64) {
		t.keys = append(t.keys, keyOffset{key, offset})
		m.waiting++
	})
}

// decide ends a producer's transaction. Other producers may have written its keys since.
func (m *keyMap) decide(producer int64, commit bool, marker int64) {
	t := m.pending[producer]
	if t == nil {
		return
	}
	delete(m.pending, producer)
	m.waiting -= len(t.keys)
	if !commit {
		m.aborted[producer] = append(m.aborted[producer], span{t.from, marker})
		m.aborts++
		return
	}
	for _, k := range t.keys {
		if known, ok := m.latest[k.key]; !ok || known < k.offset {
			m.latest[k.key] = k.offset
		}
	}
}

// isAborted reports whether a transactional batch belongs to an aborted transaction.
func (m *keyMap) isAborted(b batch.Batch) bool {
	spans := m.aborted[b.ProducerID()]
	i := sort.Search(len(spans), func(i int) bool { return b.BaseOffset() < spans[i].to })
	return i < len(spans) && spans[i].from <= b.BaseOffset()
}

func eachKey(b batch.Batch, fn func(key keyHash, offset int64)) error {
	for r, err := range batch.Records(b) {
		if err != nil {
			return err
		}
		if r.Key != nil {
			fn(hashOf(r.Key), r.Offset)
		}
	}
	return nil
}
