package replica

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/entry"
	"chronik/cluster/raft/rafttest"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// What a replica says to hold of a partition counts only for the same assignment
// of it, and where it is a prefix of what is sent.
func TestOnlyPrefixesAreLeftOut(t *testing.T) {
	rng := rand.New(rand.NewPCG(12, 3))
	leader, _ := openHost(t, rng, newMem(t, 12))
	leader.data.Apply(story(rng, 60))
	leader.mustCheckpoint(t)
	all := parseHeld(leader.data.Held())
	require.Greater(t, len(all), 2)
	const id = 1
	good := all[id]
	for name, spoil := range map[string]func(*held){
		"":                   func(*held) {},
		"another assignment": func(h *held) { h.epochBase++ },
		"begins too late":    func(h *held) { h.logStart = leader.data.Log(id).View().LogStart() + 1 },
		"beyond the end":     func(h *held) { h.end++ },
		"nothing":            func(h *held) { h.end = h.logStart },
	} {
		h := good
		spoil(&h)
		s, ok := leader.data.PrepareSnapshot().(*dataSnapshot)
		require.True(t, ok)
		before := s.Size()
		s.LeaveOut(encodeHeld(map[uint64]held{id: h}))
		require.Equal(t, name == "", s.logs[id].from == good.end, name)
		require.Equal(t, name == "", s.Size() < before, name)
		s.unpin()
	}
	leader.crash(false)
}

// A replica that was away until tombstones were compacted away gets the whole partition:
// with the rest alone, the keys that were deleted meanwhile would be there again.
func TestCompactedPartitionIsSentWhole(t *testing.T) {
	rng := rand.New(rand.NewPCG(14, 3))
	leader, _ := openHost(t, rng, newMem(t, 14))
	leader.data.Apply(story(rng, 60))
	leader.mustCheckpoint(t)
	const id = 1
	good := parseHeld(leader.data.Held())[id]
	done, err := leader.data.Log(id).Clean(t.Context(), partlog.Cleaning{NowMs: 1 << 40})
	require.NoError(t, err)
	require.Positive(t, done.Segments)
	clean := leader.data.Log(id).View().CleanEnd()
	for end, from := range map[int64]int64{clean - 1: good.logStart, clean: clean, good.end: good.end} {
		s, ok := leader.data.PrepareSnapshot().(*dataSnapshot)
		require.True(t, ok)
		h := good
		h.end = end
		s.LeaveOut(encodeHeld(map[uint64]held{id: h}))
		require.Equal(t, from, s.logs[id].from, "%d of %d", end, clean)
		s.unpin()
	}
	leader.crash(false)
}

// A replica that gets the whole of a compacted partition keeps nothing of what it held:
// the tombstones of its keys may be gone.
func TestDeletedKeysStayDeletedOnAFilledReplica(t *testing.T) {
	rng := rand.New(rand.NewPCG(18, 3))
	leader, late := &script1{}, &script1{}
	leader.host, _ = openHost(t, rng, newMem(t, 18))
	late.host, _ = openHost(t, rng, newMem(t, 19))
	put := func(key string, value []byte, to ...*script1) {
		for _, s := range to {
			b := batch.NewBuilder(batch.Options{})
			require.NoError(t, b.Append(1, []byte(key), value))
			built, err := b.Build()
			require.NoError(t, err)
			s.apply(func() { s.b.AddAppend(1, built) })
		}
	}
	for _, s := range []*script1{leader, late} {
		s.fence(1)
		s.item(entry.Open{Partition: 1})
	}
	put("deleted", []byte("value"), leader, late)
	late.mustCheckpoint(t)
	put("deleted", nil, leader)
	for i := range 60 {
		put(fmt.Sprint(i), make([]byte, 300), leader)
	}
	for now := range int64(2) { // the first cleaning marks the tombstone, the second removes it
		leader.mustCheckpoint(t)
		_, err := leader.data.Log(1).Clean(t.Context(), partlog.Cleaning{NowMs: 10 + now})
		require.NoError(t, err)
		for i := range 60 {
			put(fmt.Sprint(i), make([]byte, 300), leader)
		}
	}
	require.NotContains(t, leader.values(1), int64(0))
	require.NotContains(t, leader.values(1), int64(1), "the tombstone is gone")

	s := leader.data.PrepareSnapshot()
	s.LeaveOut(late.data.Held())
	var snapshot bytes.Buffer
	require.NoError(t, s.Save(&snapshot, nil))
	require.NoError(t, rafttest.Install(late.log, 3, 1, leader.index, leader.index))
	require.NoError(t, late.data.RecoverFromSnapshot(&snapshot, nil))
	require.Equal(t, leader.values(1), late.values(1))
	late.crash(false)
	leader.crash(false)
}

// Damage that is found after the replica has said what it holds does not keep it
// from being filled: the partition is then a damaged one, which its peers mend.
func TestDamageBehindWhatIsHeld(t *testing.T) {
	rng := rand.New(rand.NewPCG(13, 3))
	entries := story(rng, 60)
	leader, _ := openHost(t, rng, newMem(t, 13))
	leader.data.Apply(entries)
	last := entries[len(entries)-1].Index
	mem := filled(t, rng, 13, entries[:40], last+1, last)
	rest := restOf(t, leader.data, mem)
	dir := "/data/shards/s3/r1/p1"
	names, err := mem.List(dir)
	require.NoError(t, err)
	first := slices.IndexFunc(names, func(name string) bool { return path.Ext(name) == ".log" })
	require.NoError(t, mem.Remove(path.Join(dir, names[first])))
	f, _ := openFollower(t, mem)
	held := parseHeld(f.data.Held())
	require.NotContains(t, held, uint64(1))
	require.Contains(t, held, uint64(2))
	require.NoError(t, f.recover(bytes.NewReader(rest)))
	require.Equal(t, last+1, f.data.Applied())
	require.Equal(t, []uint64{1}, f.data.store.Damaged())
	require.Equal(t, leader.data.Log(1).View().HighWatermark(), f.data.Log(1).View().HighWatermark())
	f.crash(false)
	leader.crash(false)
}

func TestHeldRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.MapOf(rapid.Uint64(), rapid.Custom(func(t *rapid.T) held {
			return held{rapid.Int32().Draw(t, "base"), rapid.Int64().Draw(t, "start"), rapid.Int64().Draw(t, "end")}
		})).Draw(t, "held")
		b := encodeHeld(all)
		require.Equal(t, all, parseHeld(b))
		b[rapid.IntRange(0, len(b)-1).Draw(t, "at")] ^= byte(rapid.IntRange(1, 255).Draw(t, "by"))
		require.Nil(t, parseHeld(b))
	})
}

func FuzzHeld(f *testing.F) {
	f.Add(encodeHeld(map[uint64]held{7: {1, 2, 3}}))
	f.Add([]byte{heldVersion})
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, raw := range [][]byte{b, sealHeld(append([]byte{heldVersion}, b...))} {
			if all := parseHeld(raw); all != nil {
				require.Equal(t, all, parseHeld(encodeHeld(all)))
			}
		}
	})
}
