package metafsm

import (
	"crypto/sha256"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
)

// seal gives a body a valid header and digest, so that what is behind the
// digest can be tested.
func seal(body []byte) []byte {
	b := append([]byte(snapshotMagic), 0, snapshotFormat, 0, 0, 0, 1)
	b = binary.BigEndian.AppendUint64(b, uint64(len(body)))
	b = append(b, body...)
	sum := sha256.Sum256(b)
	return append(b, sum[:digestBytes]...)
}

func full(t testing.TB) *rig {
	r := formed(t, 3)
	r.must(&SetFeature{Name: "transaction.version", Level: 2})
	r.must(&SetFeature{Name: "group.version", Level: 1})
	c := topic("orders.eu", 1, 3, 4, 3)
	c.Overrides = []Override{{"retention.ms", "1"}}
	r.must(c)
	r.must(topic("gone", 2, 3, 4))
	r.must(&DeleteTopic{Name: "gone"})
	internal := topic("__consumer_offsets", 3, 2, 2)
	internal.Internal = true
	r.must(internal)
	r.must(&AddReplica{Shard: 1, Node: 3})
	r.must(&BeginMove{Partition: 1, To: 4, EpochBase: 3})
	r.must(&AdvanceMove{Partition: 1, NewID: r.m.Image().Move(1).NewID})
	r.must(&AllocateProducerIDs{Broker: 1, BootEpoch: 1, Count: 7})
	return r
}

// Goal: a restored machine is the same machine: same bytes, same lookups, same
// future.
func TestSnapshotRestores(t *testing.T) {
	r := full(t)
	snap := r.m.Image().AppendSnapshot([]byte("prefix"))[len("prefix"):]
	back := New()
	require.NoError(t, back.Restore(snap))
	require.Equal(t, snap, back.Image().AppendSnapshot(nil))
	require.Equal(t, r.m.Image().Digest(), back.Image().Digest())
	require.Equal(t, r.m.Image().SortedTopics(), back.Image().SortedTopics())
	require.Equal(t, r.m.Image().Brokers(), back.Image().Brokers())
	require.Equal(t, r.m.Image().Moves(), back.Image().Moves())
	require.Equal(t, "orders.eu", func() string { n, _ := back.Image().topics.collidesWith("orders_eu"); return n }())
	for _, c := range []Command{&AdvanceMove{Partition: 1, NewID: r.m.Image().Move(1).NewID, Done: true}, topic("next", 9, 3), &ConfirmClosed{Shard: 3, Partitions: []uint64{4}}} {
		want := r.must(c)
		b, err := Encode(c)
		require.NoError(t, err)
		require.Equal(t, want, back.Apply(back.Image().Version()+1, b))
	}
	require.Equal(t, r.m.Image().Digest(), back.Image().Digest())
}

func TestEmptySnapshotRestores(t *testing.T) {
	m := New()
	require.NoError(t, m.Restore(New().Image().AppendSnapshot(nil)))
	require.Equal(t, New().Image().Digest(), m.Image().Digest())
}

// Goal: no damaged snapshot is taken, and a refused one changes nothing.
// Method: cut at every length, flip every byte.
func TestDamagedSnapshotsAreRefused(t *testing.T) {
	snap := full(t).m.Image().AppendSnapshot(nil)
	m := New()
	before := m.Image()
	var se *SnapshotError
	for at := range snap {
		require.ErrorAs(t, m.Restore(snap[:at]), &se)
		bad := append([]byte(nil), snap...)
		bad[at] ^= 0x10
		require.ErrorAs(t, m.Restore(bad), &se)
	}
	require.Same(t, before, m.Image())
	require.Contains(t, se.Error(), "snapshot")
	require.Error(t, se.Unwrap())
}

// Goal: states that commands could not have made are refused although their
// digest is right. Method: break a good state in one place and seal it again.
func TestImpossibleStatesAreRefused(t *testing.T) {
	for name, breakIt := range map[string]func(s *state){
		"broker beyond counter":  func(s *state) { s.image.next.broker = 2 },
		"broker twice":           func(s *state) { s.image.brokers[1].Name = "n1" },
		"broker order":           func(s *state) { s.image.brokers[0].ID = 3 },
		"counter zero":           func(s *state) { s.image.next.partition = 0 },
		"counter overflow":       func(s *state) { s.image.next.shard = 1 << 63 },
		"negative producer":      func(s *state) { s.image.next.producer = -1 },
		"shard beyond counter":   func(s *state) { s.image.next.shard = 4 },
		"shard kind":             func(s *state) { s.image.shards[0].Kind = 9 },
		"replica of nobody":      func(s *state) { s.image.shards[1].Replicas[0].NodeID = 77 },
		"replica twice":          func(s *state) { s.image.shards[1].Replicas[0].ReplicaID = 2 },
		"replica beyond counter": func(s *state) { s.image.shards[1].nextReplica = 2 },
		"closing live partition": func(s *state) { s.image.shards[2].closing = s.image.shards[2].closing.put(1, 1, struct{}{}) },
		"closing beyond counter": func(s *state) { s.image.shards[2].closing = s.image.shards[2].closing.put(1e6, 1e6, struct{}{}) },
		"topic name":             func(s *state) { s.topics[0].Name = "/" },
		"topic twice":            func(s *state) { s.topics[0].ID = s.topics[1].ID },
		"topic collides":         func(s *state) { s.topics[0].Name = "orders_eu" },
		"no partitions":          func(s *state) { s.topics[0].Partitions = nil },
		"partition twice":        func(s *state) { s.topics[0].Partitions[0].ID = s.topics[1].Partitions[0].ID },
		"partition homeless":     func(s *state) { s.topics[0].Partitions[0].Shard = 99 },
		"move of nothing":        func(s *state) { s.image.moves[0].Partition = 999 },
		"move from elsewhere":    func(s *state) { s.image.moves[0].From = 2 },
		"move to nowhere":        func(s *state) { s.image.moves[0].To = 99 },
		"move phase":             func(s *state) { s.image.moves[0].Phase = 3 },
		"feature order":          func(s *state) { s.image.features[0].Name = "z" },
		"level":                  func(s *state) { s.image.level = 0 },
	} {
		i := full(t).m.Image()
		s := &state{image: i, topics: i.SortedTopics()}
		breakIt(s)
		x := newWriter()
		x.top(s)
		require.NoError(t, x.err)
		var se *SnapshotError
		require.ErrorAs(t, New().Restore(seal(x.buf.Bytes())), &se, name)
	}
	bad := seal(nil)
	require.Error(t, New().Restore(bad))
}

func TestNewerSnapshotFormatIsRefusedByName(t *testing.T) {
	snap := New().Image().AppendSnapshot(nil)
	snap[len(snapshotMagic)+1] = snapshotFormat + 1
	sum := sha256.Sum256(snap[:len(snap)-digestBytes])
	copy(snap[len(snap)-digestBytes:], sum[:])
	var le *LevelError
	require.ErrorAs(t, New().Restore(snap), &le)
}

// The fuzzed bytes are sealed, so that the fuzzer works on the body and not on
// the digest.
func FuzzRestoreSnapshot(f *testing.F) {
	r := configured(f)
	r.must(setDefault("log.retention.hours", "2"))
	r.must(setGroup("g", "9000"))
	for _, m := range []*Machine{New(), formed(f, 1).m, full(f).m, r.m} {
		b := m.Image().AppendSnapshot(nil)
		f.Add(b[headerBytes : len(b)-digestBytes])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		m := New()
		if m.Restore(seal(body)) != nil {
			require.Zero(t, m.Image().Version())
			return
		}
		snap := m.Image().AppendSnapshot(nil)
		again := New()
		require.NoError(t, again.Restore(snap))
		require.Equal(t, snap, again.Image().AppendSnapshot(nil))
	})
}
