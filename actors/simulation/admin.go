package simulation

import (
	"fmt"
	"time"

	"chronik/actors/control/metadata"
	"chronik/actors/serve/handlers"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/wal/partlog"
)

// The workload's topics. Records of topicTrimmed are removed by retention and DeleteRecords.
const (
	topicPlain      = "plain"
	topicTrimmed    = "trimmed"
	topicTable      = "table" // compacted
	topicIdle       = "idle"  // its few records stay in spill files
	topicPartitions = 2
	idlePartitions  = 6
	// retainedBytes is the retention.bytes of topicTrimmed.
	retainedBytes = 3000
)

// admin creates and deletes topics and deletes records.
type admin struct {
	c     *clients
	name  string
	brief int                 // counts the short-lived topics
	names map[[16]byte]string // of all topics that it has tried to create, by ID
	// trimmed is the highest offset below which it has asked to delete records, by partition.
	trimmed [topicPartitions]int64
}

func newAdmin(c *clients) *admin { return &admin{c: c, name: "admin", names: map[[16]byte]string{}} }

// node returns a node that serves, nil if none does.
func (a *admin) node() *node {
	w := a.c.w
	first := w.rng.IntN(len(w.nodes))
	for i := range w.nodes {
		n := w.nodes[(first+i)%len(w.nodes)]
		if n.serves() {
			return n
		}
	}
	return nil
}

// create ensures that a topic exists, then calls then.
func (a *admin) create(name string, partitions int, overrides []metafsm.Override, then func()) {
	again := func() {
		a.c.w.sim.After(100*time.Millisecond, a.name, func() { a.create(name, partitions, overrides, then) })
	}
	n := a.node()
	if n == nil {
		again()
		return
	}
	if n.Image.Load().Topic(name) != nil {
		then()
		return
	}
	plan, err := placement.NewPlanner(n.Image.Load(), params).Topic(placement.Request{
		Partitions: partitions, Factor: -1, Internal: isInternal(name),
	})
	if err != nil || len(plan.NewShards) > 0 {
		again()
		return
	}
	var id metafsm.TopicID
	for i := range id {
		id[i] = byte(1 + a.c.w.rng.IntN(255))
	}
	a.names[id] = name
	a.change(n, &metafsm.CreateTopic{
		Name: name, ID: id, Internal: isInternal(name), Factor: plan.Factor, FollowsTarget: plan.FollowsTarget,
		Shards: plan.Shards, Overrides: overrides, Terms: metafsm.TermsOf(n.Image.Load(), n.Leaders.Terms()),
	}, again)
}

func isInternal(name string) bool {
	return name == handlers.OffsetsTopic || name == handlers.TransactionsTopic
}

// prepare creates the workload's topics, once the cluster has the feature level that transactions
// need.
func (a *admin) prepare(then func()) {
	if n := a.node(); a.c.w.weather.transactions && (n == nil || n.Image.Load().Level() < metafsm.MaxLevel) {
		a.c.w.sim.After(100*time.Millisecond, a.name, func() { a.prepare(then) })
		return
	}
	compacted := []metafsm.Override{{Key: "cleanup.policy", Value: "compact"}, {Key: "min.cleanable.dirty.ratio", Value: "0"}}
	topics := []topicSpec{
		{handlers.OffsetsTopic, offsetsPartitions, compacted},
		{topicPlain, topicPartitions, []metafsm.Override{{Key: "retention.ms", Value: "3600000"}}}, // less than the injected clock errors
		{topicTrimmed, topicPartitions, []metafsm.Override{{Key: "retention.bytes", Value: fmt.Sprint(retainedBytes)}}},
	}
	if a.c.w.weather.compact {
		topics = append(topics, topicSpec{topicTable, 1, []metafsm.Override{compacted[0], {Key: "delete.retention.ms", Value: "100"}, compacted[1]}})
	}
	if a.c.w.weather.rot {
		topics = append(topics, topicSpec{topicIdle, idlePartitions, nil})
	}
	if a.c.w.weather.transactions {
		var input []metafsm.Override
		if a.c.w.weather.compact {
			input = compacted
		}
		topics = append(topics,
			topicSpec{handlers.TransactionsTopic, txnPartitions, compacted}, topicSpec{topicInput, topicPartitions, input}, topicSpec{topicCopies, topicPartitions, nil})
	}
	for _, h := range a.c.keyed.histories {
		topics = append(topics, topicSpec{h.topic, 1, h.overrides()})
	}
	a.createAll(topics, then)
}

// topicSpec is a topic to create.
type topicSpec struct {
	name       string
	partitions int
	overrides  []metafsm.Override
}

func (a *admin) createAll(topics []topicSpec, then func()) {
	if len(topics) == 0 {
		then()
		return
	}
	t := topics[0]
	a.create(t.name, t.partitions, t.overrides, func() { a.createAll(topics[1:], then) })
}

// change proposes a command at a node and calls then regardless of the outcome, even if the node
// exits.
func (a *admin) change(n *node, cmd metafsm.Command, then func()) {
	done := false
	once := func() {
		if !done {
			done = true
			then()
		}
	}
	a.c.w.guarded(n, func() { n.Client().Go(cmd, func(metadata.Reply) { once() }) })
	a.c.w.sim.After(4*time.Second, a.name, once)
}

func (a *admin) turn() {
	w := a.c.w
	if w.stopped || w.err != nil {
		return
	}
	again := func() { w.sim.After(w.delay(400*time.Millisecond), a.name, a.turn) }
	switch dice := w.rng.IntN(6); {
	case dice < 4:
		a.trim(int32(w.rng.IntN(topicPartitions)))
		again()
	case dice == 4 && a.brief < 4:
		a.brief++
		a.create(fmt.Sprintf("brief%d", a.brief), 2, nil, func() {
			w.counts["topic created"]++
			a.write(fmt.Sprintf("brief%d", a.brief))
			again()
		})
	default:
		a.remove(again)
	}
}

// write produces records to a topic that will be deleted.
func (a *admin) write(topic string) {
	for index := range int32(2) {
		s := &stream{c: a.c, name: fmt.Sprintf("producer/%s/%d", topic, index), topic: topic, index: index, id: -1}
		a.c.streams = append(a.c.streams, s)
		a.c.w.sim.Go(s.name, s.turn)
	}
}

func (a *admin) remove(then func()) {
	n := a.node()
	if n == nil {
		then()
		return
	}
	for i := 1; i <= a.brief; i++ {
		if t := n.Image.Load().Topic(fmt.Sprintf("brief%d", i)); t != nil {
			a.c.w.counts["topic deleted"]++
			for _, s := range a.c.streams {
				s.ended = s.ended || s.topic == t.Name
			}
			a.change(n, &metafsm.DeleteTopic{Name: t.Name, ID: t.ID}, then)
			return
		}
	}
	then()
}

// trim deletes the first records of a partition, or all of them.
func (a *admin) trim(index int32) {
	n := a.c.pick(topicTrimmed, index)
	a.c.ask(a.name, n, time.Second, func(reply func(any)) {
		h, l, e := n.find(topicTrimmed, index)
		if e != nil {
			return
		}
		v := l.View()
		to := v.HighWatermark()
		if a.c.w.rng.IntN(2) == 0 {
			to = v.LogStart() + a.c.w.rng.Int64N(max(1, to-v.LogStart()))
		}
		a.trimmed[index] = max(a.trimmed[index], to)
		o := a.c.newOp(n, reply)
		o.Partition, o.Control = h.ID, entry.AdvanceLogStart{Partition: h.ID, Offset: to}
		o.Timeout = time.Second
		h.Queue.Send(&o.Op)
	}, func(x any, ok bool) {
		if o, _ := x.(outcome); ok && o.e == nil {
			a.c.w.counts["records deleted"]++
		}
	})
}

// checkStart checks that the log start advanced only through DeleteRecords or as far as retention
// allows. [history.check] does the same for the keyed workload.
func (a *admin) checkStart(topic string, index int32, v *partlog.View) {
	start := v.LogStart()
	if start == 0 || topic == topicChangelog || topic == topicJournal || topic == topicTrimmed && start <= a.trimmed[index] {
		return
	}
	var read partlog.Read
	defer read.Release()
	if err := v.Read(&read, start, retainedBytes, true, v.HighWatermark()); topic != topicTrimmed || err != nil || !read.Cut && read.Bytes < retainedBytes {
		a.c.w.failf("%s/%d: records below %d were deleted and not due, %d bytes are left: %v", topic, index, start, read.Bytes, err)
	}
}
