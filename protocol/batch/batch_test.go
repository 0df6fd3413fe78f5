package batch

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

var allCodecs = []Codec{None, Gzip, Snappy, LZ4, Zstd}

// testRecord is what tests append and expect back.
type testRecord struct {
	ts         int64
	key, value []byte
	headers    []Header
}

// randomRecords draws records with null, empty and long fields.
func randomRecords(rng *rand.Rand, n int) []testRecord {
	field := func() []byte {
		switch rng.IntN(5) {
		case 0:
			return nil
		case 1:
			return []byte{}
		default:
			return bytes.Repeat([]byte{byte(rng.Uint32())}, rng.IntN(300))
		}
	}
	out := make([]testRecord, n)
	for i := range out {
		out[i] = testRecord{ts: 1_700_000_000_000 + rng.Int64N(100_000) - 50_000, key: field(), value: field()}
		for range rng.IntN(3) {
			out[i].headers = append(out[i].headers, Header{Key: fmt.Sprint("h", rng.IntN(100)), Value: field()})
		}
	}
	return out
}

func mustBuild(t testing.TB, opts Options, records []testRecord) Batch {
	t.Helper()
	b := NewBuilder(opts)
	for _, r := range records {
		require.NoError(t, b.Append(r.ts, r.key, r.value, r.headers...))
	}
	out, err := b.Build()
	require.NoError(t, err)
	return Batch(bytes.Clone(out))
}

func simple(t testing.TB, opts Options, n int) Batch {
	t.Helper()
	records := make([]testRecord, n)
	for i := range records {
		// The newest record is neither the first nor the last one.
		records[i] = testRecord{ts: 1000 + int64(min(i, n-1-i)), key: []byte{byte(i)}, value: []byte("value")}
	}
	return mustBuild(t, opts, records)
}

func requireKind(t testing.TB, err error, kind *kerr.Error) {
	t.Helper()
	require.ErrorIs(t, err, kind)
	var e *Error
	require.ErrorAs(t, err, &e)
	require.Equal(t, kind.Code, e.Kind.Code)
}

func TestBuildValidateAndReadBackWithEveryCodec(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	for _, codec := range allCodecs {
		t.Run(codec.String(), func(t *testing.T) {
			for _, n := range []int{1, 2, 100} {
				want := randomRecords(rng, n)
				b := mustBuild(t, Options{Codec: codec, BaseOffset: 42, LeaderEpoch: 7}, want)
				v, err := Validate(b, Limits{})
				require.NoError(t, err)
				require.Equal(t, int64(42+n-1), v.LastOffset())
				require.Equal(t, int64(42+n), v.NextOffset())
				require.Equal(t, len(b), v.Size())
				require.Equal(t, int32(7), v.LeaderEpoch())
				require.Equal(t, codec, v.Codec())
				requireRecords(t, v, want)
			}
		})
	}
}

func requireRecords(t testing.TB, b Batch, want []testRecord) {
	t.Helper()
	i := 0
	for r, err := range Records(b) {
		require.NoError(t, err)
		require.Equal(t, b.BaseOffset()+int64(i), r.Offset)
		require.Equal(t, want[i].ts, r.Timestamp)
		require.Equal(t, want[i].key, r.Key)
		require.Equal(t, want[i].value, r.Value)
		var headers []Header
		for h := range r.Headers() {
			headers = append(headers, h)
		}
		require.Equal(t, want[i].headers, headers)
		i++
	}
	require.Len(t, want, i)
}

func TestNextWalksBatchesBackToBack(t *testing.T) {
	var buf []byte
	for i := range 5 {
		buf = append(buf, simple(t, Options{BaseOffset: int64(10 * i)}, 10)...)
	}
	rest := buf
	for i := range 5 {
		var b Batch
		var err error
		b, rest, err = Next(rest)
		require.NoError(t, err)
		require.Equal(t, int64(10*i), b.BaseOffset())
		require.Equal(t, len(b), cap(b))
	}
	require.Empty(t, rest)
}

// A torn tail is not damage: recovery cuts there, fetch sends what precedes it.
func TestNextTellsShortFromDamaged(t *testing.T) {
	whole := simple(t, Options{}, 3)
	for n := range len(whole) {
		_, rest, err := Next(whole[:n])
		require.ErrorIs(t, err, ErrShort)
		require.Len(t, rest, n)
	}
	damaged := bytes.Clone(whole)
	Batch(damaged).put32(offLength, 48)
	_, _, err := Next(damaged)
	requireKind(t, err, kerr.CorruptMessage)
	Batch(damaged).put32(offLength, -1)
	_, _, err = Next(damaged)
	requireKind(t, err, kerr.CorruptMessage)
	for _, magic := range []byte{0, 1} {
		old := bytes.Clone(whole)
		old[offMagic] = magic
		_, _, err = Next(old)
		requireKind(t, err, kerr.InvalidRecord)
	}
	old := bytes.Clone(whole)
	old[offMagic] = 3
	_, _, err = Next(old)
	requireKind(t, err, kerr.CorruptMessage)
}

func TestSettersKeepTheCRCRight(t *testing.T) {
	b := simple(t, Options{Producer: &Producer{ID: 9, Epoch: 2, BaseSequence: 5}, Transactional: true}, 4)
	crc := b.CRC()
	b.SetBaseOffset(1 << 40)
	b.SetLeaderEpoch(99)
	require.True(t, b.VerifyCRC())
	require.Equal(t, crc, b.CRC())
	require.Equal(t, int64(1<<40+3), b.LastOffset())
	require.Equal(t, int32(99), b.LeaderEpoch())
	require.True(t, b.IsTransactional())
	require.False(t, b.IsControl())

	b.SetMaxTimestamp(b.MaxTimestamp())
	require.Equal(t, crc, b.CRC())
	b.SetMaxTimestamp(5000)
	require.True(t, b.VerifyCRC())
	require.NotEqual(t, crc, b.CRC())

	b.SetLogAppendTime(777)
	require.True(t, b.VerifyCRC())
	require.Equal(t, LogAppendTime, b.TimestampType())
	for r, err := range Records(b) {
		require.NoError(t, err)
		require.Equal(t, int64(777), r.Timestamp)
	}
	b.SetProducer(10, 3, 6)
	require.True(t, b.VerifyCRC())
	require.Equal(t, int64(10), b.ProducerID())
	require.Equal(t, int16(3), b.ProducerEpoch())
	require.Equal(t, int32(6), b.BaseSequence())
}

func TestSequencesWrapToZero(t *testing.T) {
	require.Equal(t, int32(0), AddSequence(math.MaxInt32, 1))
	require.Equal(t, int32(1), AddSequence(math.MaxInt32-1, 3))
	b := simple(t, Options{Producer: &Producer{BaseSequence: math.MaxInt32 - 1}}, 4)
	require.Equal(t, int32(1), b.LastSequence())
	require.Equal(t, int32(-1), simple(t, Options{}, 4).LastSequence())
}

func TestRecompressKeepsRecordsAndHeader(t *testing.T) {
	want := randomRecords(rand.New(rand.NewPCG(1, 2)), 50)
	for _, from := range allCodecs {
		for _, to := range allCodecs {
			b := mustBuild(t, Options{Codec: from, BaseOffset: 5, Producer: &Producer{ID: 4, Epoch: 1, BaseSequence: 8}}, want)
			re, err := Recompress(b, to)
			require.NoError(t, err)
			require.Equal(t, to, re.Codec())
			require.Equal(t, b.ProducerID(), re.ProducerID())
			require.Equal(t, b.MaxTimestamp(), re.MaxTimestamp())
			_, err = Validate(re, Limits{})
			require.NoError(t, err)
			requireRecords(t, re, want)
		}
	}
}

func TestBuilderRefusesAnEmptyBatchAndIsReusable(t *testing.T) {
	b := NewBuilder(Options{})
	_, err := b.Build()
	require.ErrorIs(t, err, ErrEmpty)
	require.NoError(t, b.Append(1, nil, []byte("x")))
	require.Equal(t, 1, b.NumRecords())
	first, err := b.Build()
	require.NoError(t, err)
	require.Equal(t, b.Len(), len(first))
	b.Reset(Options{Codec: Zstd})
	_, err = b.Build()
	require.ErrorIs(t, err, ErrEmpty)
}

func TestCodecNames(t *testing.T) {
	require.Equal(t, "zstd", Zstd.String())
	require.Equal(t, "codec(6)", Codec(6).String())
}

func TestErrorNamesReasonRecordAndCause(t *testing.T) {
	e := &Error{Kind: kerr.InvalidRecord, Reason: "bad", Records: []BadRecord{{3, "bad"}}, Err: errors.New("cause")}
	require.Equal(t, "record batch: bad (record 3): cause", e.Error())
	e.Records = append(e.Records, BadRecord{4, "bad"}, BadRecord{6, "worse"})
	require.Equal(t, "record batch: bad (record 3 and 2 more): cause", e.Error())
	require.ErrorIs(t, e, kerr.InvalidRecord)
}
