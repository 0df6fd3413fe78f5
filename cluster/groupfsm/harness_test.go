package groupfsm

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// testTopics is a fixed set of topics; ids repeat the first letter.
type testTopics map[string]int32

func topicID(name string) (id [16]byte) {
	for i := range id {
		id[i] = name[0]
	}
	return id
}

func (t testTopics) Topic(name string) ([16]byte, int32, bool) {
	n, ok := t[name]
	if !ok {
		return [16]byte{}, 0, false
	}
	return topicID(name), n, true
}

func (t testTopics) Name(id [16]byte) (string, bool) {
	for name := range t {
		if topicID(name) == id {
			return name, true
		}
	}
	return "", false
}

func (t testTopics) Names() []string { return slices.Sorted(maps.Keys(t)) }

func (t testTopics) Version() (v uint64) {
	for name, n := range t {
		v += uint64(n) << (name[0] % 16 * 4)
	}
	return v
}

// logged is one record of the test's log; marker: 0 record, 1 commit, 2 abort.
type logged struct {
	Record
	producer int64
	marker   int
}

// op is one thing waiting for its group's turn.
type op struct {
	group string
	run   func() Effects
	// staged is set if run leaves its records in the open batch.
	staged bool
}

// world plays the actor: it queues per group, appends, replays, answers, and
// keeps every timer. With hold set an append stays in flight until settle.
type world struct {
	t       require.TestingT
	cfg     Config
	topics  testTopics
	nowMs   int64
	state   *State
	c       *Coordinator
	log     []logged
	queue   map[string][]op
	flight  map[string]Effects
	hold    bool
	timers  []Timer
	waiting map[uint64]kmsg.Request
	answers map[uint64]kmsg.Response
	order   []uint64
	tokens  uint64
	unique  int
	onApply func(*world, string)

	batching    bool // use Arrive, Stage and Flush, as the actor does
	appends     int
	confirmed   map[uint64]bool // Reply.Confirm by token
	mayDescribe func(string) bool
}

func newWorld(t require.TestingT, cfg Config) *world {
	cfg.EnsureDefaults()
	require.NoError(t, cfg.Validate())
	w := &world{
		t: t, cfg: cfg, nowMs: 1_000_000, state: NewState(),
		topics:  testTopics{"apples": 3, "bananas": 2, "cherries": 1},
		waiting: map[uint64]kmsg.Request{}, answers: map[uint64]kmsg.Response{}, confirmed: map[uint64]bool{},
	}
	w.lead()
	return w
}

// lead starts a leadership on the state as it is.
func (w *world) lead() {
	w.queue, w.flight, w.timers = map[string][]op{}, map[string]Effects{}, nil
	c, fx := NewCoordinator(w.cfg, w.state, w.topics, w.nowMs)
	w.c = c
	w.take("", fx)
}

// failover ends the leadership: what was in flight is lost or applies,
// everything that waits is told to find the new coordinator.
func (w *world) failover(keepInFlight bool) {
	for _, group := range sortedKeys(w.flight) {
		if keepInFlight {
			w.replay(w.flight[group])
		}
	}
	w.take("", w.c.Resign())
	for _, token := range sortedTokens(w.waiting) {
		w.answer(token, ErrorResponse(w.waiting[token], codeNotCoordinator))
	}
	w.lead()
}

func sortedKeys(m map[string]Effects) []string {
	var keys []string
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func sortedTokens(m map[uint64]kmsg.Request) []uint64 {
	var keys []uint64
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func (w *world) answer(token uint64, resp kmsg.Response) {
	req, ok := w.waiting[token]
	require.True(w.t, ok, "token %d answered twice or never asked", token)
	if resp == nil {
		require.Nil(w.t, ErrorResponse(req, 0), "only a foreign request has no response")
		delete(w.waiting, token)
		w.answers[token] = nil
		return
	}
	require.Equal(w.t, req.Key(), resp.Key())
	require.Equal(w.t, req.GetVersion(), resp.GetVersion())
	// The answer must survive its own encoding.
	again := resp.RequestKind().ResponseKind()
	again.SetVersion(resp.GetVersion())
	require.NoError(w.t, again.ReadFrom(resp.AppendTo(nil)))
	delete(w.waiting, token)
	w.answers[token] = resp
	w.order = append(w.order, token)
}

// take carries out effects of a decision.
func (w *world) take(group string, fx Effects) {
	for _, r := range fx.Replies {
		w.answer(r.Token, r.Response)
		w.confirmed[r.Token] = r.Confirm
	}
	w.timers = append(w.timers, fx.Timers...)
	if len(fx.Records) == 0 {
		return
	}
	if group != "" {
		require.Equal(w.t, group, fx.Group)
	}
	require.True(w.t, w.c.Busy(fx.Group))
	require.NotContains(w.t, w.flight, fx.Group, "R21: two appends in flight")
	w.flight[fx.Group] = fx
	w.appends++
	if !w.hold {
		w.settle(fx.Group, 0)
	}
}

func (w *world) replay(fx Effects) {
	producer := NoProducer
	if fx.Transaction != nil {
		producer = fx.Transaction.ProducerID
	}
	for _, r := range fx.Records {
		require.NoError(w.t, w.state.Replay(int64(len(w.log)), producer, r.Key, r.Value))
		w.log = append(w.log, logged{Record: r, producer: producer})
	}
}

// settle ends the append in flight of a group, then gives the next in line
// its turn.
func (w *world) settle(group string, code int16) {
	fx, ok := w.flight[group]
	require.True(w.t, ok)
	delete(w.flight, group)
	if code == codeNone {
		w.replay(fx)
		w.take(group, w.c.Applied(group, w.nowMs))
	} else {
		w.take(group, w.c.Failed(group, code, w.nowMs))
	}
	w.pump(group)
	if w.onApply != nil {
		w.onApply(w, group)
	}
}

func (w *world) pump(group string) {
	for len(w.queue[group]) > 0 && !w.c.Busy(group) {
		next := w.queue[group][0]
		w.queue[group] = w.queue[group][1:]
		w.take(group, next.run())
		if rest := w.queue[group]; next.staged && (len(rest) == 0 || !rest[0].staged) {
			w.take(group, w.c.Flush(group, w.nowMs))
		}
	}
}

func (w *world) turn(group string, run func() Effects) { w.enqueue(op{group, run, false}) }

func (w *world) enqueue(o op) {
	w.queue[o.group] = append(w.queue[o.group], o)
	w.pump(o.group)
}

// ask sends a request through its encoding and returns its token.
func (w *world) ask(client string, req kmsg.Request) uint64 {
	decoded := kmsg.RequestForKey(req.Key())
	decoded.SetVersion(req.GetVersion())
	require.NoError(w.t, decoded.ReadFrom(req.AppendTo(nil)))
	w.tokens++
	w.unique++
	token := w.tokens
	w.waiting[token] = decoded
	call := Call{Token: token, ClientID: client, ClientHost: "/10.0.0.1", Unique: fmt.Sprint(w.unique), NowMs: w.nowMs, MayDescribe: w.mayDescribe}
	if r, ok := decoded.(*heartbeatRequest); ok {
		fx, done := w.c.Arrive(call, r)
		if w.take("", fx); done {
			return token
		}
	}
	staged := w.batching && Batches(decoded)
	run := func() Effects {
		if call.NowMs = w.nowMs; staged {
			return w.c.Stage(call, decoded)
		}
		return w.c.Decide(call, decoded)
	}
	if group, ok := Turn(decoded); ok {
		w.enqueue(op{group, run, staged})
	} else {
		w.take("", run())
	}
	return token
}

// advance moves the clock and fires timers in order.
func (w *world) advance(d time.Duration) {
	end := w.nowMs + d.Milliseconds()
	for {
		i := -1
		for j, t := range w.timers {
			if t.AtMs <= end && (i < 0 || t.AtMs < w.timers[i].AtMs) {
				i = j
			}
		}
		if i < 0 {
			break
		}
		t := w.timers[i]
		w.timers = slices.Delete(w.timers, i, i+1)
		w.nowMs = max(w.nowMs, t.AtMs)
		if t.Batches() {
			w.enqueue(op{t.Group, func() Effects { return w.c.StageTimeout(t, w.nowMs) }, true})
		} else {
			w.turn(t.Group, func() Effects { return w.c.Timeout(t, w.nowMs) })
		}
	}
	w.nowMs = end
}

func (w *world) cleanup() {
	for _, group := range w.c.Groups() {
		if w.c.NeedsCleanup(group, w.nowMs) {
			w.turn(group, func() Effects { return w.c.Cleanup(group, w.nowMs) })
		}
	}
}

func (w *world) marker(producer int64, commit bool) {
	w.state.ReplayMarker(int64(len(w.log)), producer, commit)
	kind := 2
	if commit {
		kind = 1
	}
	w.log = append(w.log, logged{producer: producer, marker: kind})
}

// replayed builds a state from the log alone.
func (w *world) replayed() *State {
	s := NewState()
	for i, r := range w.log {
		if r.marker != 0 {
			s.ReplayMarker(int64(i), r.producer, r.marker == 1)
			continue
		}
		require.NoError(w.t, s.Replay(int64(i), r.producer, r.Key, r.Value))
	}
	return s
}

// checkReplay demands that the log alone gives the same state, and that settled
// groups agree with what the log says.
func (w *world) checkReplay() {
	require.Equal(w.t, w.replayed(), w.state)
	for id, g := range w.c.groups {
		if g.inFlight != nil || g.timers.persist.atMs != 0 || (g.state != Stable && g.state != Empty) {
			continue
		}
		meta := w.state.Metadata(id)
		if meta == nil {
			require.Equal(w.t, Empty, g.state)
			continue
		}
		require.Equal(w.t, g.snapshotMetadata(currentAssignment), meta, "group %s %s", id, g.state)
	}
}

func TestPartitionForIsJavasHash(t *testing.T) {
	// Values of Java's String.hashCode: "" 0, "a" 97, "polygenelubricants"
	// Integer.MIN_VALUE, and a surrogate pair.
	require.Equal(t, int32(0), PartitionFor("", 50))
	require.Equal(t, int32(97%50), PartitionFor("a", 50))
	require.Equal(t, int32(0), PartitionFor("polygenelubricants", 50))
	require.Equal(t, int32(1772899), javaHash("😀"))
	require.Equal(t, int32(99162322), javaHash("hello"))
	// Computed with an independent implementation over UTF-16.
	for group, want := range map[string][2]int32{
		"console-consumer-12345": {158455506, 6},
		"日本":                     {835047, 47},
		"connect-cluster":        {1440343063, 13},
		"Hello World":            {-862545276, 26},
		"orders-😀-group":         {-1835412611, 11},
	} {
		require.Equal(t, want[0], javaHash(group), group)
		require.Equal(t, want[1], PartitionFor(group, 50), group)
	}
}
