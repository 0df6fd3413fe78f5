package shardfsm

import (
	"encoding/binary"
	"slices"
)

// Versions of the two records. They are numbered independently of the entry format and the feature
// level. A binary reads every version up to its own and writes the newest that the level allows.
const (
	shardRecordVersion     = 2 // 1 below tombsLevel
	partitionRecordVersion = 2 // 1 unless a producer's last marker is known, which begins at TxnLevel
)

// Flag bits of a partition's record.
const (
	partitionSealed    = 1
	partitionImporting = 2
	partitionNamed     = 4 // sealed, and the destination id follows
	partitionForgot    = 8 // aborted transactions were forgotten; only from TxnLevel on
)

// EncodeShard appends the shard-wide record to dst: everything except the
// partitions. It changes with nearly every entry and is part of every
// checkpoint.
//
//	+---------+----------+----------+--------------+---------+--------+--------+
//	| version | shard id | level uv | applied uv   | term uv | run uv | seq uv |
//	| u8      | uv       |          | (Raft index) |         |        |        |
//	+---------+----------+----------+--------------+---------+--------+--------+
//	| time uv | digest u64 | partitions uv | tombstones uv | tombstones ...      |
//	+---------+------------+---------------+---------------+---------------------+
//	tombstone: id uv (difference to the one before) | epoch base uv | [day uv, version 2]
//
// "uv" is a varint in its shortest form, u64 is little-endian. The number of
// partitions lets Restore notice a missing record.
func (m *Machine) EncodeShard(dst []byte) []byte {
	version := byte(shardRecordVersion)
	if m.level < tombsLevel {
		version = 1
	}
	dst = append(dst, version)
	dst = binary.AppendUvarint(dst, m.shardID)
	dst = binary.AppendUvarint(dst, uint64(m.level))
	dst = binary.AppendUvarint(dst, m.applied)
	dst = binary.AppendUvarint(dst, m.pos.Term)
	dst = binary.AppendUvarint(dst, uint64(m.pos.Run))
	dst = binary.AppendUvarint(dst, m.pos.Seq)
	dst = binary.AppendUvarint(dst, uint64(m.timeMs))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(m.chain))
	dst = binary.AppendUvarint(dst, uint64(len(m.ids)))
	dst = binary.AppendUvarint(dst, uint64(len(m.tombs)))
	closed := make([]uint64, 0, len(m.tombs))
	for id := range m.tombs {
		closed = append(closed, id)
	}
	slices.Sort(closed)
	last := uint64(0)
	for _, id := range closed {
		dst = binary.AppendUvarint(dst, id-last)
		dst = binary.AppendUvarint(dst, uint64(m.tombs[id].epochBase))
		if version > 1 {
			dst = binary.AppendUvarint(dst, uint64(m.tombs[id].day))
		}
		last = id
	}
	return dst
}

// EncodePartition appends the record of an open partition to dst; false if
// there is none. The record is a checkpoint's; that of EncodeMoved has the same
// format.
//
//	+---------+----------+-------+-------------+---------------+--------------+-----------------+
//	| version | flags u8 | id uv | [sealed for | epoch base uv | log start uv | records uv      |
//	| u8      |          |       | uv, flag 4] |               |              | (end-log start) |
//	+---------+----------+-------+-------------+---------------+--------------+-----------------+
//	| epochs uv | epochs ... | aborted uv | aborted ... | [forgotten  | producers uv | producers |
//	|           |            |            |             | uv, flag 8] |              |           |
//	+-----------+------------+------------+-------------+-------------+--------------+-----------+
//	flags:    1 = sealed, 2 = importing, 4 = sealed for an id, 8 = aborted transactions were forgotten
//	epoch:    epoch uv | start uv, each the difference to the row before
//	aborted:  marker offset uv (difference to the row before) | marker - first offset uv |
//	          producer id uv | last stable offset uv
//	producer: id uv (difference to the one before) | epoch uv | coordinator epoch + 1 uv |
//	          ordinal uv | [end of the last marker uv, version 2] | last ms uv | txn first offset + 1 uv | [txn start ms uv, if one is open] |
//	          batches uv | batches, oldest first ...
//	batch:    last sequence uv | delta uv | base offset uv | append ms + 1 uv
//
// Open transactions are not listed: the producers name them.
func (m *Machine) EncodePartition(dst []byte, id uint64) ([]byte, bool) {
	p := m.parts[id]
	if p == nil {
		return dst, false
	}
	return encodePartition(dst, p), true
}

func encodePartition(dst []byte, p *partition) []byte {
	flags := byte(0)
	if p.sealed {
		flags |= partitionSealed
	}
	if p.importing {
		flags |= partitionImporting
	}
	if p.sealedFor != 0 {
		flags |= partitionNamed
	}
	forgotten := p.txns.forgottenBelow()
	if forgotten != 0 {
		flags |= partitionForgot
	}
	version := byte(1)
	if p.producers.marked() {
		version = 2
	}
	dst = append(dst, version, flags)
	dst = binary.AppendUvarint(dst, p.id)
	if p.sealedFor != 0 {
		dst = binary.AppendUvarint(dst, p.sealedFor)
	}
	dst = binary.AppendUvarint(dst, uint64(p.epochBase))
	dst = binary.AppendUvarint(dst, uint64(p.logStart))
	dst = binary.AppendUvarint(dst, uint64(p.next-p.logStart))
	dst = binary.AppendUvarint(dst, uint64(len(p.epochs)))
	var before EpochStart
	for _, row := range p.epochs {
		dst = binary.AppendUvarint(dst, uint64(row.Epoch-before.Epoch))
		dst = binary.AppendUvarint(dst, uint64(row.Start-before.Start))
		before = row
	}
	dst = encodeAborted(dst, p.txns)
	if forgotten != 0 {
		dst = binary.AppendUvarint(dst, uint64(forgotten))
	}
	return encodeProducers(dst, p.producers, version)
}

func encodeAborted(dst []byte, t *txnTable) []byte {
	if t == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(t.aborted)))
	marker := int64(0)
	for i := range t.aborted {
		row := &t.aborted[i]
		dst = binary.AppendUvarint(dst, uint64(row.LastOffset-marker))
		dst = binary.AppendUvarint(dst, uint64(row.LastOffset-row.FirstOffset))
		dst = binary.AppendUvarint(dst, uint64(row.ProducerID))
		dst = binary.AppendUvarint(dst, uint64(row.LastStable))
		marker = row.LastOffset
	}
	return dst
}

func encodeProducers(dst []byte, t *producerTable, version byte) []byte {
	if t == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(t.ids)))
	last := int64(0)
	for i, id := range t.ids {
		dst = binary.AppendUvarint(dst, uint64(id-last))
		dst = encodeProducer(dst, t.states[i], version)
		last = id
	}
	return dst
}

func encodeProducer(dst []byte, s *producer, version byte) []byte {
	txn := s.txn()
	dst = binary.AppendUvarint(dst, uint64(s.epoch))
	dst = binary.AppendUvarint(dst, uint64(txn.coordEpoch+1))
	dst = binary.AppendUvarint(dst, txn.ordinal)
	if version > 1 {
		dst = binary.AppendUvarint(dst, uint64(txn.marker))
	}
	dst = binary.AppendUvarint(dst, uint64(s.lastMs))
	dst = binary.AppendUvarint(dst, uint64(txn.first+1))
	if txn.first != noOffset {
		dst = binary.AppendUvarint(dst, uint64(txn.startMs))
	}
	dst = binary.AppendUvarint(dst, uint64(s.count))
	for i := range int(s.count) {
		b := s.batch(i)
		dst = binary.AppendUvarint(dst, uint64(b.lastSeq))
		dst = binary.AppendUvarint(dst, uint64(b.delta))
		dst = binary.AppendUvarint(dst, uint64(b.base))
		dst = binary.AppendUvarint(dst, uint64(b.appendMs+1))
	}
	return dst
}
