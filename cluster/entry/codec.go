package entry

import "encoding/binary"

// Item bodies. "uv" is an unsigned LEB128 varint in its shortest form. Each
// body follows its kind byte.
//
//	append             flags u8 | partition uv | [guard uv, if flag 2] | length uv | batch
//	fence              (empty)
//	open               partition uv | start offset uv | epoch base uv | length uv | state
//	close              partition uv | epoch base uv
//	advance log start  partition uv | offset uv
//	expire producers   partition uv (0 = all) | before ms uv
//	seal, unseal       partition uv | epoch base uv | for uv
//	marker             flags u8 (1 = commit) | partition uv | producer id uv | producer epoch uv |
//	                   coordinator epoch uv | ordinal uv
//	set level          level uv
//	prepare            partition uv | start offset uv | epoch base uv
//	import             partition uv | length uv | batch
//	forget aborted     partition uv | below uv
//
// An appended batch has the base offset and the leader epoch that its leader
// expected, or any other: apply assigns them.

const markerCommit = 1

func (a Append) appendBody(dst []byte) []byte {
	dst = append(dst, byte(a.Flags))
	dst = binary.AppendUvarint(dst, a.Partition)
	if a.Flags&FlagGuard != 0 {
		dst = binary.AppendUvarint(dst, a.Guard)
	}
	dst = binary.AppendUvarint(dst, uint64(len(a.Batch)))
	return append(dst, a.Batch...)
}

func (Fence) appendBody(dst []byte) []byte { return dst }

func (o Open) appendBody(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, o.Partition)
	dst = binary.AppendUvarint(dst, uint64(o.StartOffset))
	dst = binary.AppendUvarint(dst, uint64(o.EpochBase))
	dst = binary.AppendUvarint(dst, uint64(len(o.State)))
	return append(dst, o.State...)
}

func (c Close) appendBody(dst []byte) []byte {
	return appendPair(dst, c.Partition, uint64(c.EpochBase))
}

func (a AdvanceLogStart) appendBody(dst []byte) []byte {
	return appendPair(dst, a.Partition, uint64(a.Offset))
}

func (e ExpireProducers) appendBody(dst []byte) []byte {
	return appendPair(dst, e.Partition, uint64(e.BeforeMs))
}

func (s Seal) appendBody(dst []byte) []byte {
	return binary.AppendUvarint(appendPair(dst, s.Partition, uint64(s.EpochBase)), s.For)
}

func (u Unseal) appendBody(dst []byte) []byte { return Seal(u).appendBody(dst) }

func (m Marker) appendBody(dst []byte) []byte {
	flags := byte(0)
	if m.Commit {
		flags = markerCommit
	}
	dst = append(dst, flags)
	dst = appendPair(dst, m.Partition, uint64(m.ProducerID))
	dst = appendPair(dst, uint64(m.ProducerEpoch), uint64(m.CoordinatorEpoch))
	return binary.AppendUvarint(dst, m.Ordinal)
}

func (s SetLevel) appendBody(dst []byte) []byte {
	return binary.AppendUvarint(dst, uint64(s.Level))
}

func (p Prepare) appendBody(dst []byte) []byte {
	return binary.AppendUvarint(appendPair(dst, p.Partition, uint64(p.StartOffset)), uint64(p.EpochBase))
}

func (i Import) appendBody(dst []byte) []byte {
	return append(appendPair(dst, i.Partition, uint64(len(i.Batch))), i.Batch...)
}

func (f ForgetAborted) appendBody(dst []byte) []byte {
	return appendPair(dst, f.Partition, uint64(f.Below))
}

func appendPair(dst []byte, a, b uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, a), b)
}

func readAppend(r *Reader) (a Append) {
	a.Flags = AppendFlags(r.U8())
	a.Partition = r.Uvarint()
	if a.Flags&FlagGuard != 0 {
		a.Guard = r.Uvarint()
	}
	a.Batch = r.Bytes()
	return a
}

func readOpen(r *Reader) Open {
	return Open{Partition: r.Uvarint(), StartOffset: r.Int64(), EpochBase: r.Int32(), State: r.Bytes()}
}

func readSeal(r *Reader) Seal {
	return Seal{Partition: r.Uvarint(), EpochBase: r.Int32(), For: r.Uvarint()}
}

func readPrepare(r *Reader) Prepare {
	return Prepare{Partition: r.Uvarint(), StartOffset: r.Int64(), EpochBase: r.Int32()}
}

func readImport(r *Reader) Import { return Import{Partition: r.Uvarint(), Batch: r.Bytes()} }

func readMarker(r *Reader) (m Marker) {
	flags := r.U8()
	if flags&^markerCommit != 0 {
		r.Fail(ErrRange)
	}
	m.Commit = flags&markerCommit != 0
	m.Partition = r.Uvarint()
	m.ProducerID = r.Int64()
	m.ProducerEpoch = r.Int16()
	m.CoordinatorEpoch = r.Int32()
	m.Ordinal = r.Uvarint()
	return m
}
