package bench

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// stored is a record in a partition of an imagined server.
type stored struct {
	offset     int64
	key, value []byte
}

func sealed(run, client uint32, number uint64, offset int64) stored {
	s := stored{offset: offset, key: []byte("key"), value: make([]byte, 64)}
	header{run: run, client: client, number: number}.seal(s.key, s.value, fillerSum(s.value))
	return s
}

const testRun = 7

// written is a ledger of two clients that have written ten records each to two
// partitions, and what an honest server then holds.
func written(t *testing.T) (*ledger, [][]stored) {
	t.Helper()
	l := newLedger(testRun, 2, 2, true)
	parts := make([][]stored, 2)
	for n := range uint64(10) {
		for p := range int32(2) {
			for c := range 2 {
				offset := int64(len(parts[p]))
				parts[p] = append(parts[p], sealed(testRun, uint32(c), n, offset))
				l.lane(c, p).sent++
				require.NoError(t, l.ack(c, p, offset, 1))
			}
		}
	}
	require.Equal(t, int64(40), l.acked())
	return l, parts
}

func verify(l *ledger, alone bool, parts [][]stored) error {
	v := newVerifier(l, alone, nil)
	for p, records := range parts {
		for _, r := range records {
			v.read(int32(p), r.offset, r.key, r.value)
		}
	}
	return v.finish()
}

// renumber gives records the offsets of their places.
func renumber(records []stored) []stored {
	for i := range records {
		records[i].offset = int64(i)
	}
	return records
}

// Goal: what an honest server holds passes, and each planted fault is caught
// and called by its name.
func TestVerifierCatchesPlantedFaults(t *testing.T) {
	for _, c := range []struct {
		name  string
		plant func(p []stored) []stored
		want  string // empty: nothing is wrong
	}{
		{"honest", func(p []stored) []stored { return p }, ""},
		{"lost in the middle", func(p []stored) []stored { return slices.Delete(p, 6, 7) }, "1 lost; first error: partition 1: record 3 of client 0 was acknowledged but is missing"},
		{"lost at the start", func(p []stored) []stored { return slices.Delete(p, 0, 2) }, "2 lost"},
		{"lost at the end", func(p []stored) []stored { return p[:14] }, "6 lost"},
		{"all lost", func([]stored) []stored { return nil }, "20 lost"},
		{"duplicated", func(p []stored) []stored {
			return renumber(slices.Insert(p, 8, p[7]))
		}, "1 duplicated"},
		{"reordered", func(p []stored) []stored {
			p[4], p[6] = p[6], p[4] // both of client 0
			return renumber(p)
		}, "1 out of order"},
		{"offsets fall", func(p []stored) []stored {
			p[4], p[6] = p[6], p[4]
			return p
		}, "out of order"},
		{"a bit of the value", func(p []stored) []stored {
			p[5].value[40] ^= 1
			return p
		}, "1 corrupt"},
		{"a bit of the header", func(p []stored) []stored {
			p[5].value[1] ^= 1
			return p
		}, "1 corrupt"},
		{"the key", func(p []stored) []stored {
			p[5].key = []byte("kex")
			return p
		}, "1 corrupt"},
		{"cut short", func(p []stored) []stored {
			p[5].value = p[5].value[:20]
			return p
		}, "1 corrupt"},
		{"another run's", func(p []stored) []stored { return append(p, sealed(testRun+1, 0, 0, 20)) }, "1 foreign"},
		{"other offsets", func(p []stored) []stored {
			p[19].offset = 30
			return p
		}, "not at the offsets that were acknowledged"},
		{"never acknowledged", func(p []stored) []stored { return append(p, sealed(testRun, 0, 10, 20)) }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, parts := written(t)
			parts[1] = c.plant(parts[1])
			err := verify(l, true, parts)
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
		})
	}
}

// Goal: in a topic that others write to, too, their records do not matter, and
// a damaged record of ours is one that is lost.
func TestVerifierBesideOthers(t *testing.T) {
	l, parts := written(t)
	parts[0] = append(parts[0], stored{offset: 20, value: []byte("hello")}, sealed(99, 5, 3, 21))
	require.NoError(t, verify(l, false, parts))
	parts[0][3].value[0] ^= 1 // of no run that is known
	require.ErrorContains(t, verify(l, false, parts), "1 lost")
}

// Goal: a swap of two records is caught however far they are apart, and many
// gaps cost bounded memory.
func TestVerifierWithManyGaps(t *testing.T) {
	const n = 3 * missingMax
	l := newLedger(testRun, 1, 1, false)
	l.lane(0, 0).acked = n
	v := newVerifier(l, true, nil)
	last := sealed(testRun, 0, n-1, 0)
	v.read(0, 0, last.key, last.value)
	require.ErrorContains(t, v.finish(), "lost")
	require.LessOrEqual(t, len(v.parts[0].lanes[0].missing), missingMax)
}

// Goal: a server that tells an offset twice is caught at once.
func TestLedgerOffsetsRise(t *testing.T) {
	l := newLedger(testRun, 1, 1, true)
	require.NoError(t, l.ack(0, 0, 4, 1))
	require.ErrorContains(t, l.ack(0, 0, 4, 1), "offset 4 after offset 4")
	require.NoError(t, newLedger(testRun, 1, 1, false).ack(0, 0, -1, 1), "acks=0 tells none")
}

// Goal: what retries of a producer that is not idempotent can do is still an
// error, but the broker is not blamed for it alone; a loss is its own.
func TestRetriesMayReorder(t *testing.T) {
	const doubt = "their retries may be the cause"
	for _, retries := range []bool{true, false} {
		l, parts := written(t)
		l.retries = retries
		parts[1][4], parts[1][6] = parts[1][6], parts[1][4]
		swapped, again := verify(l, true, parts), l.ack(0, 0, 0, 1)
		require.ErrorContains(t, swapped, "out of order")
		require.ErrorContains(t, again, "acknowledged at offset 0 after offset 18")
		for _, err := range []error{swapped, again} {
			require.Equal(t, retries, strings.Contains(err.Error(), doubt), err)
		}
	}
	l, parts := written(t)
	l.retries = true
	parts[1] = parts[1][:18]
	require.NotContains(t, verify(l, true, parts).Error(), doubt)
}

func TestVerifierReached(t *testing.T) {
	l := newLedger(testRun, 1, 2, true)
	v := newVerifier(l, true, map[int32]int64{0: 5, 1: 0})
	require.True(t, v.reached(map[int32]int64{0: 5, 1: 0}))
	require.False(t, v.reached(map[int32]int64{0: 5, 1: 1}))
	r := sealed(testRun, 0, 0, 0)
	v.read(1, 0, r.key, r.value)
	require.True(t, v.reached(map[int32]int64{0: 5, 1: 1}))
}
