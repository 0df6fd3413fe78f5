package groups

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/host"
	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/actors/runtime/simtest"
	"chronik/cluster/groupfsm"
	"chronik/protocol/batch"
)

// simTopics knows one topic.
type simTopics struct{}

func (simTopics) Topic(name string) ([16]byte, int32, bool) {
	return [16]byte{1}, 16, name == "orders"
}

func (simTopics) Names() []string { return []string{"orders"} }
func (simTopics) Version() uint64 { return 1 }

func (simTopics) Name(id [16]byte) (string, bool) { return "orders", id == [16]byte{1} }

// simReplica is one replica of the partition, with what the log still has to
// tell it, in order.
type simReplica struct {
	id      int
	system  *runtime.System
	ref     *runtime.Ref
	actor   *coordinator // the present instance
	out     []any
	pending int  // appends handed over and not yet decided
	cut     bool // off the network: it hears nothing
	popping int  // deliveries under way
}

// simLog is a replicated log as the coordinator sees it: it delays, refuses,
// changes leaders, and tells a deposed leader late.
type simLog struct {
	t        *testing.T
	sim      *runtime.Sim
	rng      *rand.Rand
	entries  []*statelog.Applied
	end      int64
	epoch    int32
	leader   int
	replicas []*simReplica
	healed   bool
}

func (l *simLog) delay(most time.Duration) time.Duration {
	return time.Duration(l.rng.Int64N(int64(most)))
}

// send gives a message to a replica after what was sent to it before.
func (l *simLog) send(r *simReplica, msg any) {
	r.out = append(r.out, msg)
	if !r.cut {
		l.pop(r)
	}
}

// reconnect ends a cut: all that was missed arrives.
func (l *simLog) reconnect(r *simReplica) {
	if r.cut {
		r.cut = false
		for range len(r.out) - r.popping {
			l.pop(r)
		}
	}
}

func (l *simLog) pop(r *simReplica) {
	r.popping++
	l.sim.After(l.delay(5*time.Millisecond), "log", func() {
		r.popping--
		next := r.out[0]
		r.out = r.out[1:]
		r.ref.Send(next)
	})
}

func (l *simLog) replica(ref *runtime.Ref) *simReplica {
	for _, r := range l.replicas {
		if r.ref == ref {
			return r
		}
	}
	l.t.Fatalf("unknown replica %v", ref)
	return nil
}

// oracle replays the log without the code under test.
func (l *simLog) oracle() *groupfsm.State {
	s := groupfsm.NewState()
	for _, a := range l.entries {
		offset := a.BaseOffset
		for r, err := range batch.Records(a.Batch) {
			require.NoError(l.t, err)
			require.NoError(l.t, s.Replay(offset, groupfsm.NoProducer, r.Key, r.Value))
			offset++
		}
	}
	return s
}

// Attach implements Log: the whole log, and the role.
func (l *simLog) Attach(to *runtime.Ref, _ int32) {
	l.sim.Go("log", func() {
		r := l.replica(to)
		l.send(r, &statelog.Restart{})
		for i := range l.entries {
			for _, a := range l.entries[max(0, i-l.rng.IntN(3)) : i+1] { // some twice
				l.send(r, &statelog.Applied{BaseOffset: a.BaseOffset, Batch: a.Batch})
			}
		}
		if l.leader != r.id {
			return
		}
		if r.pending > 0 {
			l.epoch++
		}
		l.send(r, &statelog.BecomeLeader{Epoch: l.epoch, Start: l.end})
	})
}

// Append implements Log.
func (l *simLog) Append(to *runtime.Ref, a statelog.Append) {
	r := l.replica(to)
	r.pending++
	b, err := batch.Validate(a.Batch, batch.Limits{})
	require.NoError(l.t, err)
	l.sim.After(l.delay(20*time.Millisecond), "log", func() {
		r.pending--
		dice := l.rng.IntN(100)
		if l.healed {
			dice = 99
		}
		switch {
		case a.Epoch != l.epoch || l.leader != r.id:
			if dice < 50 {
				l.send(r, &statelog.Appended{Token: a.Token, Code: 6})
			}
		case dice < 6: // not enough replicas, never applies
			l.send(r, &statelog.Appended{Token: a.Token, Code: 19})
		case dice < 9: // outcome unknown, and it applied
			l.apply(b)
			l.send(r, &statelog.Appended{Token: a.Token, Code: 7})
		case dice < 50: // the outcome overtakes the records
			l.send(r, &statelog.Appended{Token: a.Token, NextOffset: l.end + int64(b.NumRecords())})
			l.apply(b)
		default:
			l.apply(b)
			l.send(r, &statelog.Appended{Token: a.Token, NextOffset: l.end})
		}
	})
}

func (l *simLog) apply(b batch.Batch) {
	a := &statelog.Applied{BaseOffset: l.end, Batch: b}
	l.end += int64(b.NumRecords())
	l.entries = append(l.entries, a)
	for _, r := range l.replicas {
		l.send(r, &statelog.Applied{BaseOffset: a.BaseOffset, Batch: b})
	}
}

// Confirm implements Log.
func (l *simLog) Confirm(to *runtime.Ref, _, epoch int32, token uint64) {
	r := l.replica(to)
	l.sim.After(l.delay(10*time.Millisecond), "log", func() {
		if epoch == l.epoch && l.leader == r.id {
			l.send(r, &statelog.Confirmed{Token: token, NextOffset: l.end})
			return
		}
		l.send(r, &statelog.Confirmed{Token: token, Code: codeNotCoordinator})
	})
}

// told reports if the log has nothing left to decide or to tell.
func (l *simLog) told() bool {
	for _, r := range l.replicas {
		if len(r.out) > 0 || r.pending > 0 || r.ref.Depth() > 0 {
			return false
		}
	}
	return true
}

// elect moves the leadership; the old leader may hear of it much later.
func (l *simLog) elect() {
	old, epoch := l.replicas[l.leader], l.epoch
	l.epoch++
	l.leader = l.rng.IntN(len(l.replicas))
	l.reconnect(l.replicas[l.leader])
	l.send(l.replicas[l.leader], &statelog.BecomeLeader{Epoch: l.epoch, Start: l.end})
	if old.id != l.leader {
		old.cut = true
		l.sim.After(l.delay(400*time.Millisecond), "log", func() {
			l.send(old, &statelog.Resign{Epoch: epoch})
			l.reconnect(old)
		})
	}
}

// world is the scenario: three replicas, consumers of two groups, faults.
type world struct {
	*simLog
	seed     uint64
	open     int                   // requests without an answer
	tags     map[string]string     // group and generation -> the one assignment
	sent     map[string]int64      // per committer: highest offset sent
	acked    map[string]int64      // per committer: highest offset acknowledged
	fetched  map[string]int64      // per committer: highest offset fetched
	stopped  bool                  // clients send nothing new
	counts   map[string]int        // what happened, to see that something did
	requests map[*host.Request]int // times answered
	clients  []*simClient
}

// simClient is a consumer.
type simClient struct {
	w        *world
	name     string
	group    string
	index    int32
	instance *string
	memberID string
	gen      int32
}

func newSimWorld(t *testing.T, seed uint64) *world {
	faults := runtime.SwarmFaults(seed)
	faults.KillPattern = "coordinator/*"
	faults.Kill /= 40
	faults.DelayMax = min(faults.DelayMax, 50*time.Millisecond)
	sim := runtime.NewSim(seed, runtime.SimOptions{
		Policy: runtime.Policy(seed % 2), Faults: faults,
		Supervision: runtime.Supervision{BackoffMin: time.Millisecond},
	})
	w := &world{
		simLog: &simLog{t: t, sim: sim, rng: sim.Rand()}, seed: seed,
		tags: map[string]string{}, sent: map[string]int64{},
		acked: map[string]int64{}, fetched: map[string]int64{}, counts: map[string]int{},
		requests: map[*host.Request]int{},
	}
	for id := range 3 {
		r := &simReplica{id: id, system: sim.NewSystem(fmt.Sprintf("node%d", id))}
		w.replicas = append(w.replicas, r)
		props, err := Props(Options{
			Host: host.Options{Partitions: 1, Log: w.simLog}, Topics: simTopics{},
			Groups: groupfsm.Config{InitialRebalanceDelay: 300 * time.Millisecond},
		})
		require.NoError(t, err)
		build := props.New
		props.New = func() runtime.Actor {
			r.actor = build().(*coordinator)
			return r.actor
		}
		r.ref, err = r.system.Spawn(props)
		require.NoError(t, err)
	}
	for i := range 6 {
		c := &simClient{w: w, name: fmt.Sprintf("c%d", i), group: fmt.Sprintf("g%d", i%2), index: int32(i), gen: -1}
		if i >= 4 {
			c.instance = new("static-" + c.name)
		}
		w.clients = append(w.clients, c)
		w.later(c, 100*time.Millisecond)
	}
	return w
}

func (w *world) fatalf(format string, args ...any) {
	w.t.Fatalf("seed %d: %s", w.seed, fmt.Sprintf(format, args...))
}

// later lets a client take its next step.
func (w *world) later(c *simClient, most time.Duration) {
	w.sim.After(w.delay(most), c.name, c.step)
}

// ask sends a request to whom the client takes for the coordinator.
func (w *world) ask(c *simClient, body kmsg.Request, then func(kmsg.Response)) {
	to := w.leader
	if w.rng.IntN(5) == 0 {
		to = w.rng.IntN(len(w.replicas))
	}
	w.open++
	var req *host.Request
	req = requests.NewRequest(body, host.Client{ID: c.name, Host: "host"}, func(resp kmsg.Response) {
		w.open--
		if w.requests[req]++; w.requests[req] > 1 {
			w.fatalf("%T answered twice", body)
		}
		if resp.Key() != body.Key() {
			w.fatalf("%T answered with %T", body, resp)
		}
		w.sim.Go(c.name, func() { then(resp) })
	})
	w.replicas[to].ref.Send(req)
}

// step sends what a consumer in this state would send.
func (c *simClient) step() {
	w := c.w
	if w.stopped {
		return
	}
	dice := w.rng.IntN(100)
	switch {
	case c.gen < 0:
		c.join()
	case dice < 4:
		c.leave()
	case dice < 8 && c.instance != nil: // a restart
		c.memberID, c.gen = "", -1
		c.join()
	case dice < 40:
		c.commit()
	case dice < 60:
		c.fetch()
	default:
		c.heartbeat()
	}
}

func (c *simClient) lost(code int16) {
	switch code {
	case 25, 82: // unknown member, fenced
		c.memberID, c.gen = "", -1
	case 22, 27: // illegal generation, rebalance in progress
		c.gen = -1
	}
	c.w.later(c, 200*time.Millisecond)
}

func (c *simClient) join() {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID = int16(3+c.w.rng.IntN(7)), c.group, c.memberID, c.instance
	if r.Version < 5 {
		r.InstanceID = nil
		if c.instance != nil {
			r.Version, r.InstanceID = 9, c.instance
		}
	}
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis, r.ProtocolType = 6000, 3000, "consumer"
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name, p.Metadata = "range", []byte{byte(c.w.rng.IntN(3))}
	r.Protocols = append(r.Protocols, p)
	c.w.ask(c, r, func(resp kmsg.Response) {
		j := resp.(*kmsg.JoinGroupResponse)
		switch j.ErrorCode {
		case 0:
			c.memberID, c.gen = j.MemberID, j.Generation
			c.sync(j)
		case 79: // member id required
			c.memberID = j.MemberID
			c.w.later(c, 20*time.Millisecond)
		default:
			c.lost(j.ErrorCode)
		}
	})
}

func (c *simClient) sync(j *kmsg.JoinGroupResponse) {
	w := c.w
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 5, c.group, c.memberID, c.instance, c.gen
	if j.LeaderID == c.memberID && !j.SkipAssignment {
		w.counts["assignment"]++
		for _, m := range j.Members {
			a := kmsg.NewSyncGroupRequestGroupAssignment()
			a.MemberID, a.MemberAssignment = m.MemberID, fmt.Appendf(nil, "tag%d", w.counts["assignment"])
			r.GroupAssignment = append(r.GroupAssignment, a)
		}
	}
	gen := c.gen
	w.ask(c, r, func(resp kmsg.Response) {
		s := resp.(*kmsg.SyncGroupResponse)
		if s.ErrorCode != 0 {
			c.lost(s.ErrorCode)
			return
		}
		w.counts["synced"]++
		key := fmt.Sprintf("%s/%d", c.group, gen)
		tag := string(s.MemberAssignment)
		if tag != "" { // empty: the leader did not know of this member
			if have, ok := w.tags[key]; ok && have != tag {
				w.fatalf("%s has two stable assignments, %s and %s", key, have, tag)
			}
			w.tags[key] = tag
		}
		w.later(c, 100*time.Millisecond)
	})
}

func (c *simClient) heartbeat() {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 4, c.group, c.memberID, c.instance, c.gen
	c.w.ask(c, r, func(resp kmsg.Response) {
		c.lost(resp.(*kmsg.HeartbeatResponse).ErrorCode)
	})
}

func (c *simClient) leave() {
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Version, r.Group = 5, c.group
	m := kmsg.NewLeaveGroupRequestMember()
	m.MemberID, m.InstanceID = c.memberID, c.instance
	r.Members = append(r.Members, m)
	c.memberID, c.gen = "", -1
	c.w.ask(c, r, func(kmsg.Response) { c.w.later(c, 500*time.Millisecond) })
}

func (c *simClient) commit() {
	w := c.w
	w.sent[c.name]++
	offset := w.sent[c.name]
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID, r.Generation = 9, c.group, c.memberID, c.instance, c.gen
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = "orders"
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = c.index, offset
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	w.ask(c, r, func(resp kmsg.Response) {
		code := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		if code == 0 {
			w.acked[c.name] = offset
			w.counts["committed"]++
		}
		c.lost(code)
	})
}

// fetch reads back: nothing acknowledged may be missing, and nothing read
// before may be gone, whoever led in between (R7).
func (c *simClient) fetch() {
	w := c.w
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Version = 8
	for _, group := range []string{c.group, "other"} {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = group
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.Partitions = "orders", []int32{c.index}
		g.Topics = append(g.Topics, t)
		r.Groups = append(r.Groups, g)
	}
	least := max(w.acked[c.name], w.fetched[c.name])
	w.ask(c, r, func(resp kmsg.Response) {
		defer w.later(c, 100*time.Millisecond)
		groups := resp.(*kmsg.OffsetFetchResponse).Groups
		require.Len(w.t, groups, 2)
		if groups[0].ErrorCode != 0 {
			return
		}
		offset := max(groups[0].Topics[0].Partitions[0].Offset, 0)
		if offset < least || offset > w.sent[c.name] {
			w.fatalf("%s fetched %d, acknowledged or fetched before %d, sent %d", c.name, offset, least, w.sent[c.name])
		}
		w.fetched[c.name] = max(w.fetched[c.name], offset)
		w.counts["fetched"]++
	})
}

// TestSimulation runs the coordinator on three replicas under random order,
// delays, refused and unknown appends, killed actors and changes of leader
// that the old leader learns late. Invariants: each request is answered
// exactly once; a generation has one assignment (R21); what was acknowledged
// or read is read again (R7); at rest every replica's state is the replay of
// the log.
func TestSimulation(t *testing.T) {
	simtest.Seeds(t, 40, 40, func(seed uint64) simtest.Run {
		w := runSim(t, seed)
		return simtest.Run{Sim: w.sim, Counts: w.counts}
	}, "synced", "committed", "fetched", "elected")
}

func runSim(t *testing.T, seed uint64) *world {
	w := newSimWorld(t, seed)
	w.elect()
	var change func()
	change = func() {
		if !w.stopped {
			w.counts["elected"]++
			w.elect()
			w.sim.After(500*time.Millisecond+w.delay(8*time.Second), "log", change)
		}
	}
	w.sim.After(w.delay(5*time.Second), "log", change)
	w.sim.RunFor(30*time.Second, 200_000)

	w.sim.Quiesce()
	w.healed, w.stopped = true, true
	w.sim.RunFor(20*time.Second, 200_000)
	for _, r := range w.replicas {
		w.send(r, &statelog.Resign{Epoch: w.epoch})
	}
	// A condition, not a time: the simulation may fire a timer before its turn.
	w.sim.RunUntil(100_000, func() bool { return w.open == 0 && w.told() })
	if w.open != 0 {
		w.fatalf("%d of %d requests were never answered", w.open, len(w.requests))
	}
	want := w.oracle()
	for _, r := range w.replicas {
		w.sim.RunUntil(100_000, func() bool { return r.actor.state != nil && r.actor.state.NextOffset() == w.end })
		require.Equal(t, want, r.actor.state, "seed %d: replica %d", seed, r.id)
	}
	return w
}

// TestSimulationRepeats checks that the actor keeps the simulation's rules: no
// clock, chance or map order of its own.
func TestSimulationRepeats(t *testing.T) {
	for seed := uint64(1); seed <= 5; seed++ {
		a, b := runSim(t, seed), runSim(t, seed)
		require.Equal(t, a.sim.TraceHash(), b.sim.TraceHash(), "seed %d", seed)
		require.Equal(t, a.counts, b.counts, "seed %d", seed)
	}
}
