package wal

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// The same random history runs on our store and on Dragonboat's tan; after
// every call all answers must be equal. Reads with random ranges and limits
// are part of it. Left out is where tan differs by design of ours: a snapshot
// installed over entries, and removed replicas (see the conformance suite).
func TestDifferentialAgainstTan(t *testing.T) {
	for seed := range tier.Pick[uint64](t, 1, 4) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 3))
			opts := crashOptions(newMem(t))
			openOurs := opener(t, func() (raftio.ILogDB, error) { return Open(opts) })
			openTan := tanOpener(t)
			ours, theirs := openOurs(), openTan()
			m := newModel()
			for i := range 250 {
				what := fmt.Sprintf("seed %d call %d", seed, i)
				if rng.IntN(60) == 0 {
					ours, theirs = openOurs(), openTan()
				}
				mutateBoth(t, rng, m, ours, theirs, what)
				compareReads(t, rng, m, ours, theirs, what)
			}
		})
	}
}

func mutateBoth(t *testing.T, rng *rand.Rand, m *model, ours, theirs raftio.ILogDB, what string) {
	t.Helper()
	shard := 1 + rng.Uint64N(3)
	r := m.get(shard, 1)
	both := func(fn func(raftio.ILogDB) error) {
		t.Helper()
		require.NoError(t, fn(ours), what)
		require.NoError(t, fn(theirs), what)
	}
	switch k := rng.IntN(20); {
	case k < 14:
		us := []pb.Update{randomUpdate(rng, m, shard, 1, 1500)}
		if !pb.IsEmptySnapshot(us[0].Snapshot) && r.last > 0 {
			return
		}
		if len(us[0].EntriesToSave) > 0 && us[0].EntriesToSave[0].Index <= r.removed {
			return
		}
		if other := 1 + rng.Uint64N(3); other != shard {
			if u := randomUpdate(rng, m, other, 1, 1500); pb.IsEmptySnapshot(u.Snapshot) {
				us = append(us, u)
			}
		}
		both(func(db raftio.ILogDB) error { return db.SaveRaftState(us, 1) })
		for _, u := range us {
			m.save(u)
		}
	case k < 16:
		if r.state.Commit == 0 {
			return
		}
		u := pb.Update{ShardID: shard, ReplicaID: 1, Snapshot: pb.Snapshot{Index: 1 + rng.Uint64N(r.state.Commit), Term: 1}}
		both(func(db raftio.ILogDB) error { return db.SaveSnapshots([]pb.Update{u}) })
		m.saveSnapshot(u)
	case k < 18:
		if r.snapshot.Index == 0 || r.snapshot.Index >= r.last {
			return
		}
		both(func(db raftio.ILogDB) error { return db.RemoveEntriesTo(shard, 1, r.snapshot.Index) })
		r.removed = max(r.removed, r.snapshot.Index)
		if s, ok := ours.(*LogStore); ok {
			s.SetCheckpoint(shard, 1, math.MaxUint64)
		}
		both(func(db raftio.ILogDB) error {
			done, err := db.CompactEntriesTo(shard, 1, r.snapshot.Index)
			if err == nil {
				<-done
			}
			return err
		})
	default:
		b := pb.Bootstrap{Join: rng.IntN(2) == 0, Addresses: map[uint64]string{1: fmt.Sprint(rng.IntN(9))}}
		both(func(db raftio.ILogDB) error { return db.SaveBootstrapInfo(shard, 1, b) })
	}
}

func compareReads(t *testing.T, rng *rand.Rand, m *model, ours, theirs raftio.ILogDB, what string) {
	t.Helper()
	for shard := uint64(1); shard <= 3; shard++ {
		r := m.get(shard, 1)
		what := fmt.Sprintf("%s shard %d", what, shard)
		// tan answers with zero for an index it does not have, and does not
		// know where its entries end when they are gone.
		lastIndex := max(r.snapshot.Index, r.removed)
		a, errA := ours.ReadRaftState(shard, 1, lastIndex)
		b, errB := theirs.ReadRaftState(shard, 1, lastIndex)
		require.Equal(t, errors.Is(errB, raftio.ErrNoSavedLog), errors.Is(errA, raftio.ErrNoSavedLog), what)
		require.Equal(t, b.State, a.State, what)
		require.Equal(t, b.EntryCount, a.EntryCount, what)
		ssA, errA := ours.GetSnapshot(shard, 1)
		ssB, errB := theirs.GetSnapshot(shard, 1)
		require.NoError(t, errors.Join(errA, errB), what)
		require.Equal(t, ssB, ssA, what)
		bsA, errA := ours.GetBootstrapInfo(shard, 1)
		bsB, errB := theirs.GetBootstrapInfo(shard, 1)
		require.Equal(t, errors.Is(errB, raftio.ErrNoBootstrapInfo), errors.Is(errA, raftio.ErrNoBootstrapInfo), what)
		require.Equal(t, bsB, bsA, what)
		if lastIndex >= r.last {
			continue
		}
		low := lastIndex + 1 + rng.Uint64N(r.last-lastIndex)
		high := low + 1 + rng.Uint64N(r.last-low+1)
		maxSize := 1 + rng.Uint64N(6000)
		entsA, sizeA, errA := ours.IterateEntries(nil, 11, shard, 1, low, high, maxSize)
		entsB, sizeB, errB := theirs.IterateEntries(nil, 11, shard, 1, low, high, maxSize)
		require.NoError(t, errors.Join(errA, errB), what)
		require.Equal(t, entsB, entsA, what)
		require.Equal(t, sizeB, sizeA, what)
		entsA, _, errA = ours.IterateEntries(nil, 0, shard, 1, low, low+1, 0)
		entsB, _, errB = theirs.IterateEntries(nil, 0, shard, 1, low, low+1, 0)
		require.NoError(t, errors.Join(errA, errB), what)
		require.Len(t, entsA, len(entsB), what)
		require.Equal(t, entsB[0].Index, entsA[0].Index, what)
		require.Equal(t, entsB[0].Term, entsA[0].Term, what)
	}
	infosA, errA := ours.ListNodeInfo()
	infosB, errB := theirs.ListNodeInfo()
	require.NoError(t, errors.Join(errA, errB), what)
	require.ElementsMatch(t, infosB, infosA, what)
}
