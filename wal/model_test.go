package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// The model is what the store must remember, kept naively. Random histories
// run against both; after a crash the store must equal the model after the
// last acknowledged call, or after some of the updates of the call under way.

type modelReplica struct {
	state    pb.State
	durable  pb.State // state with the oldest commit index a crash may bring back
	snapshot pb.Snapshot
	boot     *pb.Bootstrap
	entries  map[uint64]pb.Entry
	last     uint64
	removed  uint64
	cp       uint64
}

func (r *modelReplica) clone() *modelReplica {
	c := *r
	c.entries = maps.Clone(r.entries)
	return &c
}

type model struct {
	replicas map[raftio.NodeInfo]*modelReplica
}

func newModel() *model { return &model{replicas: make(map[raftio.NodeInfo]*modelReplica)} }

func (m *model) clone() *model {
	c := newModel()
	for id, r := range m.replicas {
		c.replicas[id] = r.clone()
	}
	return c
}

func (m *model) get(shard, replica uint64) *modelReplica {
	id := raftio.GetNodeInfo(shard, replica)
	if m.replicas[id] == nil {
		m.replicas[id] = &modelReplica{entries: make(map[uint64]pb.Entry)}
	}
	return m.replicas[id]
}

func (r *modelReplica) reset(last uint64) {
	clear(r.entries)
	r.last = last
}

func (m *model) save(u pb.Update) {
	r := m.get(u.ShardID, u.ReplicaID)
	if !pb.IsEmptySnapshot(u.Snapshot) && u.Snapshot.Index >= r.snapshot.Index {
		r.snapshot = u.Snapshot
		r.reset(u.Snapshot.Index)
	}
	record := len(u.EntriesToSave) > 0 || !pb.IsEmptySnapshot(u.Snapshot)
	if !pb.IsEmptyState(u.State) {
		record = record || u.Term != r.state.Term || u.Vote != r.state.Vote
		r.state = u.State
	}
	if record {
		r.durable = r.state
	}
	for _, e := range u.EntriesToSave {
		for i := e.Index; i <= r.last; i++ {
			delete(r.entries, i)
		}
		r.entries[e.Index] = e
		r.last = e.Index
	}
}

func (m *model) saveSnapshot(u pb.Update) {
	r := m.get(u.ShardID, u.ReplicaID)
	if u.Snapshot.Index > r.snapshot.Index {
		r.snapshot = u.Snapshot
	}
}

// call is one call of the store with its effect, update by update.
type call struct {
	name  string
	run   func(s *LogStore) error
	steps []func(m *model)
}

func saveCall(us ...pb.Update) call {
	c := call{name: fmt.Sprintf("SaveRaftState(%d updates)", len(us))}
	c.run = func(s *LogStore) error { return s.SaveRaftState(us, 1) }
	for _, u := range us {
		c.steps = append(c.steps, func(m *model) { m.save(u) })
	}
	return c
}

// randomUpdate draws an update that Raft could ask for.
func randomUpdate(rng *rand.Rand, m *model, shard, replica uint64, maxCmd int) pb.Update {
	r := m.get(shard, replica)
	u := pb.Update{ShardID: shard, ReplicaID: replica}
	st := r.state
	if st.Term == 0 || rng.IntN(8) == 0 {
		st.Term++
		st.Vote = rng.Uint64N(3)
	}
	first := r.last + 1
	if rng.IntN(12) == 0 { // a snapshot from the leader
		index := max(r.last, r.snapshot.Index) + rng.Uint64N(5)
		if index > r.snapshot.Index {
			u.Snapshot = pb.Snapshot{Index: index, Term: st.Term, ShardID: shard, Filepath: fmt.Sprintf("snap-%d", index)}
			st.Commit = index
			first = index + 1
		}
	}
	last := first - 1
	if rng.IntN(4) > 0 {
		if first > st.Commit+1 && rng.IntN(5) == 0 { // a conflict truncates
			first = st.Commit + 1 + rng.Uint64N(first-st.Commit-1)
			st.Term++
		}
		last = first + rng.Uint64N(4)
		for i := first; i <= last; i++ {
			e := pb.Entry{Index: i, Term: st.Term, Type: pb.EntryType(rng.IntN(4)), ClientID: rng.Uint64(), SeriesID: i}
			if n := rng.IntN(maxCmd); rng.IntN(5) > 0 && n > 0 {
				e.Cmd = command(i, rng.Uint64(), n)
			}
			u.EntriesToSave = append(u.EntriesToSave, e)
		}
	}
	if last > st.Commit && rng.IntN(2) == 0 {
		st.Commit += rng.Uint64N(last - st.Commit + 1)
	}
	if st != r.state || rng.IntN(3) > 0 {
		u.State = st
	}
	return u
}

// randomCall draws a call for one of three replicas; m is the model so far.
func randomCall(rng *rand.Rand, m *model, maxCmd int) call {
	shard, replica := 1+rng.Uint64N(3), uint64(1)
	r := m.get(shard, replica)
	switch k := rng.IntN(43); {
	case k < 22:
		us := []pb.Update{randomUpdate(rng, m, shard, replica, maxCmd)}
		for other := uint64(1); other <= 3; other++ {
			if other != shard && rng.IntN(3) == 0 {
				us = append(us, randomUpdate(rng, m, other, replica, maxCmd))
			}
		}
		return saveCall(us...)
	case k < 25: // only the commit index
		st := r.state
		if st.Term == 0 || st.Commit >= r.last {
			return saveCall()
		}
		st.Commit += 1 + rng.Uint64N(r.last-st.Commit)
		return saveCall(pb.Update{ShardID: shard, ReplicaID: replica, State: st})
	case k < 28:
		index := r.state.Commit
		if index == 0 {
			return saveCall()
		}
		index -= rng.Uint64N(min(index, 3))
		u := pb.Update{ShardID: shard, ReplicaID: replica, Snapshot: pb.Snapshot{Index: index, Term: 1, ShardID: shard}}
		return call{
			name:  "SaveSnapshots",
			run:   func(s *LogStore) error { return s.SaveSnapshots([]pb.Update{u}) },
			steps: []func(*model){func(m *model) { m.saveSnapshot(u) }},
		}
	case k < 32:
		index := r.snapshot.Index
		return call{
			name: fmt.Sprintf("RemoveEntriesTo(%d, %d)", shard, index),
			run: func(s *LogStore) error {
				if err := s.RemoveEntriesTo(shard, replica, index); err != nil {
					return err
				}
				done, err := s.CompactEntriesTo(shard, replica, index)
				if err == nil {
					select {
					case <-done:
					case <-s.fail.reported:
						return s.fail.get()
					}
				}
				return err
			},
			steps: []func(*model){func(m *model) { r := m.get(shard, replica); r.removed = max(r.removed, min(index, r.last)) }},
		}
	case k < 36:
		index := r.state.Commit
		if rng.IntN(4) == 0 {
			index = math.MaxUint64
		}
		return call{
			name:  fmt.Sprintf("SetCheckpoint(%d, %d)", shard, index),
			run:   func(s *LogStore) error { s.SetCheckpoint(shard, replica, index); return nil },
			steps: []func(*model){func(m *model) { r := m.get(shard, replica); r.cp = max(r.cp, index) }},
		}
	case k < 38:
		b := pb.Bootstrap{Join: rng.IntN(2) == 0, Type: pb.OnDiskStateMachine, Addresses: map[uint64]string{1: "n1", 2: fmt.Sprint(rng.IntN(9))}}
		return call{
			name:  "SaveBootstrapInfo",
			run:   func(s *LogStore) error { return s.SaveBootstrapInfo(shard, replica, b) },
			steps: []func(*model){func(m *model) { m.get(shard, replica).boot = &b }},
		}
	case k >= 41:
		return call{name: "Complete", run: func(s *LogStore) error { return s.EntryFiles(shard, replica).Complete() }}
	case k == 40:
		return call{name: "keep or give back", run: func(s *LogStore) error { return keepOrGiveBack(s, shard, replica, r.state.Commit) }}
	case k < 39:
		return call{
			name:  fmt.Sprintf("RemoveNodeData(%d)", shard),
			run:   func(s *LogStore) error { return s.RemoveNodeData(shard, replica) },
			steps: []func(*model){func(m *model) { delete(m.replicas, raftio.GetNodeInfo(shard, replica)) }},
		}
	}
	ss := pb.Snapshot{Index: 1 + rng.Uint64N(50), Term: 1 + rng.Uint64N(9), ShardID: shard, Type: pb.OnDiskStateMachine, Imported: true}
	return call{
		name: fmt.Sprintf("ImportSnapshot(%d, %d)", shard, ss.Index),
		run:  func(s *LogStore) error { return s.ImportSnapshot(ss, replica) },
		steps: []func(*model){func(m *model) {
			delete(m.replicas, raftio.GetNodeInfo(shard, replica))
			r := m.get(shard, replica)
			r.state = pb.State{Term: ss.Term, Commit: ss.Index}
			r.durable, r.snapshot, r.last = r.state, ss, ss.Index
			r.boot = &pb.Bootstrap{Join: true, Type: ss.Type}
		}},
	}
}

// difference says how the store differs from the model, "" if it does not.
// After a crash, commit indexes and Raft's marks may be older.
func (m *model) difference(s *LogStore, crashed bool) string {
	boots := 0
	for shard := uint64(1); shard <= 3; shard++ {
		r := m.get(shard, 1)
		if d := r.difference(s, shard, crashed); d != "" {
			return fmt.Sprintf("shard %d: %s", shard, d)
		}
		if r.boot != nil {
			boots++
		}
	}
	if infos, err := s.ListNodeInfo(); err != nil || len(infos) != boots {
		return fmt.Sprintf("ListNodeInfo: %v %v, want %d", infos, err, boots)
	}
	return ""
}

func (r *modelReplica) difference(s *LogStore, shard uint64, crashed bool) string {
	rs, err := s.ReadRaftState(shard, 1, r.snapshot.Index)
	switch {
	case pb.IsEmptyState(r.state) != errors.Is(err, raftio.ErrNoSavedLog):
		return fmt.Sprintf("state %+v, got error %v", r.state, err)
	case rs.State.Term != r.state.Term || rs.State.Vote != r.state.Vote:
		return fmt.Sprintf("state %+v, got %+v", r.state, rs.State)
	case rs.State.Commit > r.state.Commit || rs.State.Commit < r.durable.Commit || (!crashed && rs.State.Commit != r.state.Commit):
		return fmt.Sprintf("commit %d (durable %d), got %d", r.state.Commit, r.durable.Commit, rs.State.Commit)
	}
	ss, err := s.GetSnapshot(shard, 1)
	if err != nil || ss.Index != r.snapshot.Index || ss.Filepath != r.snapshot.Filepath || ss.Type != r.snapshot.Type {
		return fmt.Sprintf("snapshot %+v, got %+v %v", r.snapshot, ss, err)
	}
	b, err := s.GetBootstrapInfo(shard, 1)
	if (r.boot == nil) != errors.Is(err, raftio.ErrNoBootstrapInfo) ||
		(r.boot != nil && (b.Join != r.boot.Join || b.Type != r.boot.Type || !maps.Equal(b.Addresses, r.boot.Addresses))) {
		return fmt.Sprintf("bootstrap %+v, got %+v %v", r.boot, b, err)
	}
	if last := s.LastIndex(shard, 1); last != r.last {
		return fmt.Sprintf("last index %d, got %d", r.last, last)
	}
	return r.entryDifference(s, shard, crashed)
}

func (r *modelReplica) entryDifference(s *LogStore, shard uint64, crashed bool) string {
	low := min(r.removed, r.cp) + 1
	for low <= r.last {
		if _, ok := r.entries[low]; ok {
			break
		}
		low++
	}
	next := low
	err := s.ReadEntries(shard, 1, low, r.last+1, func(e pb.Entry) error {
		if want := r.entries[next]; !reflect.DeepEqual(e, want) {
			return fmt.Errorf("entry %d: %+v, want %+v", next, e, want)
		}
		next++
		return nil
	})
	if err != nil {
		return fmt.Sprintf("ReadEntries(%d, %d): %v", low, r.last+1, err)
	}
	from := max(low, r.removed+1)
	if from <= r.last {
		ents, _, err := s.IterateEntries(nil, 0, shard, 1, from, r.last+1, math.MaxUint64)
		if err != nil || uint64(len(ents)) != r.last+1-from {
			return fmt.Sprintf("IterateEntries(%d, %d): %d entries, %v", from, r.last+1, len(ents), err)
		}
	}
	if r.removed > 0 && !crashed {
		if ents, _, err := s.IterateEntries(nil, 0, shard, 1, r.removed, r.last+1, math.MaxUint64); err != nil || len(ents) > 0 {
			return fmt.Sprintf("IterateEntries of removed %d: %d entries, %v", r.removed, len(ents), err)
		}
	}
	return ""
}

// keepOrGiveBack gives the file with an entry a second name, or what has that name back to
// the log.
func keepOrGiveBack(s *LogStore, shard, replica, index uint64) error {
	const kept = "/data/kept"
	files := s.EntryFiles(shard, replica)
	if _, err := s.opts.FS.Stat(kept); err == nil {
		if files.Recycle(kept) {
			return nil
		}
		return s.opts.FS.Remove(kept)
	}
	path, _, _, ok := files.Locate(index)
	if !ok {
		return nil
	}
	if err := s.opts.FS.Link(path, kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.opts.FS.SyncDir("/data")
}
