package entry

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// allItems is one item of each kind that may share an entry, behind a fence.
func allItems() []any {
	return []any{
		Fence{},
		Append{Partition: 7, Batch: []byte("batch-7")},
		Append{Partition: 300, Flags: FlagStrictSequence | FlagGuard, Guard: 129, Batch: []byte("b")},
		Open{Partition: 8, StartOffset: 1 << 40, EpochBase: 5, State: []byte("state")},
		Open{Partition: 9},
		Close{Partition: 8, EpochBase: CloseForever},
		AdvanceLogStart{Partition: 9, Offset: math.MaxInt64},
		ExpireProducers{BeforeMs: 1_700_000_000_000},
		Seal{Partition: math.MaxUint64, EpochBase: 6, For: 200},
		Unseal{Partition: 10, EpochBase: 6},
		Marker{Partition: 11, ProducerID: 4000, ProducerEpoch: math.MaxInt16, CoordinatorEpoch: math.MaxInt32, Ordinal: 17, Commit: true},
		Marker{Partition: 11, ProducerID: 4001},
		Prepare{Partition: 12, StartOffset: 300, EpochBase: 7},
		Import{Partition: 12, Batch: []byte("moved")},
	}
}

func build(t require.TestingT, h Header, items []any) []byte {
	var b Builder
	b.Reset(h)
	for _, item := range items {
		if a, ok := item.(Append); ok {
			b.AddAppendItem(a)
			continue
		}
		require.NoError(t, b.Add(item.(Item)))
	}
	require.Equal(t, len(items), b.Count())
	require.Equal(t, len(b.Bytes()), b.Len())
	return b.Bytes()
}

// collect reads an entry back into the values that built it.
func collect(e *Entry) []any {
	var items []any
	for it := e.Items(); it.Next(); {
		switch it.Kind() {
		case KindAppend:
			items = append(items, *it.Append())
		case KindFence:
			items = append(items, Fence{})
		case KindOpen:
			o := it.Open()
			if len(o.State) == 0 {
				o.State = nil
			}
			items = append(items, o)
		case KindClose:
			items = append(items, it.Close())
		case KindAdvanceLogStart:
			items = append(items, it.AdvanceLogStart())
		case KindExpireProducers:
			items = append(items, it.ExpireProducers())
		case KindSeal:
			items = append(items, it.Seal())
		case KindUnseal:
			items = append(items, it.Unseal())
		case KindMarker:
			items = append(items, it.Marker())
		case KindPrepare:
			items = append(items, it.Prepare())
		case KindImport:
			items = append(items, it.Import())
		case KindForgetAborted:
			items = append(items, it.ForgetAborted())
		case KindSetLevel:
			items = append(items, it.SetLevel())
		}
	}
	return items
}

var goldenHeader = Header{Version: 1, Term: 0x0102030405060708, Run: 0xa1a2a3a4, Seq: 0, TimeMs: 1_700_000_000_123}

// The bytes of version 1 are in data directories: this test may never change,
// only gain a sibling for a new version.
func TestGoldenBytesOfVersion1(t *testing.T) {
	const golden = "010000000e000000" + "0807060504030201" + "0000000000000000" + "7b68e5cf8b010000" + "a4a3a2a1" +
		"02" +
		"01" + "00" + "07" + "07" + "62617463682d37" +
		"01" + "03" + "ac02" + "8101" + "01" + "62" +
		"03" + "08" + "808080808020" + "05" + "05" + "7374617465" +
		"03" + "09" + "00" + "00" + "00" +
		"04" + "08" + "ffffffff07" +
		"05" + "09" + "ffffffffffffffff7f" +
		"06" + "00" + "80d095ffbc31" +
		"07" + "ffffffffffffffffff01" + "06" + "c801" +
		"08" + "0a" + "06" + "00" +
		"09" + "01" + "0b" + "a01f" + "ffff01" + "ffffffff07" + "11" +
		"09" + "00" + "0b" + "a11f" + "00" + "00" + "00" +
		"0b" + "0c" + "ac02" + "07" +
		"0c" + "0c" + "05" + "6d6f766564"
	require.Equal(t, golden, hex.EncodeToString(build(t, goldenHeader, allItems())))

	const level = "0100000001000000" + "0300000000000000" + "0400000000000000" + "0000000000000000" + "02000000" + "0a" + "c801"
	require.Equal(t, level, hex.EncodeToString(build(t, Header{Term: 3, Run: 2, Seq: 4}, []any{SetLevel{Level: 200}})))
}

func TestParseReturnsWhatWasBuilt(t *testing.T) {
	cmd := build(t, goldenHeader, allItems())
	e, err := Parse(cmd)
	require.NoError(t, err)
	require.Equal(t, goldenHeader, e.Header)
	require.Equal(t, len(allItems()), e.Len())
	require.True(t, e.IsFence())
	require.Zero(t, e.Level())
	require.Equal(t, allItems(), collect(&e))

	e, err = Parse(build(t, Header{Term: 1, Seq: 9}, []any{SetLevel{Level: 3}}))
	require.NoError(t, err)
	require.False(t, e.IsFence())
	require.Equal(t, uint32(3), e.Level())
	require.Equal(t, []any{SetLevel{Level: 3}}, collect(&e))
}

// Batches alias the entry, and an append to one cannot reach the next item.
func TestBatchesAliasTheEntry(t *testing.T) {
	cmd := build(t, Header{Term: 1, Seq: 1}, []any{
		Append{Partition: 1, Batch: []byte("one")}, Append{Partition: 2, Batch: []byte("two")},
	})
	e, err := Parse(cmd)
	require.NoError(t, err)
	it := e.Items()
	require.True(t, it.Next())
	first := it.Append().Batch
	require.Equal(t, len(first), cap(first))
	require.Same(t, &cmd[bytes.Index(cmd, []byte("one"))], &first[0])
}

func TestParseRefuses(t *testing.T) {
	good := build(t, Header{Term: 1, Seq: 1}, []any{Append{Partition: 1, Batch: []byte("x")}})
	edit := func(f func(b []byte) []byte) []byte { return f(bytes.Clone(good)) }
	set := func(at int, v byte) []byte {
		return edit(func(b []byte) []byte { b[at] = v; return b })
	}
	for name, c := range map[string]struct {
		cmd  []byte
		want error
	}{
		"empty":                {nil, ErrTruncated},
		"short header":         {good[:HeaderSize-1], ErrTruncated},
		"no items":             {set(4, 0), ErrNoItems},
		"no item bytes":        {good[:HeaderSize], ErrTruncated},
		"flags":                {set(1, 1), ErrRange},
		"reserved":             {set(3, 1), ErrRange},
		"negative time":        {set(31, 0x80), ErrRange},
		"too many items":       {set(7, 0xff), ErrTruncated},
		"trailing":             {append(bytes.Clone(good), 0), ErrTrailing},
		"fewer items":          {append(bytes.Clone(good), good[HeaderSize:]...), ErrTrailing},
		"unknown append flag":  {set(HeaderSize+1, 4), ErrRange},
		"partition 0":          {set(HeaderSize+2, 0), ErrRange},
		"batch too long":       {set(HeaderSize+3, 9), ErrTruncated},
		"empty batch":          {set(HeaderSize+3, 0), ErrRange},
		"long form of a value": {edit(func(b []byte) []byte { return append(b[:HeaderSize+2], 0x81, 0x00, 0x01, 'x') }), ErrNotCanonical},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Parse(c.cmd)
			require.ErrorIs(t, err, c.want)
			var invalid *InvalidError
			require.ErrorAs(t, err, &invalid)
			require.NotEmpty(t, err.Error())
		})
	}
}

func TestParseRefusesMisplacedItems(t *testing.T) {
	two := func(items ...[]byte) []byte {
		cmd := build(t, Header{Term: 1, Seq: 1}, []any{Fence{}})[:HeaderSize]
		cmd[4] = byte(len(items))
		return append(cmd, bytes.Join(items, nil)...)
	}
	seal, fence, level := []byte{7, 1, 1, 0}, []byte{2}, []byte{10, 1}
	_, err := Parse(two(seal, fence))
	require.ErrorIs(t, err, ErrFencePosition)
	_, err = Parse(two(level, seal))
	require.ErrorIs(t, err, ErrNotAlone)
	_, err = Parse(two(seal, level))
	require.ErrorIs(t, err, ErrNotAlone)
}

// R5: what a program does not know it refuses by type, before it looks further.
func TestR5UnknownVersionsAndKindsAreTyped(t *testing.T) {
	good := build(t, Header{Term: 1, Seq: 1}, []any{Append{Partition: 1, Batch: []byte("x")}})
	var version *VersionError
	newer := bytes.Clone(good)
	newer[0] = Version + 1
	_, err := Parse(newer)
	require.ErrorAs(t, err, &version)
	require.Equal(t, VersionError{Version: Version + 1, Max: Version}, *version)
	_, err = Parse([]byte{0})
	require.ErrorAs(t, err, &version)

	var kind *KindError
	unknown := bytes.Clone(good)
	unknown[HeaderSize] = 77
	_, err = Parse(unknown)
	require.ErrorAs(t, err, &kind)
	require.Equal(t, Kind(77), kind.Kind)
	require.Contains(t, err.Error(), "77")
	require.Equal(t, "kind 77", Kind(77).String())
	require.Equal(t, "marker", KindMarker.String())

	require.Equal(t, uint8(0), VersionForLevel(0))
	require.Equal(t, uint8(1), VersionForLevel(1))
}

func TestBuilderRefusesAndStaysIntact(t *testing.T) {
	var b Builder
	b.Reset(Header{Term: 1, Seq: 1})
	require.NoError(t, b.Add(Seal{Partition: 1}))
	before := bytes.Clone(b.Bytes())
	for name, c := range map[string]struct {
		item Item
		want error
	}{
		"late fence":           {Fence{}, ErrFencePosition},
		"level beside":         {SetLevel{Level: 2}, ErrNotAlone},
		"level 0":              {SetLevel{}, ErrRange},
		"open 0":               {Open{}, ErrRange},
		"open negative":        {Open{Partition: 1, StartOffset: -1}, ErrRange},
		"open at close":        {Open{Partition: 1, EpochBase: CloseForever}, ErrRange},
		"close 0":              {Close{}, ErrRange},
		"advance negative":     {AdvanceLogStart{Partition: 1, Offset: -1}, ErrRange},
		"forget negative":      {ForgetAborted{Partition: 1, Below: -1}, ErrRange},
		"expire negative":      {ExpireProducers{BeforeMs: -1}, ErrRange},
		"unseal negative":      {Unseal{Partition: 1, EpochBase: -1}, ErrRange},
		"prepare at close":     {Prepare{Partition: 1, EpochBase: CloseForever}, ErrRange},
		"prepare negative":     {Prepare{Partition: 1, StartOffset: -1}, ErrRange},
		"import nothing":       {Import{Partition: 1}, ErrRange},
		"marker of nobody":     {Marker{Partition: 1, ProducerID: -1}, ErrRange},
		"marker epoch":         {Marker{Partition: 1, ProducerEpoch: -1}, ErrRange},
		"marker without place": {Marker{}, ErrRange},
	} {
		t.Run(name, func(t *testing.T) {
			require.ErrorIs(t, b.Add(c.item), c.want)
			require.Equal(t, before, b.Bytes())
		})
	}
	b.Reset(Header{Term: 1, Seq: 1})
	require.NoError(t, b.Add(SetLevel{Level: 1}))
	require.ErrorIs(t, b.Add(Seal{Partition: 1}), ErrNotAlone)
}

func TestParseRefusesOversizeEntries(t *testing.T) {
	cmd := make([]byte, MaxBytes+1)
	cmd[0] = Version
	_, err := Parse(cmd)
	require.ErrorIs(t, err, ErrTooLarge)
}

// Building, parsing and walking allocate nothing once the buffer has grown.
func TestHotPathDoesNotAllocate(t *testing.T) {
	var b Builder
	payload := []byte(strings.Repeat("p", 1000))
	sum := 0
	round := func() {
		b.Reset(Header{Term: 3, Run: 1, Seq: 9, TimeMs: 5})
		for p := range uint64(50) {
			b.AddAppend(p+1, payload)
		}
		e, err := Parse(b.Bytes())
		if err != nil {
			t.Error(err)
		}
		for it := e.Items(); it.Next(); {
			sum += len(it.Append().Batch)
		}
	}
	round()
	require.Zero(t, testing.AllocsPerRun(100, round))
	require.NotZero(t, sum)
}

func drawItem(t *rapid.T, label string) any {
	id := rapid.Uint64Min(1)
	epoch := rapid.Int32Range(0, math.MaxInt32-1)
	offset := rapid.Int64Min(0)
	return rapid.OneOf(
		rapid.Custom(func(t *rapid.T) any {
			a := Append{Partition: id.Draw(t, "id"), Batch: rapid.SliceOfN(rapid.Byte(), 1, 200).Draw(t, "batch")}
			if rapid.Bool().Draw(t, "guarded") {
				a.Flags, a.Guard = FlagGuard, rapid.Uint64().Draw(t, "guard")
			}
			return a
		}),
		rapid.Custom(func(t *rapid.T) any {
			o := Open{Partition: id.Draw(t, "id"), StartOffset: offset.Draw(t, "start"), EpochBase: epoch.Draw(t, "base")}
			if state := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "state"); len(state) > 0 {
				o.State = state
			}
			return o
		}),
		rapid.Custom(func(t *rapid.T) any { return Close{id.Draw(t, "id"), epoch.Draw(t, "base")} }),
		rapid.Custom(func(t *rapid.T) any { return AdvanceLogStart{id.Draw(t, "id"), offset.Draw(t, "offset")} }),
		rapid.Custom(func(t *rapid.T) any { return ForgetAborted{id.Draw(t, "id"), offset.Draw(t, "below")} }),
		rapid.Custom(func(t *rapid.T) any {
			return ExpireProducers{rapid.Uint64().Draw(t, "id"), offset.Draw(t, "before")}
		}),
		rapid.Custom(func(t *rapid.T) any {
			return Seal{id.Draw(t, "id"), epoch.Draw(t, "base"), rapid.Uint64().Draw(t, "for")}
		}),
		rapid.Custom(func(t *rapid.T) any {
			return Unseal{id.Draw(t, "id"), epoch.Draw(t, "base"), rapid.Uint64().Draw(t, "for")}
		}),
		rapid.Custom(func(t *rapid.T) any {
			return Prepare{id.Draw(t, "id"), offset.Draw(t, "start"), epoch.Draw(t, "base")}
		}),
		rapid.Custom(func(t *rapid.T) any {
			return Import{Partition: id.Draw(t, "id"), Batch: rapid.SliceOfN(rapid.Byte(), 1, 200).Draw(t, "batch")}
		}),
		rapid.Custom(func(t *rapid.T) any {
			return Marker{
				Partition: id.Draw(t, "id"), ProducerID: offset.Draw(t, "producer"), ProducerEpoch: rapid.Int16Min(0).Draw(t, "epoch"),
				CoordinatorEpoch: epoch.Draw(t, "coordinator"), Ordinal: rapid.Uint64().Draw(t, "ordinal"), Commit: rapid.Bool().Draw(t, "commit"),
			}
		}),
	).Draw(t, label)
}

func TestRoundTripOfRandomEntries(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := Header{
			Version: Version, Term: rapid.Uint64().Draw(t, "term"), Run: rapid.Uint32().Draw(t, "run"),
			Seq: rapid.Uint64().Draw(t, "seq"), TimeMs: rapid.Int64Min(0).Draw(t, "time"),
		}
		items := make([]any, rapid.IntRange(1, 8).Draw(t, "items"))
		for i := range items {
			items[i] = drawItem(t, "item")
		}
		e, err := Parse(build(t, h, items))
		require.NoError(t, err)
		require.Equal(t, h, e.Header)
		require.Equal(t, items, collect(&e))
	})
}

// Whatever Parse accepts has exactly the bytes that a builder writes for it:
// no two byte strings mean the same.
func FuzzParse(f *testing.F) {
	f.Add(build(f, goldenHeader, allItems()))
	f.Add(build(f, Header{Term: 3, Run: 2, Seq: 4}, []any{SetLevel{Level: 200}}))
	f.Add([]byte{2})
	f.Fuzz(func(t *testing.T, cmd []byte) {
		before := bytes.Clone(cmd)
		e, err := Parse(cmd)
		require.Equal(t, before, cmd)
		if err != nil {
			var version *VersionError
			var kind *KindError
			var invalid *InvalidError
			require.True(t, errors.As(err, &version) || errors.As(err, &kind) || errors.As(err, &invalid), "%T", err)
			return
		}
		require.True(t, bytes.Equal(cmd, build(t, e.Header, collect(&e))))
	})
}
