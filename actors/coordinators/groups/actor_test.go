package groups

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/host"
	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/protocol/batch"
)

const (
	codeCoordinatorLoading int16 = 14
	codeNotCoordinator     int16 = 16
)

// stubLog keeps what the actor asks for; the test answers.
type stubLog struct {
	attached int
	appends  []statelog.Append
	confirms []uint64
}

func (l *stubLog) Attach(*runtime.Ref, int32)               { l.attached++ }
func (l *stubLog) Append(_ *runtime.Ref, a statelog.Append) { l.appends = append(l.appends, a) }

func (l *stubLog) Confirm(_ *runtime.Ref, _, _ int32, token uint64) {
	l.confirms = append(l.confirms, token)
}

// bench is one actor in a fault-free simulation.
type bench struct {
	t   *testing.T
	sim *runtime.Sim
	log *stubLog
	ref *runtime.Ref
	reg *prometheus.Registry
	end int64
}

func newBench(t *testing.T, opts Options) *bench {
	b := &bench{t: t, log: &stubLog{}, reg: prometheus.NewRegistry()}
	b.sim = runtime.NewSim(1, runtime.SimOptions{Policy: runtime.FIFO, TimerRace: -1})
	if opts.Host.Partitions == 0 {
		opts.Host.Partitions = 1
	}
	opts.Host.Log, opts.Metrics = b.log, NewMetrics(b.reg)
	if opts.Topics == nil {
		opts.Topics = simTopics{}
	}
	props, err := Props(opts)
	require.NoError(t, err)
	b.ref, err = b.sim.System().Spawn(props)
	require.NoError(t, err)
	require.True(t, b.sim.RunUntil(100, func() bool { return b.log.attached == 1 }))
	return b
}

// run handles all messages, without letting time pass.
func (b *bench) run() { b.sim.RunUntil(10_000, func() bool { return b.ref.Depth() == 0 }) }

func (b *bench) send(msg any) {
	b.ref.Send(msg)
	b.run()
}

// metric returns the sum of a metric over its labels.
func (b *bench) metric(name string) float64 {
	families, err := b.reg.Gather()
	require.NoError(b.t, err)
	sum := 0.0
	for _, f := range families {
		if f.GetName() == "chronik_coordinator_"+name {
			for _, m := range f.GetMetric() {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// lead restores an empty log and elects the actor.
func (b *bench) lead(epoch int32) {
	b.send(&statelog.Restart{})
	b.send(&statelog.BecomeLeader{Epoch: epoch, Start: b.end})
}

// answer is where a test finds what came back.
type answer struct {
	resp  kmsg.Response
	count int
}

func (a *answer) Reply(resp kmsg.Response) { a.resp, a.count = resp, a.count+1 }

var testClient = host.Client{ID: "client", Host: "host"}

func (b *bench) ask(req kmsg.Request) *answer {
	a := &answer{}
	b.send(requests.NewRequest(req, testClient, a.Reply))
	return a
}

// apply replays the oldest append and reports its outcome.
func (b *bench) apply() {
	a := b.log.appends[0]
	b.log.appends = b.log.appends[1:]
	base := b.end
	b.end += int64(a.Batch.NumRecords())
	b.send(&statelog.Applied{BaseOffset: base, Batch: a.Batch})
	b.send(&statelog.Appended{Token: a.Token, NextOffset: b.end})
}

func commitRequest(group string, offset int64) *kmsg.OffsetCommitRequest {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group = 8, group
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = "orders"
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = offset
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	return r
}

func commitCode(t *testing.T, a *answer) int16 {
	require.Equal(t, 1, a.count)
	return a.resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func fetchRequest(groups ...string) *kmsg.OffsetFetchRequest {
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Version = 8
	for _, group := range groups {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = group
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.Partitions = "orders", []int32{0}
		g.Topics = append(g.Topics, t)
		r.Groups = append(r.Groups, g)
	}
	return r
}

func fetchedOffset(a *answer, i int) int64 {
	return a.resp.(*kmsg.OffsetFetchResponse).Groups[i].Topics[0].Partitions[0].Offset
}

func listRequest() *kmsg.ListGroupsRequest {
	r := kmsg.NewPtrListGroupsRequest()
	r.Version = 5
	return r
}

// TestR7ReadinessAndRole: a follower refuses, a leader that has not replayed
// its log says that it is loading, and then it serves.
func TestR7ReadinessAndRole(t *testing.T) {
	b := newBench(t, Options{})
	require.Equal(t, codeNotCoordinator, commitCode(t, b.ask(commitRequest("g", 1))))
	list := b.ask(listRequest())
	require.Equal(t, int16(0), list.resp.(*kmsg.ListGroupsResponse).ErrorCode, "a follower lists no groups")

	b.send(&statelog.BecomeLeader{Epoch: 3, Start: 2})
	require.Equal(t, codeCoordinatorLoading, commitCode(t, b.ask(commitRequest("g", 1))))
	b.send(&statelog.Restart{})
	require.Equal(t, codeCoordinatorLoading, commitCode(t, b.ask(commitRequest("g", 1))))
	require.Equal(t, codeCoordinatorLoading, b.ask(listRequest()).resp.(*kmsg.ListGroupsResponse).ErrorCode)

	bb := batch.NewBuilder(batch.Options{})
	for range 2 {
		require.NoError(t, bb.Append(1, []byte{0, 99}, nil)) // a record of a newer kind is skipped
	}
	newer, err := bb.AppendTo(nil)
	require.NoError(t, err)
	b.send(&statelog.Applied{Batch: newer})
	b.end = 2
	require.Equal(t, 2.0, b.metric("records_skipped_total"))
	a := b.ask(commitRequest("g", 1))
	require.Zero(t, a.count)
	b.apply()
	require.Equal(t, codeNone, commitCode(t, a))
	require.Equal(t, 1.0, b.metric("offset_commits_total"))
}

// TestListsOutlastALeadership: a node that coordinates nothing lists nothing, also if it
// learns of that while a list waits. An error would fail the list of the whole cluster.
func TestListsOutlastALeadership(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	list := func(end any) {
		t.Helper()
		a := b.ask(listRequest())
		require.Zero(t, a.count)
		b.send(end)
		require.Equal(t, 1, a.count)
		require.Zero(t, a.resp.(*kmsg.ListGroupsResponse).ErrorCode)
	}
	list(&statelog.Confirmed{Token: 1, Code: codeNotCoordinator})
	list(&statelog.Resign{Epoch: 1})
}

// TestR21OneAppendInFlightPerGroup: requests of a group wait in order, other
// groups do not, and answers come only after the record has applied, in
// whichever order the outcome and the record arrive.
func TestR21OneAppendInFlightPerGroup(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	first, second, other := b.ask(commitRequest("g", 1)), b.ask(commitRequest("g", 2)), b.ask(commitRequest("h", 3))
	require.Len(t, b.log.appends, 2)
	a := b.log.appends[0]
	b.send(&statelog.Appended{Token: a.Token, NextOffset: 1})
	require.Zero(t, first.count, "answered before the record applied")
	b.send(&statelog.Applied{BaseOffset: 0, Batch: a.Batch})
	require.Equal(t, codeNone, commitCode(t, first))
	require.Len(t, b.log.appends, 3, "the next of the group has its turn")

	b.end, b.log.appends = 1, b.log.appends[1:]
	b.send(&statelog.Appended{Token: b.log.appends[1].Token, Code: 19})
	require.Equal(t, codeCoordinatorNotAvailable, commitCode(t, second))
	require.Equal(t, 1.0, b.metric("appends_refused_total"))
	b.apply()
	require.Equal(t, codeNone, commitCode(t, other))
	b.send(&statelog.Appended{Token: a.Token, Code: 19}) // a repeated outcome changes nothing
	require.Equal(t, 1, first.count)
}

// TestR21NewEpochDropsPending: everything that waits is told, late outcomes of
// the old epoch are ignored, old roles as well.
func TestR21NewEpochDropsPending(t *testing.T) {
	for _, end := range []any{&statelog.Resign{Epoch: 5}, &statelog.BecomeLeader{Epoch: 6}} {
		b := newBench(t, Options{})
		b.lead(5)
		inFlight, queued := b.ask(commitRequest("g", 1)), b.ask(commitRequest("g", 2))
		read := b.ask(fetchRequest("g"))
		join := kmsg.NewPtrJoinGroupRequest()
		join.Version, join.Group, join.SessionTimeoutMillis, join.ProtocolType = 3, "h", 10000, "consumer"
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		parked := b.ask(join)
		b.send(&statelog.Resign{Epoch: 4})
		b.send(&statelog.BecomeLeader{Epoch: 5})
		require.Zero(t, inFlight.count+queued.count+read.count+parked.count, "old news ended the leadership")
		b.send(end)
		require.Equal(t, codeNotCoordinator, commitCode(t, inFlight))
		require.Equal(t, codeNotCoordinator, commitCode(t, queued))
		require.Equal(t, codeNotCoordinator, read.resp.(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode)
		require.Equal(t, codeNotCoordinator, parked.resp.(*kmsg.JoinGroupResponse).ErrorCode)
		b.send(&statelog.Appended{Token: b.log.appends[0].Token, NextOffset: 1})
		b.send(&statelog.Confirmed{Token: b.log.confirms[0]})
		require.Equal(t, 1, inFlight.count+0)
		require.Equal(t, 1, read.count)
	}
}

// TestR7ReadsShareOneConfirmation: reads that come while the log is asked wait
// for the next question, and a read waits for the state to catch up.
func TestR7ReadsShareOneConfirmation(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	a := b.ask(commitRequest("g", 7))
	one := b.ask(fetchRequest("g", "h"))
	two, three := b.ask(fetchRequest("g")), b.ask(listRequest())
	require.Len(t, b.log.confirms, 1)
	b.send(&statelog.Confirmed{Token: b.log.confirms[0], NextOffset: 1})
	require.Zero(t, one.count, "the log is ahead of the state")
	b.apply()
	require.Equal(t, codeNone, commitCode(t, a))
	require.Zero(t, one.count, "the second group of the request was asked for later")
	require.Len(t, b.log.confirms, 2)
	b.send(&statelog.Confirmed{Token: b.log.confirms[1], NextOffset: 1})
	require.Equal(t, int64(7), fetchedOffset(one, 0))
	require.Equal(t, int64(-1), fetchedOffset(one, 1))
	require.Equal(t, int64(7), fetchedOffset(two, 0))
	require.Len(t, three.resp.(*kmsg.ListGroupsResponse).Groups, 1)

	four := b.ask(fetchRequest("g"))
	b.send(&statelog.Confirmed{Token: b.log.confirms[2], Code: codeNotCoordinator})
	require.Equal(t, codeNotCoordinator, four.resp.(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode)
}

// Goal: a consumer that cannot be told its offsets now asks again. Java's before 3.9 end with
// COORDINATOR_NOT_AVAILABLE here. Method: the log does not confirm the leadership, and then
// the actor is gone.
func TestReadsOfOffsetsAreRepeated(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	code := func(a *answer) int16 {
		require.Equal(t, 1, a.count)
		return a.resp.(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode
	}
	a := b.ask(fetchRequest("g"))
	b.send(&statelog.Confirmed{Token: b.log.confirms[0], Code: codeCoordinatorNotAvailable})
	require.Equal(t, codeNotCoordinator, code(a))
	b.ref.Stop()
	b.sim.RunUntil(1000, func() bool { return b.ref.Err() != nil })
	require.Equal(t, codeNotCoordinator, code(b.ask(fetchRequest("g"))))
}

// Goal: members outlive a coordinator that has yet to read its log. Some clients take an
// error of a heartbeat for the end of their membership, and Java's do not expect
// COORDINATOR_LOAD_IN_PROGRESS when they wait for their assignment.
func TestMembersWaitForALoadingCoordinator(t *testing.T) {
	b := newBench(t, Options{})
	b.send(&statelog.BecomeLeader{Epoch: 1, Start: 1})
	sync := b.ask(kmsg.NewPtrSyncGroupRequest()).resp.(*kmsg.SyncGroupResponse)
	require.Equal(t, kerr.RebalanceInProgress.Code, sync.ErrorCode)
	require.Zero(t, b.ask(kmsg.NewPtrHeartbeatRequest()).resp.(*kmsg.HeartbeatResponse).ErrorCode)
}

func TestRequestsOfOtherPartitionsAreRefused(t *testing.T) {
	b := newBench(t, Options{Host: host.Options{Partitions: 50, Partition: groupfsm.PartitionFor("g", 50)}})
	b.lead(1)
	require.NotEqual(t, groupfsm.PartitionFor("g", 50), groupfsm.PartitionFor("other", 50))
	require.Equal(t, codeNotCoordinator, commitCode(t, b.ask(commitRequest("other", 1))))
	require.Zero(t, b.ask(commitRequest("g", 1)).count)
}

func TestTooManyWaitingRequestsAreRefused(t *testing.T) {
	b := newBench(t, Options{Host: host.Options{MaxWaiting: 2}})
	b.lead(1)
	one, two := b.ask(commitRequest("g", 1)), b.ask(commitRequest("g", 2))
	require.Equal(t, codeCoordinatorNotAvailable, commitCode(t, b.ask(commitRequest("g", 3))))
	b.apply()
	b.apply()
	require.Equal(t, codeNone, commitCode(t, one))
	require.Equal(t, codeNone, commitCode(t, two))
}

// TestStopAnswersEverything: nobody is left waiting by an orderly stop.
func TestStopAnswersEverything(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	a := b.ask(commitRequest("g", 1))
	b.ref.Stop()
	b.sim.RunUntil(1000, func() bool { return b.ref.Err() != nil })
	require.Equal(t, codeNotCoordinator, commitCode(t, a))
	late := b.ask(commitRequest("g", 2))
	require.Equal(t, codeCoordinatorNotAvailable, commitCode(t, late))
}

// An epoch may begin again after a Resign, and in a leadership of a higher
// number; then nothing of the time before is in flight. Repetitions change nothing.
func TestLeadershipBeginsAgainInItsEpoch(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(3)
	pending := b.ask(commitRequest("g", 1))
	b.send(&statelog.BecomeLeader{Epoch: 3})
	require.Zero(t, pending.count, "a repetition")
	b.send(&statelog.Resign{Epoch: 3})
	require.Equal(t, codeNotCoordinator, commitCode(t, pending))
	b.send(&statelog.BecomeLeader{Epoch: 3, Start: b.end, Leadership: 1})
	pending = b.ask(commitRequest("g", 2))
	require.Zero(t, pending.count, "it leads again")
	require.EqualValues(t, 1, b.log.appends[len(b.log.appends)-1].Leadership)
	b.send(&statelog.BecomeLeader{Epoch: 3, Start: b.end, Leadership: 2})
	require.Equal(t, codeNotCoordinator, commitCode(t, pending))
	b.send(&statelog.BecomeLeader{Epoch: 2, Leadership: 3})
	require.Zero(t, b.ask(commitRequest("g", 3)).count, "an older epoch changes nothing")
}

// TestGapsInTheLog: what compaction has removed is no gap, and with a real one the
// actor does not serve from what it has.
func TestGapsInTheLog(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	b.ask(commitRequest("g", 9))
	batch0 := b.log.appends[0].Batch
	b.apply()

	o := newBench(t, Options{})
	o.send(&statelog.Restart{Start: 2})
	o.send(&statelog.Applied{BaseOffset: 2, Batch: batch0})
	o.send(&statelog.Applied{BaseOffset: 2, Batch: batch0}) // a repetition is ignored
	o.send(&statelog.BecomeLeader{Epoch: 2, Start: 3})
	a := o.ask(fetchRequest("g"))
	o.send(&statelog.Confirmed{Token: o.log.confirms[0], NextOffset: 3})
	require.Equal(t, int64(9), fetchedOffset(a, 0))

	o.send(&statelog.Applied{BaseOffset: 6, Removed: 3, Batch: batch0})
	o.send(&statelog.BecomeLeader{Epoch: 3, Start: 7})
	o.ask(commitRequest("g", 10))
	require.Len(t, o.log.appends, 1)

	o.send(&statelog.Applied{BaseOffset: 8, Batch: batch0})
	require.Equal(t, codeNotCoordinator, commitCode(t, o.ask(commitRequest("g", 10))))
	o.send(&statelog.Restart{})
	o.send(&statelog.BecomeLeader{Epoch: 4, Start: 1})
	require.Equal(t, codeCoordinatorLoading, commitCode(t, o.ask(commitRequest("g", 10))))
	o.send(&statelog.Applied{BaseOffset: 0, Batch: batch0})
	a = o.ask(fetchRequest("g"))
	o.send(&statelog.Confirmed{Token: o.log.confirms[1], NextOffset: 1})
	require.Equal(t, int64(9), fetchedOffset(a, 0))
}

// deletable is a topic until it is gone.
type deletable struct {
	simTopics

	gone bool
}

func (d *deletable) Topic(name string) (id [16]byte, partitions int32, ok bool) {
	if d.gone {
		return id, 0, false
	}
	return d.simTopics.Topic(name)
}

// TestSweepExpiresAndTopicsVanish: the leader's sweep writes tombstones, and
// deleted topics take offsets along.
func TestSweepExpiresAndTopicsVanish(t *testing.T) {
	topics := &deletable{}
	b := newBench(t, Options{Topics: topics, SweepInterval: time.Minute, Groups: groupfsm.Config{OffsetsRetention: time.Hour}})
	b.lead(1)
	b.ask(commitRequest("g", 1))
	b.apply()
	require.True(t, b.sim.RunUntil(100_000, func() bool { return len(b.log.appends) > 0 }))
	require.Equal(t, int32(1), b.log.appends[0].Batch.NumRecords())
	b.apply()
	b.ask(commitRequest("g", 1))
	b.apply()
	topics.gone = true
	b.send(&TopicsDeleted{Names: []string{"orders"}})
	require.Len(t, b.log.appends, 1)
	b.apply()
	a := b.ask(listRequest())
	b.send(&statelog.Confirmed{Token: b.log.confirms[0], NextOffset: b.end})
	require.Empty(t, a.resp.(*kmsg.ListGroupsResponse).Groups)
}

// TestTopicsThatWentWithoutALeader: what was committed for a topic that was deleted while
// nobody led goes with the next leadership, once it is sure that it knows all topics.
func TestTopicsThatWentWithoutALeader(t *testing.T) {
	topics, confirm := &deletable{}, []func(){}
	b := newBench(t, Options{Topics: topics, ConfirmTopics: func(done func()) { confirm = append(confirm, done) }})
	b.lead(1)
	b.ask(commitRequest("g", 1))
	b.apply()
	b.send(&statelog.Resign{Epoch: 1})
	topics.gone = true
	b.send(&TopicsDeleted{Names: []string{"orders"}})
	b.send(&statelog.BecomeLeader{Epoch: 2, Start: b.end, Leadership: 1})
	require.Len(t, confirm, 2)
	confirm[0]() // of the leadership before
	b.run()
	require.Empty(t, b.log.appends)
	confirm[1]()
	b.run()
	require.Len(t, b.log.appends, 1)
	b.apply()
	a := b.ask(listRequest())
	b.send(&statelog.Confirmed{Token: b.log.confirms[0], NextOffset: b.end})
	require.Empty(t, a.resp.(*kmsg.ListGroupsResponse).Groups)
}

// TestTransactionalBatches: offsets of a transaction go out under its producer,
// stay pending on every replica, and become committed by the marker.
func TestTransactionalBatches(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.Group, r.TransactionalID, r.ProducerID, r.ProducerEpoch = 3, "g", "txn", 77, 2
	tp := kmsg.NewTxnOffsetCommitRequestTopic()
	tp.Topic = "orders"
	tp.Partitions = []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5}}
	r.Topics = append(r.Topics, tp)
	a := b.ask(r)
	w := b.log.appends[0]
	require.Equal(t, &groupfsm.Transaction{ID: "txn", ProducerID: 77, ProducerEpoch: 2}, w.Transaction)
	require.True(t, w.Batch.IsTransactional())
	require.Equal(t, int64(77), w.Batch.ProducerID())
	require.Equal(t, int16(2), w.Batch.ProducerEpoch())
	require.Equal(t, int32(-1), w.Batch.BaseSequence())
	b.apply()
	require.Equal(t, 1, a.count)
	fetch := fetchRequest("g")
	pending := b.ask(fetch)
	b.send(&statelog.Confirmed{Token: b.log.confirms[0], NextOffset: b.end})
	require.Equal(t, int64(-1), fetchedOffset(pending, 0))
	marker := batch.AppendMarker(nil, batch.Marker{ProducerID: 77, ProducerEpoch: 2, Commit: true, TimestampMs: 1})
	b.send(&statelog.Applied{BaseOffset: b.end, Batch: marker})
	b.end++
	committed := b.ask(fetch)
	b.send(&statelog.Confirmed{Token: b.log.confirms[1], NextOffset: b.end})
	require.Equal(t, int64(5), fetchedOffset(committed, 0))
}

// TestMetricsCountGroupsByState follows a group through the gauges.
func TestMetricsCountGroupsByState(t *testing.T) {
	told := []int{}
	b := newBench(t, Options{OnStatus: func(partition int32, groups []groupfsm.Status) {
		require.Zero(t, partition)
		told = append(told, len(groups))
	}})
	b.lead(1)
	b.ask(commitRequest("g", 1))
	b.apply()
	gauge := func() float64 { return b.metric("groups") }
	require.True(t, b.sim.RunUntil(1000, func() bool { return gauge() == 1 }))
	require.Equal(t, []int{0, 0}, told, "it has no members")
	b.send(&statelog.Resign{Epoch: 1})
	require.Zero(t, gauge())
	require.Len(t, told, 3)
}

// TestRouterSplitsAndMerges: each group goes to its own partition, the answers
// come back as one, and groups of other nodes are refused.
func TestRouterSplitsAndMerges(t *testing.T) {
	b := newBench(t, Options{Host: host.Options{Partitions: 50, Partition: groupfsm.PartitionFor("g", 50)}})
	b.lead(1)
	router := &host.Router{Protocol: requests, Partitions: func() int32 { return 50 }, Lookup: func(p int32) *runtime.Ref {
		if p == groupfsm.PartitionFor("g", 50) {
			return b.ref
		}
		return nil
	}}
	send := func(req kmsg.Request) *answer {
		a := &answer{}
		router.Send(req, testClient, a.Reply)
		b.run()
		return a
	}
	a := send(commitRequest("g", 4))
	b.apply()
	require.Equal(t, codeNone, commitCode(t, a))
	require.Equal(t, codeNotCoordinator, commitCode(t, send(commitRequest("other", 4))))

	a = send(fetchRequest("other", "g"))
	b.send(&statelog.Confirmed{Token: b.log.confirms[0], NextOffset: b.end})
	require.Equal(t, 1, a.count)
	require.Equal(t, codeNotCoordinator, a.resp.(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode)
	require.Equal(t, int64(4), fetchedOffset(a, 1))

	a = send(listRequest())
	b.send(&statelog.Confirmed{Token: b.log.confirms[1], NextOffset: b.end})
	require.Len(t, a.resp.(*kmsg.ListGroupsResponse).Groups, 1)
	require.Equal(t, 1, send(kmsg.NewPtrDescribeGroupsRequest()).count, "no groups: an empty answer")
	nobody := &host.Router{Protocol: requests, Partitions: func() int32 { return 50 }, Lookup: func(int32) *runtime.Ref { return nil }}
	empty := &answer{}
	nobody.Send(listRequest(), testClient, empty.Reply)
	require.Equal(t, 1, empty.count)
}

func TestOptionsAreChecked(t *testing.T) {
	for _, bad := range []Options{
		{Host: host.Options{Partition: 1, Partitions: 1, Log: &stubLog{}}, Topics: simTopics{}},
		{Host: host.Options{Partitions: 1}, Topics: simTopics{}},
		{Host: host.Options{Partitions: 1, Log: &stubLog{}}},
		{Host: host.Options{Partitions: 1, Log: &stubLog{}}, Topics: simTopics{}, Groups: groupfsm.Config{MaxGroupSize: -1}},
	} {
		_, err := Props(bad)
		require.Error(t, err)
	}
}

// TestMemberIDsEndInAUUID checks what clients see as a member id.
func TestMemberIDsEndInAUUID(t *testing.T) {
	b := newBench(t, Options{})
	b.lead(1)
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.SessionTimeoutMillis, join.ProtocolType = 9, "h", 10000, "consumer"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	one, two := b.ask(join), b.ask(join)
	id := one.resp.(*kmsg.JoinGroupResponse).MemberID
	require.Regexp(t, `^client-[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`, id)
	require.NotEqual(t, id, two.resp.(*kmsg.JoinGroupResponse).MemberID)
}

// Goal: members live by how much time passes, not by what the machine's clock shows.
// Method: a group of one member while the clock is set five hours ahead, where the
// leadership begins, back, and an hour behind.
func TestSessionsOutliveAClockThatIsSet(t *testing.T) {
	b := newBench(t, Options{})
	set := func(off time.Duration) { b.sim.SetClock(b.sim.System(), off) }
	set(5 * time.Hour)
	b.lead(1)
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "g", "consumer", 10_000, 10_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	joined := b.ask(join)
	set(0)
	b.sim.RunFor(5*time.Second, 100_000)
	require.Equal(t, 1, joined.count, "a rebalance ends")
	member := joined.resp.(*kmsg.JoinGroupResponse).MemberID
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = "g", member, 1
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member}}
	synced := b.ask(sync)
	b.apply()
	require.Zero(t, synced.resp.(*kmsg.SyncGroupResponse).ErrorCode)
	beat := func() int16 {
		r := kmsg.NewPtrHeartbeatRequest()
		r.Group, r.MemberID, r.Generation = "g", member, 1
		return b.ask(r).resp.(*kmsg.HeartbeatResponse).ErrorCode
	}
	for _, off := range []time.Duration{-time.Hour, 5 * time.Hour, 0} {
		set(off)
		b.sim.RunFor(5*time.Second, 100_000)
		require.Zero(t, beat(), "clock off by %v", off)
	}
	set(-time.Hour)
	b.sim.RunFor(31*time.Second, 100_000)
	require.Equal(t, kerr.UnknownMemberID.Code, beat(), "who is silent is out")
}

// Goal: offsets live by when they were committed, not by what the machine's clock showed
// when the leadership began. Method: a leadership that begins 30 days behind, as on a
// machine that slept or has no clock of its own, the next one, and a clock that is ahead
// for a while.
func TestOffsetsOutliveAClockThatIsSet(t *testing.T) {
	b := newBench(t, Options{SweepInterval: time.Minute, Groups: groupfsm.Config{OffsetsRetention: time.Hour}})
	const month = 30 * 24 * time.Hour
	set := func(off time.Duration) { b.sim.SetClock(b.sim.System(), off) }
	set(-month)
	b.lead(1)
	set(0)
	b.ask(commitRequest("g", 1))
	b.apply()
	b.send(&statelog.BecomeLeader{Epoch: 2, Start: b.end})
	for _, off := range []time.Duration{0, month, -month} {
		set(off)
		b.sim.RunFor(5*time.Minute, 100_000)
		require.Empty(t, b.log.appends, "clock off by %v", off)
	}
	set(0)
	b.sim.RunFor(time.Hour, 100_000)
	require.Len(t, b.log.appends, 1, "the commit has expired")
}

// Goal: a machine's clock that is wrong ends no offset, also if the leadership began before the
// node knew the time of day from the others. Method: the clock is a month ahead all the time.
func TestOffsetsOutliveAClockThatStaysWrong(t *testing.T) {
	const month = 30 * 24 * time.Hour
	var b *bench
	wrong, settled := time.Duration(0), true
	b = newBench(t, Options{
		SweepInterval: time.Minute, Groups: groupfsm.Config{OffsetsRetention: time.Hour},
		Host: host.Options{Latest: func() time.Time { return b.sim.Now().Add(wrong) }, Settled: func() bool { return settled }},
	})
	b.lead(1)
	b.ask(commitRequest("g", 1))
	b.apply()
	wrong, settled = month, false
	b.sim.SetClock(b.sim.System(), month)
	b.send(&statelog.BecomeLeader{Epoch: 2, Start: b.end})
	b.sim.SetClock(b.sim.System(), 0)
	settled = true
	b.sim.RunFor(5*time.Minute, 100_000)
	require.Empty(t, b.log.appends)
	b.sim.RunFor(time.Hour, 100_000)
	require.Len(t, b.log.appends, 1, "the commit has expired")
}
