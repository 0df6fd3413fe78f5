package txnfsm

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type testTopics map[string]int32

func (t testTopics) Topic(name string) ([16]byte, int32, bool) {
	n, ok := t[name]
	return [16]byte{}, n, ok
}

// op is one thing waiting for its id's turn.
type op func() Effects

// world plays the caller as doc.go demands it: it queues per id, appends, replays, answers,
// brings producer ids, and keeps every timer. Markers are left to the test. With hold set an
// append stays in flight until settle.
type world struct {
	t       require.TestingT
	cfg     Config
	topics  testTopics
	nowMs   int64
	epoch   int32
	state   *State
	c       *Coordinator
	log     []Record
	queue   map[string][]op
	flight  map[string]Effects
	hold    bool
	timers  []Timer
	markers []Markers
	waiting map[uint64]kmsg.Request
	answers map[uint64]kmsg.Response
	order   []uint64
	tokens  uint64
	granted int64
	ends    []End
}

func newWorld(t require.TestingT, cfg Config) *world {
	w := &world{
		t: t, cfg: cfg, nowMs: 1_000_000_000_000, state: NewState(), granted: 1000,
		topics:  testTopics{"a": 3, "b": 2, offsetsTopic: 50, transactionsTopic: 50},
		waiting: map[uint64]kmsg.Request{}, answers: map[uint64]kmsg.Response{},
	}
	w.cfg.EnsureDefaults()
	w.lead()
	return w
}

// lead starts a leadership on the state as it is.
func (w *world) lead() {
	w.epoch++
	w.queue, w.flight, w.timers = map[string][]op{}, map[string]Effects{}, nil
	c, fx := NewCoordinator(w.cfg, w.epoch, w.state, w.topics, w.nowMs)
	require.Empty(w.t, fx.Records)
	w.c = c
	w.take(fx)
}

// failover ends the leadership: what was in flight is lost or applies, everything that waits
// is told to find the new coordinator.
func (w *world) failover(keepInFlight bool) {
	for _, id := range sortedKeys(w.flight) {
		if keepInFlight {
			w.write(w.flight[id].Records...)
		}
	}
	for _, token := range sortedKeys(w.waiting) {
		w.answer(token, ErrorResponse(w.waiting[token], codeNotCoordinator))
	}
	w.lead()
}

func sortedKeys[K ~string | ~uint64, V any](m map[K]V) []K {
	var keys []K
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
	again := req.ResponseKind() // the answer must survive its own encoding
	require.NoError(w.t, again.ReadFrom(resp.AppendTo(nil)))
	delete(w.waiting, token)
	w.answers[token] = again
	w.order = append(w.order, token)
}

// take carries out effects.
func (w *world) take(fx Effects) {
	require.False(w.t, fx.NeedsProducerID)
	for _, r := range fx.Replies {
		w.answer(r.Token, r.Response)
	}
	if fx.Ended != 0 {
		w.ends = append(w.ends, fx.Ended)
	}
	w.timers = append(w.timers, fx.Timers...)
	w.markers = append(w.markers, fx.Markers...)
	if len(fx.Records) == 0 {
		return
	}
	require.True(w.t, w.c.Busy(fx.ID))
	require.NotContains(w.t, w.flight, fx.ID, "R21: two appends in flight")
	w.flight[fx.ID] = fx
	if !w.hold {
		w.settle(fx.ID, codeNone)
	}
}

// call makes a call that may need a producer id.
func (w *world) call(run op) {
	fx := run()
	if fx.NeedsProducerID {
		require.Equal(w.t, Effects{NeedsProducerID: true}, fx, "a trace of what was not decided")
		w.granted++
		w.c.Grant(w.granted)
		fx = run()
	}
	w.take(fx)
}

// write appends records to the log and replays them.
func (w *world) write(records ...Record) {
	for _, r := range records {
		require.NoError(w.t, w.state.Replay(int64(len(w.log)), r.Key, r.Value))
		w.log = append(w.log, r)
	}
}

// settle ends the append in flight of an id.
func (w *world) settle(id string, code int16) {
	fx, ok := w.flight[id]
	require.True(w.t, ok)
	delete(w.flight, id)
	if code == codeNone {
		w.write(fx.Records...)
		w.take(w.c.Applied(id, w.nowMs))
	} else {
		w.take(w.c.Failed(id, code, w.nowMs))
	}
	w.pump(id)
}

func (w *world) pump(id string) {
	for len(w.queue[id]) > 0 && !w.c.Busy(id) {
		next := w.queue[id][0]
		w.queue[id] = w.queue[id][1:]
		w.call(next)
	}
}

func (w *world) turn(id string, run op) {
	w.queue[id] = append(w.queue[id], run)
	w.pump(id)
}

// ask sends a request through its encoding and returns its token.
func (w *world) ask(req kmsg.Request) uint64 {
	decoded := kmsg.RequestForKey(req.Key())
	decoded.SetVersion(req.GetVersion())
	require.NoError(w.t, decoded.ReadFrom(req.AppendTo(nil)))
	w.tokens++
	token := w.tokens
	w.waiting[token] = decoded
	run := func() Effects {
		fx := w.c.Decide(Call{Token: token, NowMs: w.nowMs}, decoded)
		require.Equal(w.t, len(fx.Replies) > 0, fx.Confirm)
		return fx
	}
	if id, ok := Turn(decoded); ok {
		w.turn(id, run)
	} else {
		w.call(run)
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
		w.call(func() Effects { return w.c.Timeout(t, w.nowMs) })
		w.pump(t.ID)
	}
	w.nowMs = end
}

func (w *world) marked(m Markers, partitions ...TopicPartition) {
	w.take(w.c.Marked(m.ID, m.Ordinal, partitions))
	w.pump(m.ID)
	w.take(w.c.Finish(m.ID, w.nowMs))
	w.pump(m.ID)
}

// mark acknowledges all markers that were asked for.
func (w *world) mark() {
	for len(w.markers) > 0 {
		m := w.markers[0]
		w.markers = w.markers[1:]
		w.marked(m, m.Partitions...)
	}
}

func (w *world) cleanup() {
	for _, id := range w.state.IDs() {
		if w.c.NeedsCleanup(id, w.nowMs) {
			w.turn(id, func() Effects { return w.c.Cleanup(id, w.nowMs) })
		}
	}
}

// checkReplay demands that the log gives the same state, also after it was compacted.
func (w *world) checkReplay() {
	whole, compacted := NewState(), NewState()
	last := map[string]int{}
	for i, r := range w.log {
		require.NoError(w.t, whole.Replay(int64(i), r.Key, r.Value))
		last[string(r.Key)] = i
	}
	for i, r := range w.log {
		if last[string(r.Key)] == i && r.Value != nil {
			require.NoError(w.t, compacted.Replay(int64(i), r.Key, r.Value))
		}
	}
	compacted.Advance(int64(len(w.log)))
	require.Equal(w.t, whole, w.state)
	require.Equal(w.t, compacted, w.state)
}
