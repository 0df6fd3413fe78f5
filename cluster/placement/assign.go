package placement

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/metafsm"
)

// Error is a rejected request with its Kafka error code.
type Error struct {
	Code    int16
	Message string // a sentence for the client
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

func refuse(k *kerr.Error, format string, args ...any) *Error {
	return &Error{Code: k.Code, Message: fmt.Sprintf(format, args...)}
}

// Request asks for a new topic's partitions.
type Request struct {
	Partitions int   // ignored if Manual is given
	Factor     int16 // as requested: -1 follows the number of nodes (R19)
	Internal   bool  // carried by coordination shards
	// Manual lists the broker IDs of each partition, preferred leader first. nil lets placement
	// choose.
	Manual [][]int32
}

// Plan assigns new partitions to shards. Commit NewShards first, in order; if one is rejected as
// stale, plan again.
type Plan struct {
	NewShards     []metafsm.CreateShard
	Shards        []uint64 // by partition
	Factor        int16    // the effective factor
	FollowsTarget bool
}

// Planner places the partitions of one request, which may create many topics, and accounts for its
// earlier placements. It is not safe for concurrent use.
type Planner struct {
	image     *metafsm.Image
	params    Params
	layout    *layout
	shards    []*slot // sorted by id, those it created included
	nextShard uint64
}

// slot is a candidate shard for partitions.
type slot struct {
	id      uint64
	kind    metafsm.ShardKind
	factor  int16   // effective
	nodes   []int32 // members that stay, preferred leader first
	healthy bool    // a majority of the voters is on live nodes, and none on a cordoned one
	load    int     // partitions, planned ones included
	// exposed is set if it has several replicas and loses its quorum with one rack.
	exposed bool
	// requested is set if it was made for a replica set or factor that a request named.
	requested bool
}

// NewPlanner returns a planner for an image.
func NewPlanner(i *metafsm.Image, p Params) *Planner {
	p.EnsureDefaults()
	pl := &Planner{image: i, params: p, layout: newLayout(i), nextShard: i.NextShardID()}
	for _, s := range i.Shards() {
		if s.Kind == metafsm.Meta {
			continue
		}
		pl.shards = append(pl.shards, &slot{
			id: s.ID, kind: s.Kind, factor: effectiveFactor(s, pl.layout.registered), nodes: stayingNodes(s),
			healthy: pl.healthy(s), load: s.NumPartitions(), exposed: isExposed(i, stayingNodes(s)), requested: s.Factor != 0,
		})
	}
	for _, m := range i.Moves() {
		if s := pl.slot(m.To); s != nil {
			s.load++
		}
	}
	return pl
}

func (pl *Planner) healthy(s *metafsm.Shard) bool {
	live := 0
	for _, r := range s.Replicas {
		n := pl.layout.node(r.NodeID)
		if r.Role == metafsm.Voter && n != nil {
			live++
		}
		if r.Role != metafsm.Leaving && n != nil && n.cordoned {
			return false
		}
	}
	return live > s.Voters()/2
}

func (pl *Planner) slot(id uint64) *slot {
	for _, s := range pl.shards {
		if s.id == id {
			return s
		}
	}
	return nil
}

// Topic places a new topic. The error is an *Error: INVALID_PARTITIONS,
// INVALID_REPLICATION_FACTOR, INVALID_REPLICA_ASSIGNMENT or POLICY_VIOLATION.
// After an error the planner is as before.
func (pl *Planner) Topic(r Request) (Plan, error) {
	if r.Manual != nil {
		r.Factor = 0
		if len(r.Manual) > 0 {
			r.Factor = int16(min(len(r.Manual[0]), 1<<15-1)) //nolint:gosec // bounded
		}
		r.Partitions = len(r.Manual)
	}
	if r.Partitions < 1 {
		return Plan{}, refuse(kerr.InvalidPartitions, "Number of partitions must be larger than 0.")
	}
	if r.Partitions > metafsm.MaxPartitions {
		return Plan{}, tooMany()
	}
	plan := Plan{Factor: r.Factor}
	if r.Manual == nil {
		var reason string
		if plan.Factor, plan.FollowsTarget, reason = metafsm.ResolveFactor(r.Factor, pl.layout.registered); reason != "" {
			return Plan{}, refuse(kerr.InvalidReplicationFactor, "%s", reason)
		}
	}
	return pl.place(plan, kindFor(r.Internal), r.Partitions, r.Manual, nil)
}

func tooMany() error {
	return refuse(kerr.PolicyViolation, "A topic can have at most %d partitions.", metafsm.MaxPartitions)
}

// Grow places the partitions that bring a topic to count in total. It returns the errors of Topic,
// and INVALID_PARTITIONS if count is not an increase.
func (pl *Planner) Grow(t *metafsm.Topic, count int, manual [][]int32) (Plan, error) {
	missing := count - len(t.Partitions)
	if missing < 1 {
		return Plan{}, refuse(kerr.InvalidPartitions, "The topic %s currently has %d partition(s); %d would not be an increase.",
			t.Name, len(t.Partitions), count)
	}
	if count > metafsm.MaxPartitions {
		return Plan{}, tooMany()
	}
	if manual != nil && len(manual) != missing {
		return Plan{}, refuse(kerr.InvalidReplicaAssignment, "Increasing the number of partitions by %d, but %d assignments were given.", missing, len(manual))
	}
	plan := Plan{Factor: t.Factor, FollowsTarget: t.FollowsTarget}
	if t.FollowsTarget {
		plan.Factor = metafsm.TargetFactor(pl.layout.registered)
	}
	return pl.place(plan, kindFor(t.Internal), missing, manual, t.Partitions)
}

func kindFor(internal bool) metafsm.ShardKind {
	if internal {
		return metafsm.Coordination
	}
	return metafsm.Data
}

// place fills in the plan's shards and takes them into account. existing are
// the partitions that the topic has.
func (pl *Planner) place(plan Plan, kind metafsm.ShardKind, n int, manual [][]int32, existing []metafsm.Partition) (Plan, error) {
	trial := pl.fork()
	var err error
	if manual != nil {
		err = trial.manual(&plan, kind, manual)
	} else {
		err = trial.spread(&plan, kind, n, existing)
	}
	if err != nil {
		return Plan{}, err
	}
	*pl = *trial
	return plan, nil
}

// fork returns a copy that can be thrown away.
func (pl *Planner) fork() *Planner {
	c := *pl
	c.layout = &layout{image: pl.image, registered: pl.layout.registered}
	for _, n := range pl.layout.nodes {
		n := *n
		c.layout.nodes = append(c.layout.nodes, &n)
	}
	c.shards = make([]*slot, len(pl.shards))
	for at, s := range pl.shards {
		s := *s
		c.shards[at] = &s
	}
	return &c
}

// spread places n partitions on shards of the right kind and factor. Each goes to the shard with
// the fewest partitions of this topic. Ties are broken by the topic's partitions on the leading
// node, then by the shard's total partitions, then by the lowest ID.
func (pl *Planner) spread(plan *Plan, kind metafsm.ShardKind, n int, existing []metafsm.Partition) error {
	candidates, err := pl.candidates(plan, kind, n)
	if err != nil {
		return err
	}
	own := make([]int, len(candidates))
	led := make(map[int32]int, len(pl.layout.nodes)) // lookup only
	place := func(at int) {
		own[at]++
		led[candidates[at].nodes[0]]++
	}
	for _, p := range existing {
		if at := slices.IndexFunc(candidates, func(s *slot) bool { return s.id == p.Shard }); at >= 0 {
			place(at)
		}
	}
	plan.Shards = make([]uint64, 0, n)
	for range n {
		best := 0
		for at := 1; at < len(candidates); at++ {
			a, b := candidates[at], candidates[best]
			ka := [3]int{own[at], led[a.nodes[0]], a.load}
			kb := [3]int{own[best], led[b.nodes[0]], b.load}
			if slices.Compare(ka[:], kb[:]) < 0 {
				best = at
			}
		}
		place(best)
		candidates[best].load++
		plan.Shards = append(plan.Shards, candidates[best].id)
	}
	return nil
}

// candidates returns the shards that can take the partitions, and plans new ones if there are none.
// Internal topics may use any coordination shard, since all of those follow the target factor.
func (pl *Planner) candidates(plan *Plan, kind metafsm.ShardKind, n int) ([]*slot, error) {
	fits := func(s *slot) bool {
		return s.kind == kind && len(s.nodes) > 0 && (kind == metafsm.Coordination || s.factor == plan.Factor)
	}
	usual := kind == metafsm.Coordination || plan.Factor == metafsm.TargetFactor(pl.layout.registered)
	none := len(filter(pl.shards, fits)) == 0
	var err error
	switch {
	case usual && none:
		err = pl.createUsual(plan, kind)
	case !usual:
		err = pl.createLeaders(plan, kind, n, filter(pl.shards, func(s *slot) bool { return fits(s) && s.healthy }))
	}
	if err != nil && none {
		return nil, err
	}
	got := filter(pl.shards, fits)
	got = prefer(got, func(s *slot) bool { return s.healthy })
	// One topic's manual assignment must not put other topics into a single rack.
	return prefer(got, func(s *slot) bool { return !s.requested || !s.exposed }), nil
}

// prefer returns the slots that keep accepts, or all of them if it accepts none.
func prefer(in []*slot, keep func(*slot) bool) []*slot {
	if out := filter(in, keep); len(out) > 0 {
		return out
	}
	return in
}

// createUsual plans the default shards that every cluster has.
func (pl *Planner) createUsual(plan *Plan, kind metafsm.ShardKind) error {
	if pl.layout.usable() == 0 {
		return pl.tooFew(plan)
	}
	for _, c := range pl.layout.missing(pl.image, pl.params, kind, pl.nextShard) {
		if err := pl.create(plan, c); err != nil {
			return err
		}
	}
	return nil
}

// createLeaders plans shards with a non-default factor so that n partitions spread over the nodes.
// Each node that leads no such shard gets one, as long as partitions remain.
func (pl *Planner) createLeaders(plan *Plan, kind metafsm.ShardKind, n int, have []*slot) error {
	if int(plan.Factor) > pl.layout.usable() {
		return pl.tooFew(plan)
	}
	var leading []int32
	for _, s := range have {
		leading = append(leading, s.nodes[0])
		if s.load == 0 {
			n--
		}
	}
	for ; n > 0; n-- {
		nodes := pl.layout.pick(kind, int(plan.Factor), leading)
		if len(nodes) == 0 {
			break
		}
		if err := pl.create(plan, metafsm.CreateShard{ID: pl.nextShard, ShardKind: kind, Factor: plan.Factor, Nodes: nodes}); err != nil {
			return err
		}
		leading = append(leading, nodes[0])
	}
	return nil
}

func (pl *Planner) tooFew(plan *Plan) error {
	return refuse(kerr.InvalidReplicationFactor, "Replication factor %d needs new replicas, but only %d brokers are available.", plan.Factor, pl.layout.usable())
}

func filter(in []*slot, keep func(*slot) bool) []*slot {
	var out []*slot
	for _, s := range in {
		if keep(s) {
			out = append(out, s)
		}
	}
	return out
}

// create plans a new shard. MaxShards applies only to shards created on request.
func (pl *Planner) create(plan *Plan, c metafsm.CreateShard) error {
	if c.Factor != 0 && len(pl.shards) >= pl.params.MaxShards {
		return refuse(kerr.PolicyViolation, "The request needs another shard, but the cluster already has %d and the limit is %d.", len(pl.shards), pl.params.MaxShards)
	}
	factor := c.Factor
	if factor == 0 {
		factor = metafsm.TargetFactor(pl.layout.registered)
	}
	plan.NewShards = append(plan.NewShards, c)
	pl.shards = append(pl.shards, &slot{
		id: c.ID, kind: c.ShardKind, factor: factor, nodes: c.Nodes, healthy: true,
		exposed: isExposed(pl.image, c.Nodes), requested: c.Factor != 0,
	})
	pl.nextShard = c.ID + 1
	return nil
}

// manual places each partition on the shard that has exactly the given
// brokers, preferably led by the first of them, and makes one if there is none.
func (pl *Planner) manual(plan *Plan, kind metafsm.ShardKind, lists [][]int32) error {
	for at, list := range lists {
		if err := pl.checkList(at, list, len(lists[0])); err != nil {
			return err
		}
		s := pl.findSet(kind, list)
		if s == nil {
			c := metafsm.CreateShard{ID: pl.nextShard, ShardKind: kind, Factor: int16(len(list)), Nodes: slices.Clone(list)} //nolint:gosec // at most the number of brokers
			if err := pl.create(plan, c); err != nil {
				return err
			}
			s = pl.slot(c.ID)
		}
		s.load++
		plan.Shards = append(plan.Shards, s.id)
	}
	return nil
}

// Reassign plans the shard for a partition that must be on exactly these brokers, preferred leader
// first. The partition stays in its shard if that has these brokers, unless only another shard with
// them has the requested leader. It returns the errors of Topic for manual assignments.
func (pl *Planner) Reassign(t *metafsm.Topic, p metafsm.Partition, list []int32) (Plan, error) {
	if err := pl.checkList(int(p.Index), list, len(list)); err != nil {
		return Plan{}, err
	}
	kind := kindFor(t.Internal)
	own, best := pl.slot(p.Shard), pl.findSet(kind, list)
	if own != nil && own.has(list) && (own.nodes[0] == list[0] || best == nil || best.nodes[0] != list[0]) {
		return Plan{Shards: []uint64{own.id}, Factor: own.factor}, nil
	}
	return pl.place(Plan{Factor: int16(len(list))}, kind, 1, [][]int32{list}, nil) //nolint:gosec // at most the number of brokers
}

// has reports whether the shard's replicas are on exactly these brokers.
func (s *slot) has(list []int32) bool {
	return int(s.factor) == len(list) && slices.Equal(slices.Sorted(slices.Values(s.nodes)), slices.Sorted(slices.Values(list)))
}

func (pl *Planner) checkList(at int, list []int32, factor int) error {
	if len(list) == 0 {
		return refuse(kerr.InvalidReplicaAssignment, "The assignment of partition %d lists no brokers.", at)
	}
	if len(list) != factor {
		return refuse(kerr.InvalidReplicaAssignment, "Inconsistent replication factor: partition 0 has %d replicas, partition %d has %d.", factor, at, len(list))
	}
	for n, id := range list {
		if slices.Contains(list[:n], id) {
			return refuse(kerr.InvalidReplicaAssignment, "The assignment of partition %d lists broker %d twice.", at, id)
		}
		if n := pl.layout.node(id); n == nil {
			return refuse(kerr.InvalidReplicaAssignment, "The assignment of partition %d lists broker %d, which is not available.", at, id)
		} else if n.cordoned {
			return refuse(kerr.InvalidReplicaAssignment, "The assignment of partition %d lists broker %d, which is drained and accepts no new replicas.", at, id)
		}
	}
	if reason := metafsm.CheckFactor(int16(len(list)), pl.layout.registered); reason != "" { //nolint:gosec // at most the number of brokers
		return refuse(kerr.InvalidReplicationFactor, "%s", reason)
	}
	return nil
}

// findSet returns the shard with exactly these members: one led by the first of
// them before others, then the one with fewest partitions, then the lowest id.
func (pl *Planner) findSet(kind metafsm.ShardKind, list []int32) *slot {
	var best *slot
	for _, s := range pl.shards {
		if s.kind != kind || !s.has(list) {
			continue
		}
		if best == nil || better(s, best, list[0]) {
			best = s
		}
	}
	return best
}

func better(s, best *slot, leader int32) bool {
	if led, bestLed := s.nodes[0] == leader, best.nodes[0] == leader; led != bestLed {
		return led
	}
	return s.load < best.load
}
