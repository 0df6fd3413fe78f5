package entry

import (
	"encoding/binary"
)

// Version is the newest entry format this binary reads and writes.
const Version uint8 = 1

// HeaderSize is the length of an entry's header in bytes.
const HeaderSize = 36

// MaxBytes is the longest entry that [Parse] accepts. Raft replicates an entry
// whole, so this also bounds one message; the commit queue proposes far less,
// except for a single oversize batch.
const MaxBytes = 64 << 20

// MaxBatchBytes is the largest record batch that may be proposed. It leaves space for the entry's
// overhead and for the enclosing frame between nodes, which is also limited to MaxBytes.
const MaxBatchBytes = MaxBytes - 4<<10

// VersionForLevel returns the newest entry version that a shard at the given feature level accepts
// (R5). Every shard starts at level 1.
func VersionForLevel(level uint32) uint8 {
	if level == 0 {
		return 0
	}
	return 1
}

// Header identifies the proposal that an entry belongs to. A run is a sequence of one leader's
// entries that starts with a [Fence]. The state machine applies an entry only if (Term, Run) is the
// current run and Seq is the next in it (R1).
type Header struct {
	Version uint8  // format of the entry; 0 when building means the newest
	Term    uint64 // Raft term of the leader that proposed it
	Run     uint32 // counts the fences within a term; 0 is the leader's EpochStart
	Seq     uint64 // position within the run; 0 is the fence itself
	TimeMs  int64  // leader's wall clock, milliseconds since 1970
}

// Entry is a parsed entry. It aliases the bytes given to [Parse].
type Entry struct {
	Header
	count uint32
	items []byte
}

// Len returns the number of items, at least 1.
func (e *Entry) Len() int { return int(e.count) }

// IsFence reports whether the entry starts a run.
func (e *Entry) IsFence() bool { return Kind(e.items[0]) == KindFence }

// Level returns the level that the entry sets, 0 if it sets none.
func (e *Entry) Level() uint32 {
	if Kind(e.items[0]) != KindSetLevel {
		return 0
	}
	it := e.Items()
	it.Next()
	return it.SetLevel().Level
}

// Items returns an iterator over the entry's items in their order.
func (e *Entry) Items() Iterator { return Iterator{r: NewReader(e.items), left: e.count} }

// Parse reads an entry and checks all of it. It allocates only for an error,
// which is a *[VersionError], a *[KindError] or an *[InvalidError]. The entry
// aliases cmd.
//
//	 0         1       2         4              8
//	+---------+-------+---------+--------------+---------------+
//	| version | flags | 0     0 | items u32    | term u64      |
//	+---------+-------+---------+--------------+---------------+
//	 16              24              32        36
//	+---------------+---------------+---------+----------------+
//	| seq u64       | time ms i64   | run u32 | items ...      |
//	+---------------+---------------+---------+----------------+
//
// Integers are little-endian; flags and the two bytes after them are 0. Each
// item is a kind byte and a body (see codec.go).
func Parse(cmd []byte) (Entry, error) {
	e, err := parseHeader(cmd)
	if err != nil {
		return Entry{}, err
	}
	it := e.Items()
	for i := 0; it.Next(); i++ {
		if err := placement(it.kind, i, e.count); err != nil {
			return Entry{}, &InvalidError{Item: i, Kind: it.kind, Err: err}
		}
	}
	if it.err != nil {
		return Entry{}, it.err
	}
	if len(it.r.buf) != 0 {
		return Entry{}, &InvalidError{Item: it.pos, Err: ErrTrailing}
	}
	return e, nil
}

// placement rejects an item that is not allowed at its position.
func placement(kind Kind, pos int, count uint32) error {
	switch {
	case kind == KindFence && pos > 0:
		return ErrFencePosition
	case kind == KindSetLevel && count > 1:
		return ErrNotAlone
	default:
		return nil
	}
}

func parseHeader(cmd []byte) (Entry, error) {
	if len(cmd) == 0 {
		return Entry{}, &InvalidError{Item: -1, Err: ErrTruncated}
	}
	if cmd[0] == 0 || cmd[0] > Version {
		return Entry{}, &VersionError{Version: cmd[0], Max: Version}
	}
	if len(cmd) < HeaderSize {
		return Entry{}, &InvalidError{Item: -1, Err: ErrTruncated}
	}
	if len(cmd) > MaxBytes {
		return Entry{}, &InvalidError{Item: -1, Err: ErrTooLarge}
	}
	e := Entry{
		Header: Header{
			Version: cmd[0],
			Term:    binary.LittleEndian.Uint64(cmd[8:]),
			Seq:     binary.LittleEndian.Uint64(cmd[16:]),
			TimeMs:  int64(binary.LittleEndian.Uint64(cmd[24:])),
			Run:     binary.LittleEndian.Uint32(cmd[32:]),
		},
		count: binary.LittleEndian.Uint32(cmd[4:]),
		items: cmd[HeaderSize:],
	}
	if cmd[1] != 0 || cmd[2] != 0 || cmd[3] != 0 || e.TimeMs < 0 {
		return Entry{}, &InvalidError{Item: -1, Err: ErrRange}
	}
	if e.count == 0 {
		return Entry{}, &InvalidError{Item: -1, Err: ErrNoItems}
	}
	return e, nil
}

// Iterator walks an entry's items. The zero value has none. It is used by
// value on one goroutine:
//
//	for it := e.Items(); it.Next(); {
//		switch it.Kind() {
//		case entry.KindAppend:
//			a := it.Append()
//
// The typed accessors return the current item and may be called only for its
// kind; for another kind they return the zero value.
type Iterator struct {
	r    Reader
	left uint32
	pos  int
	kind Kind
	err  error

	append  Append
	open    Open
	marker  Marker
	seal    Seal
	prepare Prepare
	imports Import
	control control
}

// control holds the small items, which are a partition and one number.
type control struct {
	partition uint64
	value     int64
}

// Next moves to the next item and reports whether there is one.
func (it *Iterator) Next() bool {
	if it.left == 0 || it.err != nil {
		it.kind = 0
		return false
	}
	it.left--
	it.kind = Kind(it.r.U8())
	err, known := it.decode()
	switch {
	case it.r.err != nil:
		it.err = &InvalidError{Item: it.pos, Kind: it.kind, Err: it.r.err}
	case !known:
		it.err = &KindError{Kind: it.kind}
	case err != nil:
		it.err = &InvalidError{Item: it.pos, Kind: it.kind, Err: err}
	}
	if it.err != nil {
		it.kind = 0
		return false
	}
	it.pos++
	return true
}

// decode reads the body of the current kind and checks its values.
func (it *Iterator) decode() (err error, known bool) {
	r := &it.r
	switch it.kind {
	case KindAppend:
		it.append = readAppend(r)
		return it.append.check(), true
	case KindFence:
		return nil, true
	case KindOpen:
		it.open = readOpen(r)
		return it.open.check(), true
	case KindClose:
		it.control = control{r.Uvarint(), int64(r.Int32())}
		return it.Close().check(), true
	case KindAdvanceLogStart:
		it.control = control{r.Uvarint(), r.Int64()}
		return it.AdvanceLogStart().check(), true
	case KindExpireProducers:
		it.control = control{r.Uvarint(), r.Int64()}
		return it.ExpireProducers().check(), true
	case KindSeal, KindUnseal:
		it.seal = readSeal(r)
		return it.seal.check(), true
	case KindMarker:
		it.marker = readMarker(r)
		return it.marker.check(), true
	case KindSetLevel:
		it.control = control{value: int64(r.UpTo(1<<32 - 1))}
		return it.SetLevel().check(), true
	case KindPrepare:
		it.prepare = readPrepare(r)
		return it.prepare.check(), true
	case KindImport:
		it.imports = readImport(r)
		return it.imports.check(), true
	case KindForgetAborted:
		it.control = control{r.Uvarint(), r.Int64()}
		return it.ForgetAborted().check(), true
	default:
		return nil, false
	}
}

// Kind returns the current item's kind, 0 if there is none.
func (it *Iterator) Kind() Kind { return it.kind }

// Append returns the current item of kind [KindAppend].
func (it *Iterator) Append() *Append { return &it.append }

// Open returns the current item of kind [KindOpen].
func (it *Iterator) Open() Open { return it.open }

// Close returns the current item of kind [KindClose].
func (it *Iterator) Close() Close {
	return Close{it.control.partition, int32(it.control.value)}
}

// AdvanceLogStart returns the current item of kind [KindAdvanceLogStart].
func (it *Iterator) AdvanceLogStart() AdvanceLogStart {
	return AdvanceLogStart{it.control.partition, it.control.value}
}

// ExpireProducers returns the current item of kind [KindExpireProducers].
func (it *Iterator) ExpireProducers() ExpireProducers {
	return ExpireProducers{it.control.partition, it.control.value}
}

// Seal returns the current item of kind [KindSeal].
func (it *Iterator) Seal() Seal { return it.seal }

// Unseal returns the current item of kind [KindUnseal].
func (it *Iterator) Unseal() Unseal { return Unseal(it.seal) }

// Prepare returns the current item of kind [KindPrepare].
func (it *Iterator) Prepare() Prepare { return it.prepare }

// Import returns the current item of kind [KindImport].
func (it *Iterator) Import() Import { return it.imports }

// Marker returns the current item of kind [KindMarker].
func (it *Iterator) Marker() Marker { return it.marker }

// ForgetAborted returns the current item of kind [KindForgetAborted].
func (it *Iterator) ForgetAborted() ForgetAborted {
	return ForgetAborted{it.control.partition, it.control.value}
}

// SetLevel returns the current item of kind [KindSetLevel].
func (it *Iterator) SetLevel() SetLevel { return SetLevel{uint32(it.control.value)} }
