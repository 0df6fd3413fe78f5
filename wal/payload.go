package wal

import (
	"hash/crc32"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

const (
	controlBytes    = 24
	smallFixedBytes = 72
	updateFixed     = 32
	stateBytes      = 24

	flagState     = 1 << 0
	flagSnapshot  = 1 << 1
	flagBootstrap = 1 << 2
)

// control is the payload of the records about the log itself:
//
//	 0          8          16        24
//	+----------+----------+---------+
//	| prevSeq  | prevEnd  | oldest  |
//	+----------+----------+---------+
//
// A file-start record links its file to the one before: records of prevSeq
// above lsn prevEnd are ignored (they were truncated, or rewritten into this file).
// oldest is the oldest file still needed, in file-start and release records.
type control struct {
	prevSeq uint64
	prevEnd uint64
	oldest  uint64
}

func (c control) append(b []byte) []byte {
	b = le.AppendUint64(b, c.prevSeq)
	b = le.AppendUint64(b, c.prevEnd)
	return le.AppendUint64(b, c.oldest)
}

func decodeControl(b []byte) (control, error) {
	if len(b) != controlBytes {
		return control{}, errBadPayload
	}
	return control{prevSeq: le.Uint64(b), prevEnd: le.Uint64(b[8:]), oldest: le.Uint64(b[16:])}, nil
}

// smallRecord is the payload of base, snapshot, bootstrap, forget and import
// records; fields that a kind does not use are zero:
//
//	 0       8         16      20       24       28     32          56        64     72
//	+-------+---------+-------+--------+--------+------+-----------+---------+------+----------+-----------+
//	| shard | replica | flags | snapLn | bootLn | zero | state 24B | removed | last | snapshot | bootstrap |
//	+-------+---------+-------+--------+--------+------+-----------+---------+------+----------+-----------+
//
// state is term, vote, commit. removed is Raft's compaction mark, last the index of the
// replica's last entry. Snapshot and bootstrap are Dragonboat's own encodings.
type smallRecord struct {
	shard, replica uint64
	flags          uint32
	state          pb.State
	removed, last  uint64
	snapshot       []byte
	bootstrap      []byte
}

func (r *smallRecord) size() int { return smallFixedBytes + len(r.snapshot) + len(r.bootstrap) }

func (r *smallRecord) append(b []byte) []byte {
	b = le.AppendUint64(b, r.shard)
	b = le.AppendUint64(b, r.replica)
	b = le.AppendUint32(b, r.flags)
	b = le.AppendUint32(b, uint32(len(r.snapshot)))
	b = le.AppendUint32(b, uint32(len(r.bootstrap)))
	b = le.AppendUint32(b, 0)
	b = appendState(b, r.state)
	b = le.AppendUint64(b, r.removed)
	b = le.AppendUint64(b, r.last)
	b = append(b, r.snapshot...)
	return append(b, r.bootstrap...)
}

// decodeSmall returns a record whose byte slices alias b.
func decodeSmall(b []byte) (smallRecord, error) {
	if len(b) < smallFixedBytes {
		return smallRecord{}, errBadPayload
	}
	snap, boot := uint64(le.Uint32(b[20:])), uint64(le.Uint32(b[24:]))
	if smallFixedBytes+snap+boot != uint64(len(b)) {
		return smallRecord{}, errBadPayload
	}
	r := smallRecord{
		shard:     le.Uint64(b),
		replica:   le.Uint64(b[8:]),
		flags:     le.Uint32(b[16:]),
		state:     decodeState(b[32:]),
		removed:   le.Uint64(b[56:]),
		last:      le.Uint64(b[64:]),
		snapshot:  b[smallFixedBytes : smallFixedBytes+snap],
		bootstrap: b[smallFixedBytes+snap:],
	}
	if (r.flags&flagSnapshot != 0) != (snap > 0) {
		return smallRecord{}, errBadPayload
	}
	return r, nil
}

func appendState(b []byte, s pb.State) []byte {
	b = le.AppendUint64(b, s.Term)
	b = le.AppendUint64(b, s.Vote)
	return le.AppendUint64(b, s.Commit)
}

func decodeState(b []byte) pb.State {
	return pb.State{Term: le.Uint64(b), Vote: le.Uint64(b[8:]), Commit: le.Uint64(b[16:])}
}

// updateHeader begins the payload of an update record:
//
//	 0       8         16      20      24       28     32
//	+-------+---------+-------+-------+--------+------+-------------+----------+---------+
//	| shard | replica | flags | count | snapLn | zero | [state 24B] | snapshot | entries |
//	+-------+---------+-------+-------+--------+------+-------------+----------+---------+
//
// A snapshot here was installed from the leader: it replaces all entries. The
// entries of the same update come after it.
type updateHeader struct {
	shard, replica uint64
	flags          uint32
	count          uint32
	snapshotLen    uint32
}

func (h updateHeader) append(b []byte) []byte {
	b = le.AppendUint64(b, h.shard)
	b = le.AppendUint64(b, h.replica)
	b = le.AppendUint32(b, h.flags)
	b = le.AppendUint32(b, h.count)
	b = le.AppendUint32(b, h.snapshotLen)
	return le.AppendUint32(b, 0)
}

func decodeUpdateHeader(b []byte) (updateHeader, error) {
	h := updateHeader{
		shard:       le.Uint64(b),
		replica:     le.Uint64(b[8:]),
		flags:       le.Uint32(b[16:]),
		count:       le.Uint32(b[20:]),
		snapshotLen: le.Uint32(b[24:]),
	}
	if (h.flags&flagSnapshot != 0) != (h.snapshotLen > 0) {
		return h, errBadPayload
	}
	return h, nil
}

// appendEntryHeader appends what precedes each command. An entry can be read
// and verified alone:
//
//	 0     4        8       16     24     28       32    40         48         56            64
//	+-----+--------+-------+------+------+--------+-----+----------+----------+-------------+-----+
//	| crc | cmdLen | index | term | type | cmdCRC | key | clientID | seriesID | respondedTo | cmd |
//	+-----+--------+-------+------+------+--------+-----+----------+----------+-------------+-----+
//
// crc is CRC32C over [4, 64), cmdCRC over the command. respondedTo is 0, or sumMark and
// cmdCRC once more, see SumCommand.
func appendEntryHeader(b []byte, e *pb.Entry) []byte {
	start := len(b)
	b = le.AppendUint32(b, 0)
	b = le.AppendUint32(b, uint32(len(e.Cmd)))
	b = le.AppendUint64(b, e.Index)
	b = le.AppendUint64(b, e.Term)
	b = le.AppendUint32(b, uint32(e.Type))
	b = le.AppendUint32(b, commandSum(e))
	b = le.AppendUint64(b, e.Key)
	b = le.AppendUint64(b, e.ClientID)
	b = le.AppendUint64(b, e.SeriesID)
	b = le.AppendUint64(b, e.RespondedTo)
	le.PutUint32(b[start:], crc32.Checksum(b[start+4:], castagnoli))
	return b
}

// decodeEntryHeader returns the entry without its command, and the command's
// length and checksum.
func decodeEntryHeader(b []byte) (e pb.Entry, cmdLen, cmdCRC uint32, err error) {
	_ = b[entryHeaderBytes-1]
	if crc32.Checksum(b[4:entryHeaderBytes], castagnoli) != le.Uint32(b) {
		return e, 0, 0, errBadEntry
	}
	e = pb.Entry{
		Index:       le.Uint64(b[8:]),
		Term:        le.Uint64(b[16:]),
		Type:        pb.EntryType(le.Uint32(b[24:])),
		Key:         le.Uint64(b[32:]),
		ClientID:    le.Uint64(b[40:]),
		SeriesID:    le.Uint64(b[48:]),
		RespondedTo: le.Uint64(b[56:]),
	}
	return e, le.Uint32(b[4:]), le.Uint32(b[28:]), nil
}
