package metafsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// model is the naive state machine that the real one is compared with: plain
// maps, no sharing.
type model struct {
	topics    map[string]*modelTopic
	closing   map[[2]uint64]bool // shard, partition
	moves     map[uint64]*Move
	partition uint64 // next id
	producer  int64
}

type modelTopic struct {
	id         TopicID
	partitions []Partition
	overrides  map[string]string
}

func newModel() *model {
	return &model{topics: map[string]*modelTopic{}, closing: map[[2]uint64]bool{}, moves: map[uint64]*Move{}, partition: 1}
}

func (m *model) find(id uint64) (*modelTopic, int) {
	for _, t := range m.topics {
		for at, p := range t.partitions {
			if p.ID == id {
				return t, at
			}
		}
	}
	return nil, 0
}

func (m *model) add(t *modelTopic, shards []uint64) {
	for _, s := range shards {
		t.partitions = append(t.partitions, Partition{ID: m.partition, Shard: s, Index: int32(len(t.partitions))})
		m.partition++
	}
}

// apply does what an accepted command does. It is not asked about refused ones.
func (m *model) apply(c Command) {
	switch c := c.(type) {
	case *CreateTopic:
		if m.topics[c.Name] == nil {
			t := &modelTopic{id: c.ID, overrides: map[string]string{}}
			for _, o := range c.Overrides {
				t.overrides[o.Key] = o.Value
			}
			m.add(t, c.Shards)
			m.topics[c.Name] = t
		}
	case *DeleteTopic:
		for _, p := range m.topics[c.Name].partitions {
			m.closing[[2]uint64{p.Shard, p.ID}] = true
			m.endMove(p.ID)
		}
		delete(m.topics, c.Name)
	case *CreatePartitions:
		m.add(m.topics[c.Topic], c.Shards)
	case *SetTopicConfig:
		for _, o := range c.Set {
			m.topics[c.Topic].overrides[o.Key] = o.Value
		}
		for _, k := range c.Unset {
			delete(m.topics[c.Topic].overrides, k)
		}
	case *ConfirmClosed:
		for _, id := range c.Partitions {
			delete(m.closing, [2]uint64{c.Shard, id})
		}
	case *BeginMove:
		if m.moves[c.Partition] == nil {
			t, at := m.find(c.Partition)
			m.moves[c.Partition] = &Move{
				Partition: c.Partition, NewID: m.partition, Topic: t.id, Index: int32(at),
				From: t.partitions[at].Shard, To: c.To, EpochBase: c.EpochBase, Phase: MovePulling,
			}
			m.partition++
		}
	case *AdvanceMove:
		mv := m.moves[c.Partition]
		mv.Phase = MoveSealed
		if c.Done {
			t, at := m.find(c.Partition)
			t.partitions[at] = Partition{ID: mv.NewID, Shard: mv.To, Index: mv.Index, EpochBase: mv.EpochBase}
			m.closing[[2]uint64{mv.From, c.Partition}] = true
			delete(m.moves, c.Partition)
		}
	case *CancelMove:
		m.endMove(c.Partition)
	case *AllocateProducerIDs:
		m.producer += int64(c.Count)
	}
}

func (m *model) endMove(id uint64) {
	if mv := m.moves[id]; mv != nil {
		m.closing[[2]uint64{mv.To, mv.NewID}] = true
		delete(m.moves, id)
	}
}

// check compares an image with the model in every way the image can be read.
func (m *model) check(t *rapid.T, i *Image) {
	live := map[uint64][]uint64{}
	total := 0
	for name, want := range m.topics {
		got := i.Topic(name)
		require.NotNil(t, got, name)
		require.Same(t, got, i.TopicByID(want.id))
		require.Same(t, got, i.TopicBytes([]byte(name)))
		require.Equal(t, want.partitions, got.Partitions)
		require.Equal(t, want.overrides, got.OverrideMap())
		for _, p := range want.partitions {
			owner, gp, ok := i.Partition(p.ID)
			require.True(t, ok)
			require.Same(t, got, owner)
			require.Equal(t, p, gp)
			live[p.Shard] = append(live[p.Shard], p.ID)
		}
		total += len(want.partitions)
	}
	require.Equal(t, len(m.topics), i.NumTopics())
	require.Equal(t, total, i.NumPartitions())
	require.Equal(t, m.partition, i.next.partition)
	require.Equal(t, m.producer, i.NextProducerID())
	require.Len(t, i.Moves(), len(m.moves))
	for id, want := range m.moves {
		require.Equal(t, want, i.Move(id))
	}
	closing := 0
	for _, s := range i.Shards() {
		slices.Sort(live[s.ID])
		require.Equal(t, live[s.ID], slices.Sorted(s.Partitions()))
		for id := range s.Closing() {
			require.True(t, m.closing[[2]uint64{s.ID, id}], "shard %d closes %d", s.ID, id)
		}
		closing += s.NumClosing()
	}
	require.Len(t, m.closing, closing)
}

// draw makes a command that has a fair chance of being accepted.
func draw(t *rapid.T, m *model, n uint64) Command {
	name := rapid.SampledFrom([]string{"a", "b", "c.d", "c_d", "e"}).Draw(t, "name")
	shard := rapid.SampledFrom([]uint64{2, 3, 4, 5, 6, 99})
	var ids []uint64
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		for _, p := range m.topics[name].partitions {
			ids = append(ids, p.ID)
		}
	}
	partition := func() uint64 {
		return rapid.SampledFrom(append(ids, m.partition)).Draw(t, "partition")
	}
	key := rapid.SampledFrom([]string{"cleanup.policy", "retention.ms", "segment.ms"})
	switch rapid.IntRange(0, 9).Draw(t, "command") {
	case 0, 1:
		return topic(name, rapid.Uint64Range(n, n+1).Draw(t, "id"), rapid.SliceOfN(shard, 0, 4).Draw(t, "shards")...)
	case 2:
		return &DeleteTopic{Name: name}
	case 3:
		grow := rapid.SliceOfN(shard, 0, 3).Draw(t, "shards")
		has := 0
		if mt := m.topics[name]; mt != nil {
			has = len(mt.partitions)
		}
		return &CreatePartitions{Topic: name, Count: int32(has + len(grow)), Shards: grow}
	case 4:
		return &SetTopicConfig{
			Topic: name, Set: []Override{{key.Draw(t, "key"), rapid.SampledFrom([]string{"1", "2"}).Draw(t, "value")}},
			Unset: []string{key.Draw(t, "unset")},
		}
	case 5:
		return &ConfirmClosed{Shard: shard.Draw(t, "shard"), Partitions: rapid.SliceOfN(rapid.Uint64Range(1, m.partition), 0, 9).Draw(t, "closed")}
	case 6:
		return &BeginMove{Partition: partition(), To: shard.Draw(t, "to"), EpochBase: rapid.Int32Range(0, 9).Draw(t, "epoch base")}
	case 7:
		c := &AdvanceMove{Partition: partition(), Done: rapid.Bool().Draw(t, "done")}
		if mv := m.moves[c.Partition]; mv != nil && rapid.IntRange(0, 4).Draw(t, "late") > 0 {
			c.NewID = mv.NewID
		}
		return c
	case 8:
		return &CancelMove{Partition: partition()}
	default:
		return &AllocateProducerIDs{Broker: 1, BootEpoch: 1, Count: rapid.Int32Range(0, 9).Draw(t, "count")}
	}
}

// Goal: the machine does what the naive model does; Decide foretells Apply;
// images that were kept do not change; a second machine fed the same log and a
// third restored from a snapshot on the way end up equal; Diff names exactly
// what changed.
func TestMachineMatchesModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := formed(t, 3)
		r.must(&CreateShard{ID: 5, ShardKind: Data, Factor: 1, Nodes: []int32{1}})
		r.must(&CreateShard{ID: 6, ShardKind: Data, Factor: 1, Nodes: []int32{2}})
		m := newModel()
		restored := New()
		type kept struct {
			image *Image
			snap  []byte
		}
		var old []kept
		steps := rapid.IntRange(1, 60).Draw(rt, "steps")
		restart := rapid.IntRange(0, steps-1).Draw(rt, "restart")
		for n := range steps {
			c := draw(rt, m, uint64(n))
			before := r.m.Image()
			old = append(old, kept{before, before.AppendSnapshot(nil)})
			foretold := Decide(before, c)
			res := r.apply(c)
			if foretold.Code == 0 || res.Code != 0 {
				require.Equal(rt, foretold, res, "%+v", c)
			}
			if res.Code == 0 {
				m.apply(c)
			}
			m.check(rt, r.m.Image())
			checkDiff(rt, before, r.m.Image())
			if n == restart {
				require.NoError(rt, restored.Restore(r.m.Image().AppendSnapshot(nil)))
			} else if n > restart {
				restored.Apply(r.m.Image().Version(), r.log[len(r.log)-1])
			}
		}
		for _, k := range old {
			require.Equal(rt, k.snap, k.image.AppendSnapshot(nil), "an old image changed")
		}
		second := New()
		for at, cmd := range r.log {
			second.Apply(uint64(at+1), cmd)
		}
		require.Equal(rt, r.m.Image().Digest(), second.Image().Digest())
		require.Equal(rt, r.m.Image().Digest(), restored.Image().Digest())
		first := old[rapid.IntRange(0, len(old)-1).Draw(rt, "compared with")].image
		checkDiff(rt, first, r.m.Image())
	})
}

// checkDiff compares Diff with a comparison of everything.
func checkDiff(t *rapid.T, before, after *Image) {
	d := Diff(before, after)
	topics := map[TopicID][2]*Topic{}
	parts := map[uint64][2]Partition{}
	for side, i := range []*Image{before, after} {
		for topic := range i.Topics() {
			pair := topics[topic.ID]
			pair[side] = topic
			topics[topic.ID] = pair
			for _, p := range topic.Partitions {
				pp := parts[p.ID]
				pp[side] = p
				parts[p.ID] = pp
			}
		}
	}
	maps.DeleteFunc(topics, func(_ TopicID, p [2]*Topic) bool { return p[0] == p[1] })
	maps.DeleteFunc(parts, func(_ uint64, p [2]Partition) bool { return p[0] == p[1] })
	require.Len(t, d.Topics, len(topics))
	for _, c := range d.Topics {
		require.Equal(t, topics[cmp.Or(c.After, c.Before).ID], [2]*Topic{c.Before, c.After})
	}
	require.Len(t, d.Partitions, len(parts))
	last := uint64(0)
	for _, c := range d.Partitions {
		require.Greater(t, c.ID, last)
		last = c.ID
		require.Equal(t, parts[c.ID], [2]Partition{c.Before, c.After})
	}
	for _, s := range after.Shards() {
		changed := slices.ContainsFunc(d.Shards, func(c ShardChange) bool { return c.After == s })
		require.Equal(t, before.Shard(s.ID) != s, changed)
	}
}

func TestDiffOfShardsAndMoves(t *testing.T) {
	r := formed(t, 3)
	before := r.m.Image()
	require.Equal(t, Changes{}, Diff(before, before))
	r.must(&RegisterBroker{Name: "n4", MaxLevel: MaxLevel})
	r.must(&RegisterBroker{Name: "n2", BootEpoch: 2, MaxLevel: MaxLevel})
	r.must(&CreateShard{ID: 5, ShardKind: Data, Nodes: []int32{4}})
	r.must(&AddReplica{Shard: 3, Node: 4})
	r.must(topic("t", 1, 4))
	r.must(&SetFeature{Name: "f", Level: 1})
	r.must(&BeginMove{Partition: 1, To: 3})
	after := r.m.Image()
	d := Diff(before, after)
	var members []string
	for _, c := range d.Shards {
		members = append(members, fmt.Sprintf("%d %v", c.After.ID, c.MembersChanged()))
	}
	require.Equal(t, []string{"3 true", "4 false", "5 true"}, members)
	require.True(t, d.Moves)
	back := Diff(after, before)
	require.Nil(t, back.Shards[2].After)
	require.True(t, back.Shards[2].MembersChanged())
}

// MembersChanged reports whether the shard came, went or has other replicas.
func (c ShardChange) MembersChanged() bool {
	return c.Before == nil || c.After == nil || !slices.Equal(c.Before.Replicas, c.After.Replicas)
}
