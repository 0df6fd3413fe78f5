package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/handlers"
	"chronik/cluster/assignor"
	"chronik/cluster/groupfsm"
)

// The group whose members use the consumer protocol (KIP-848), or both protocols.
const (
	subscriberGroup     = "subscribers"
	subscriberHeartbeat = 100 * time.Millisecond
	subscriberSession   = time.Second
	subscriberRebalance = 700 * time.Millisecond
	subscriberTimeout   = 400 * time.Millisecond // of a request that does not wait for other members
	// briefTopics matches the topics that the admin creates and deletes.
	briefTopics = "brief.*"
)

// subscriberTopics exist throughout a run.
var subscriberTopics = []string{topicCopies, topicInput, topicPlain, topicTrimmed}

// subscriberPlan is a seed's variant of the workload. It has no members in runs without the workload.
type subscriberPlan struct {
	members  int
	classic  int  // percentage of members that use the classic protocol
	equal    bool // all members subscribe to the same topics
	assignor string
	interval time.Duration // between target assignments
}

func drawSubscribers(seed uint64) subscriberPlan {
	draw := rand.New(rand.NewPCG(seed, 11220))
	if draw.IntN(4) > 0 {
		return subscriberPlan{}
	}
	return subscriberPlan{
		members: 2 + draw.IntN(4), classic: 33 * draw.IntN(3), equal: draw.IntN(2) == 0,
		assignor: []string{assignor.Uniform, assignor.Uniform, assignor.Range}[draw.IntN(3)],
		interval: []time.Duration{-1, 3 * subscriberHeartbeat}[draw.IntN(2)],
	}
}

func (p subscriberPlan) config() groupfsm.Config {
	return groupfsm.Config{
		InitialRebalanceDelay: -1, MinSessionTimeout: subscriberSession,
		Consumer: groupfsm.Settings{SessionTimeout: subscriberSession, HeartbeatInterval: subscriberHeartbeat, AssignmentInterval: p.interval},
	}
}

// subscriber is one process of a member, from its start until it leaves or is killed.
type subscriber struct {
	g        *subscribers
	w        *world
	name     string
	classic  bool
	eager    bool // a classic member that gives up all partitions before it joins
	instance *string
	topics   []string
	regex    string

	id     string
	epoch  int32 // or generation; 0 before it has joined
	full   bool  // the next heartbeat has all fields; a classic member must rejoin
	owned  []groupfsm.TopicPartition
	pause  time.Duration // before the next heartbeat
	failed int           // heartbeats in a row whose outcome is unknown

	assigned []groupfsm.TopicPartition
	revokeAt time.Time // when it gives up what is no longer assigned; zero if there is nothing
	report   bool      // the next heartbeat lists the owned partitions
	// former is a partition that it gave up at formerEpoch.
	former      groupfsm.TopicPartition
	formerEpoch int32
}

// start runs one process after the other for each member.
func (g *subscribers) start() {
	w := g.w
	g.live = make([]*subscriber, w.weather.subscribers.members)
	for i := range g.live {
		name := fmt.Sprint("member/", i)
		w.begin(nil, name, w.delay(300*time.Millisecond), func() {
			for life := 0; !g.closing; life++ {
				r := &subscriber{g: g, w: w, name: name, classic: w.rng.IntN(100) < w.weather.subscribers.classic, eager: w.rng.IntN(2) == 0, full: true}
				if !r.classic {
					r.id = fmt.Sprintf("member-%d-%d", i, life)
				}
				if i%2 == 1 {
					r.instance = &name
				}
				r.subscribe()
				g.live[i] = r
				r.run()
				g.live[i] = nil
				w.sleep(w.delay(500 * time.Millisecond))
			}
		})
	}
}

func (r *subscriber) subscribe() {
	r.topics, r.regex, r.full = subscriberTopics, "", true
	if r.w.weather.subscribers.equal {
		return
	}
	first := r.w.rng.IntN(len(subscriberTopics))
	r.topics = subscriberTopics[first : first+1+r.w.rng.IntN(len(subscriberTopics)-first)]
	if !r.classic && r.w.rng.IntN(2) == 0 {
		r.regex = briefTopics
	}
}

// happens draws an event that occurs once in n steps until the faults end.
func (r *subscriber) happens(what string, n int) bool {
	if r.w.calm || r.w.rng.IntN(n) > 0 {
		return false
	}
	r.w.happens("member "+what, nil, r.String())
	return true
}

func (r *subscriber) String() string {
	if r.classic {
		return fmt.Sprintf("%s (classic, %s, generation %d)", r.name, r.id, r.epoch)
	}
	return fmt.Sprintf("%s (%s, epoch %d)", r.name, r.id, r.epoch)
}

func (r *subscriber) run() {
	for {
		r.pause = subscriberHeartbeat / 2
		if r.classic {
			r.classicHeartbeat()
		} else {
			r.heartbeat()
		}
		switch {
		case r.g.closing || r.happens("leaves", 16):
			r.leave()
			return
		case r.happens("killed", 40):
			if r.instance != nil { // its successor may take over immediately
				r.keep(nil)
			}
			return
		case r.happens("paused", 60):
			r.pause = r.w.delay(2 * subscriberSession)
		case !r.w.weather.subscribers.equal && r.happens("subscribes", 20):
			r.subscribe()
		}
		r.w.sleep(r.pause)
		if len(r.owned) > 0 && !r.full && r.w.rng.IntN(2) == 0 {
			r.consume()
		}
	}
}

// send returns the coordinator's response, or nil if there is none. led reports whether the node
// still led the group's partition when it responded.
func (r *subscriber) send(req kmsg.Request, timeout time.Duration) (resp kmsg.Response, led bool) {
	c, index := r.w.clients, groupfsm.PartitionFor(subscriberGroup, offsetsPartitions)
	n := r.findCoordinator(index)
	resp, _ = c.call(r.name, n, timeout, func(reply func(any)) {
		life := n.life
		n.Coordinators.Groups.Handle(req, handlers.Client{ID: r.name}, func(resp kmsg.Response) {
			if life == n.life {
				t := n.Image.Load().Topic(handlers.OffsetsTopic)
				led = t != nil && r.w.leaderOf(t.Partitions[index].Shard) == n
				reply(resp)
			}
		})
	}).(kmsg.Response)
	if !r.w.calm && r.w.rng.IntN(12) == 0 {
		return nil, false
	}
	return resp, led
}

// findCoordinator returns the leader of the group's partition. During the faults it is sometimes the
// one that a random node names, which may have been deposed.
func (r *subscriber) findCoordinator(index int32) *node {
	w := r.w
	if asked := w.clients.admin.node(); asked != nil && !w.calm && w.rng.IntN(2) == 0 {
		if t := asked.Image.Load().Topic(handlers.OffsetsTopic); t != nil {
			told, err := asked.LeaderOf(t.Partitions[index].Shard)
			if at := slices.IndexFunc(w.nodes, func(n *node) bool { return err == nil && n.serves() && n.ID() == told.ID }); at >= 0 {
				return w.nodes[at]
			}
		}
	}
	return w.clients.pick(handlers.OffsetsTopic, index)
}

// retriable reports whether clients repeat a request after the error.
func retriable(code int16) bool {
	return code == noAnswer || code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code || code == kerr.CoordinatorLoadInProgress.Code
}

func (r *subscriber) fatal(request string, code int16) {
	r.w.failf("%v received %s for %s, which stops a consumer", r, kerr.TypedErrorForCode(code).Message, request)
}

// keep gives up all partitions but the given ones. It reports whether there were any.
func (r *subscriber) keep(kept []groupfsm.TopicPartition) bool {
	before := len(r.owned)
	r.owned = slices.DeleteFunc(r.owned, func(tp groupfsm.TopicPartition) bool {
		if slices.Contains(kept, tp) {
			return false
		}
		r.g.release(r, tp)
		if slices.Contains(subscriberTopics, tp.Topic) {
			r.former, r.formerEpoch = tp, r.epoch
		}
		return true
	})
	return len(r.owned) < before
}

// take begins to consume the assigned partitions.
func (r *subscriber) take(assigned []groupfsm.TopicPartition) {
	for _, tp := range assigned {
		r.g.claim(r, tp)
		if !slices.Contains(r.owned, tp) {
			r.owned = append(r.owned, tp)
		}
	}
	slices.SortFunc(r.owned, groupfsm.TopicPartition.Compare)
}

// lose gives up everything, so that the next heartbeat joins again.
func (r *subscriber) lose() {
	r.keep(nil)
	r.epoch, r.formerEpoch, r.assigned, r.revokeAt, r.full = 0, 0, nil, time.Time{}, true
}

func (r *subscriber) leave() {
	r.keep(nil)
	switch {
	case !r.classic:
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Version, req.Group, req.MemberID, req.MemberEpoch, req.InstanceID = 1, subscriberGroup, r.id, -1, r.instance
		if r.instance != nil {
			req.MemberEpoch = -2
		}
		r.send(req, subscriberTimeout)
	case r.instance == nil && r.id != "":
		r.send(&kmsg.LeaveGroupRequest{Version: 5, Group: subscriberGroup, Members: []kmsg.LeaveGroupRequestMember{{MemberID: r.id}}}, subscriberTimeout)
	}
}

// consume fetches or commits the offset of a partition. Some commits are for a partition that the
// member has given up, with the epoch of that time, like a delayed asynchronous commit.
func (r *subscriber) consume() {
	tp, epoch := r.owned[r.w.rng.IntN(len(r.owned))], r.epoch
	switch dice := r.w.rng.IntN(4); {
	case !slices.Contains(subscriberTopics, tp.Topic):
		return
	case dice == 0:
		r.fetchOffset(tp)
		return
	case dice == 1 && !r.classic && r.formerEpoch > 0 && r.formerEpoch < r.epoch:
		tp, epoch = r.former, r.formerEpoch
		r.w.counts["commit with an old epoch"]++
	}
	offset := r.g.tryCommit(r, tp)
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.MemberID, req.Generation, req.InstanceID = 9, subscriberGroup, r.id, epoch, r.instance
	req.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: tp.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: tp.Partition, Offset: offset, LeaderEpoch: -1}},
	}}
	if resp, _ := r.send(req, subscriberTimeout); resp != nil {
		r.g.answered(offset, resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}
}

func (r *subscriber) fetchOffset(tp groupfsm.TopicPartition) {
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group, group.Topics = subscriberGroup, []kmsg.OffsetFetchRequestGroupTopic{{Topic: tp.Topic, Partitions: []int32{tp.Partition}}}
	if !r.classic {
		group.MemberID, group.MemberEpoch = &r.id, r.epoch
	}
	floor := r.g.acked[tp]
	resp, _ := r.send(&kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{group}}, subscriberTimeout)
	if resp == nil {
		return
	}
	if got := resp.(*kmsg.OffsetFetchResponse).Groups[0]; got.ErrorCode == 0 && got.Topics[0].Partitions[0].ErrorCode == 0 {
		r.g.fetched(tp, floor, got.Topics[0].Partitions[0].Offset)
	}
}
