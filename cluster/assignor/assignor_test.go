package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type partition struct {
	topic [16]byte
	index int32
}

// world is a group whose members and topics change between assignments.
type world struct {
	rng     *rand.Rand
	topics  []Topic
	members []Member
	equal   bool // all members subscribe to all topics
	serial  int
}

func (w *world) addTopic(partitions int) {
	w.serial++
	w.topics = append(w.topics, Topic{ID: [16]byte{byte(w.serial), byte(w.serial >> 8)}, Partitions: int32(partitions)})
}

func (w *world) addMember() {
	w.serial++
	m := Member{ID: fmt.Sprint(w.rng.IntN(100), "-", w.serial)}
	if w.rng.IntN(3) == 0 {
		m.InstanceID = fmt.Sprint("instance-", w.serial)
	}
	w.subscribe(&m)
	w.members = append(w.members, m)
}

func (w *world) subscribe(m *Member) {
	m.Topics = nil
	for _, t := range w.topics {
		if w.equal || w.rng.IntN(2) == 0 {
			m.Topics = append(m.Topics, t.ID)
		}
	}
}

// change makes one random change and reports whether it was a member's departure.
func (w *world) change() (departure bool) {
	topic, member := w.rng.IntN(max(len(w.topics), 1)), w.rng.IntN(max(len(w.members), 1))
	switch dice := w.rng.IntN(10); {
	case dice < 2 && len(w.members) > 0:
		w.members = slices.Delete(w.members, member, member+1)
		return true
	case dice == 2 && len(w.members) > 0:
		w.subscribe(&w.members[member])
	case dice == 3 && len(w.topics) > 0:
		w.topics = slices.Delete(w.topics, topic, topic+1) // subscriptions and targets still name it
	case dice == 4 && len(w.topics) > 0:
		w.topics[topic].Partitions = w.rng.Int32N(30)
	case dice < 7:
		w.addTopic(w.rng.IntN(20))
		for i := range w.members {
			if w.equal || w.rng.IntN(2) == 0 {
				id := w.topics[len(w.topics)-1].ID
				w.members[i].Topics = append(w.members[i].Topics, id, id)
			}
		}
	default:
		w.addMember()
	}
	return false
}

// assign replaces the targets. It checks that each subscribed partition has one owner, a
// subscriber, and returns the owners and the number of partitions taken from a member.
func (w *world) assign(t testing.TB, name string) (owners map[partition]int, moved int) {
	targets := Assign(name, w.topics, w.members)
	require.Len(t, targets, len(w.members))
	owners = map[partition]int{}
	for i, target := range targets {
		for id, partitions := range target {
			require.True(t, len(partitions) > 0 && slices.IsSorted(partitions) && slices.Contains(w.members[i].Topics, id))
			for _, p := range partitions {
				_, taken := owners[partition{id, p}]
				require.False(t, taken, "partition %d has two owners", p)
				owners[partition{id, p}] = i
			}
		}
	}
	total := 0
	for _, topic := range w.topics {
		if slices.ContainsFunc(w.members, func(m Member) bool { return slices.Contains(m.Topics, topic.ID) }) {
			for p := range topic.Partitions {
				_, owned := owners[partition{topic.ID, p}]
				require.True(t, owned, "partition %d has no owner", p)
				total++
			}
		}
	}
	require.Len(t, owners, total)
	for i := range w.members {
		for id, partitions := range w.members[i].Target {
			for _, p := range partitions {
				if owner, exists := owners[partition{id, p}]; exists && owner != i {
					moved++
				}
			}
		}
		w.members[i].Target = targets[i]
	}
	return owners, moved
}

// loads returns the number of existing partitions in each member's target.
func (w *world) loads() []int {
	loads := make([]int, len(w.members))
	for i, m := range w.members {
		for _, topic := range w.topics {
			n, _ := slices.BinarySearch(m.Target[topic.ID], topic.Partitions)
			loads[i] += n
		}
	}
	return loads
}

// fewestMoves returns how many partitions must change owner to balance equal subscriptions.
func (w *world) fewestMoves() (moves int) {
	total, loads := 0, w.loads()
	for _, topic := range w.topics {
		total += int(topic.Partitions)
	}
	slices.Sort(loads)
	for i, load := range loads {
		moves += max(0, load-(total+i)/len(loads))
	}
	return moves
}

// checkBalance checks that no partition has a subscriber with two fewer partitions than its owner.
func (w *world) checkBalance(t testing.TB) {
	loads := w.loads()
	least := map[[16]byte]int{}
	for i, m := range w.members {
		for _, id := range m.Topics {
			if load, ok := least[id]; !ok || loads[i] < load {
				least[id] = loads[i]
			}
		}
	}
	for i, m := range w.members {
		for id := range m.Target {
			require.LessOrEqual(t, loads[i], least[id]+1, "loads %v", loads)
		}
	}
}

func (w *world) checkRanges(t testing.TB) {
	sorted := slices.SortedFunc(slices.Values(w.members), func(a, b Member) int { return compareMembers(&a, &b) })
	for _, topic := range w.topics {
		var all []int32
		var sizes []int
		for _, m := range sorted {
			if slices.Contains(m.Topics, topic.ID) {
				all, sizes = append(all, m.Target[topic.ID]...), append(sizes, len(m.Target[topic.ID]))
			}
		}
		require.True(t, slices.IsSorted(all))
		require.True(t, len(sizes) == 0 || slices.Max(sizes)-slices.Min(sizes) <= 1, "sizes %v", sizes)
	}
}

// checkOrder checks that the order of the input does not matter.
func (w *world) checkOrder(t testing.TB, name string) {
	want := Assign(name, w.topics, w.members)
	order := w.rng.Perm(len(w.members))
	var members []Member
	for _, i := range order {
		m := w.members[i]
		m.Topics = slices.Clone(m.Topics)
		slices.Reverse(m.Topics)
		members = append(members, m)
	}
	topics := slices.Clone(w.topics)
	slices.Reverse(topics)
	for i, got := range Assign(name, topics, members) {
		require.Equal(t, want[order[i]], got)
	}
}

// Goal: through any series of changes, assignments are complete, balanced and sticky.
func FuzzAssign(f *testing.F) {
	for seed := range uint64(100) {
		f.Add(seed, seed%2 == 0)
	}
	f.Fuzz(func(t *testing.T, seed uint64, equal bool) {
		w := &world{rng: rand.New(rand.NewPCG(seed, 0)), equal: equal}
		for range 30 {
			departure := w.change()
			for w.rng.IntN(3) == 0 {
				departure = w.change() && departure
			}
			if w.rng.IntN(6) == 0 { // the next round starts from targets that are not balanced
				w.checkOrder(t, Range)
				w.assign(t, Range)
				w.checkRanges(t)
				departure = false
			}
			w.checkOrder(t, Uniform)
			fewest := w.fewestMoves()
			_, moved := w.assign(t, Uniform)
			w.checkBalance(t)
			if equal {
				require.Equal(t, fewest, moved)
				require.False(t, departure && moved > 0, "a departure moved %d other partitions", moved)
			}
			_, moved = w.assign(t, Uniform)
			require.Zero(t, moved, "nothing has changed")
		}
	})
}

// Goal: range puts static members first and splits similar topics alike.
func TestRange(t *testing.T) {
	t.Parallel()
	a, b := [16]byte{1}, [16]byte{2}
	both := [][16]byte{a, b}
	require.Equal(t, []Assignment{{a: {4}, b: {4}}, {a: {2, 3}, b: {2, 3}}, {a: {0, 1}, b: {0, 1}}, nil},
		Assign(Range, []Topic{{a, 5}, {b, 5}}, []Member{
			{ID: "1", Topics: both}, {ID: "2", InstanceID: "y", Topics: both}, {ID: "3", InstanceID: "x", Topics: both}, {ID: "4"},
		}))
}

// Goal: targets that overlap or name impossible partitions are repaired.
func TestUniformRepairsTargets(t *testing.T) {
	t.Parallel()
	a := [16]byte{1}
	require.Equal(t, []Assignment{{a: {0}}, {a: {1}}}, Assign(Uniform, []Topic{{a, 2}}, []Member{
		{ID: "2", Topics: [][16]byte{a}, Target: Assignment{a: {-1, 1, 2}}},
		{ID: "1", Topics: [][16]byte{a}, Target: Assignment{a: {1, 1}, {9}: {0}}},
	}))
}

// largeGroups have 1,000 members and 10,000 partitions, and are far from balanced.
var largeGroups = map[string]func() *world{
	"equal":  func() *world { return largeGroup(true, 100) },
	"random": func() *world { return largeGroup(false, 100) },
	"chain":  chain,
}

// chain is the slowest case to balance. Each topic has two subscribers, so the partitions that a
// new member needs are passed along by one member per pass.
func chain() *world {
	w := largeGroup(false, 0)
	for i := range 25 {
		w.addTopic(400)
		id := w.topics[i].ID
		w.members[i].Topics, w.members[i+1].Topics = append(w.members[i].Topics, id), append(w.members[i+1].Topics, id)
		w.members[i].Target = Assign(Uniform, w.topics[i:], w.members[i:i+1])[0]
	}
	return w
}

func largeGroup(equal bool, topics int) *world {
	w := &world{rng: rand.New(rand.NewPCG(1, 0)), equal: equal}
	for range topics {
		w.addTopic(10_000 / topics)
	}
	for range 1000 {
		w.addMember()
	}
	w.members[0].Target = Assign(Uniform, w.topics, w.members[:1])[0]
	return w
}

// Goal: large groups are balanced within the limit on passes.
func TestLargeGroups(t *testing.T) {
	t.Parallel()
	for _, equal := range []bool{true, false} {
		w := largeGroup(equal, 100)
		w.assign(t, Uniform)
		w.checkBalance(t)
		w.members = w.members[1:]
		_, moved := w.assign(t, Uniform)
		w.checkBalance(t)
		require.False(t, equal && moved > 0, "a departure moved %d other partitions", moved)
	}
}

// Goal: an assignment that reaches the limit on passes is complete, and later ones finish its work.
func TestBalancingIsBounded(t *testing.T) {
	t.Parallel()
	w, rounds := chain(), 0
	for moved := 1; moved > 0; rounds++ {
		_, moved = w.assign(t, Uniform)
	}
	require.Greater(t, rounds, 2)
	w.checkBalance(t)
}

func BenchmarkAssign(b *testing.B) {
	for _, group := range []string{"equal", "random", "chain"} {
		for _, name := range Names() {
			w := largeGroups[group]()
			b.Run(group+"/"+name, func(b *testing.B) {
				for b.Loop() {
					Assign(name, w.topics, w.members)
				}
			})
		}
	}
}
