package txnfsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// history drives a world with random clients, and a naive model of the partitions that they
// write to.
type history struct {
	*world
	rt      *rapid.T
	clients []*client
	parts   map[TopicPartition]*part
	txns    []*txn
	holder  map[string]*client   // who was last told that an id is its own
	users   map[Producer]*client // who was ever told to use a producer
	pending map[uint64]func(kmsg.Response)
	read    int                     // answers given to clients so far
	checked int                     // records of the log checked so far
	ending  map[string]*Transaction // ids in PREPARE, by those
	late    []batch                 // allowed, and on their way to their partitions
	letters []letter                // markers
	acks    []letter
	ordinal map[int64]uint64 // of a producer's last markers
}

// client is a producer. Two share each transactional id.
type client struct {
	id      string
	epochs  bool // whether its epoch rises with each transaction (KIP-890)
	p       Producer
	txn     *txn
	waits   bool // for an answer
	landing int  // writes that are on their way to their partition
	end     *bool
}

// txn is one transaction as its client sees it.
type txn struct {
	wrote   map[TopicPartition]bool
	outcome map[TopicPartition]bool
	told    *bool
	broken  bool // something was refused: it may only be aborted
}

// part is a partition's leader: it knows producers by their epoch and last marker, and lets
// a transaction begin only if no marker has come since its coordinator was asked (R23).
type part struct {
	producers map[int64]*writer
}

type writer struct {
	epoch   int16
	open    *txn
	ordinal uint64
	markers int
	coord   int32
}

// letter is a marker on its way, or its acknowledgement.
type letter struct {
	Markers
	to TopicPartition
}

// batch is on its way to its partition, which was allowed when it had seen so many markers.
type batch struct {
	by    *client
	p     Producer
	txn   *txn
	to    TopicPartition
	guard int
}

func (h *history) writer(tp TopicPartition, id int64) *writer {
	if h.parts[tp] == nil {
		h.parts[tp] = &part{producers: map[int64]*writer{}}
	}
	if h.parts[tp].producers[id] == nil {
		h.parts[tp].producers[id] = &writer{}
	}
	return h.parts[tp].producers[id]
}

func TestHistories(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) { runHistory(rt) })
}

// runHistory runs random transactions of old and new clients, of which some fence others, with
// refused appends, lost answers, markers and acknowledgements, timeouts, failovers, and epochs that
// run out. It demands that
//
//   - a transaction ends in all its partitions alike, and as its client was told;
//   - an id stays in PREPARE until all partitions have the marker, and none does for ever;
//   - who was told that somebody else has the id, succeeds in nothing;
//   - nobody is told to use a producer that another client has used;
//   - ordinals rise;
//   - the log gives the live state, also when it was compacted;
//   - each request is answered once.
func runHistory(rt *rapid.T) {
	h := &history{
		world: newWorld(rt, Config{IDExpiration: time.Minute}), rt: rt, parts: map[TopicPartition]*part{}, holder: map[string]*client{},
		users: map[Producer]*client{}, pending: map[uint64]func(kmsg.Response){}, ordinal: map[int64]uint64{}, ending: map[string]*Transaction{},
	}
	h.hold = rapid.Bool().Draw(rt, "hold")
	if epoch := int16(rapid.SampledFrom([]int{0, 32763, 32765}).Draw(rt, "epoch")); epoch > 0 {
		h.write(record("t", initialized(Producer{7, epoch}, unsetProducer, 1000, h.nowMs)))
	}
	for i := range 4 {
		h.clients = append(h.clients, &client{id: []string{"t", "t", "u", "u"}[i], epochs: i%2 == 0, p: unsetProducer, txn: h.begin()})
	}
	for i := range rapid.SampledFrom([]int{30, 300, 300}).Draw(rt, "steps") {
		h.step()
		h.deliver()
		h.check()
		if i%20 == 0 {
			h.checkReplay()
		}
	}
	h.finish()
}

func (h *history) begin() *txn {
	t := &txn{wrote: map[TopicPartition]bool{}, outcome: map[TopicPartition]bool{}}
	h.txns = append(h.txns, t)
	return t
}

func (h *history) step() {
	cl := h.clients[rapid.IntRange(0, len(h.clients)-1).Draw(h.rt, "client")]
	switch what := rapid.IntRange(0, 15).Draw(h.rt, "what"); what {
	case 0, 1, 2, 3:
		h.produce(cl)
	case 4, 5:
		h.endTxn(cl)
	case 6:
		h.init(cl)
	case 7, 8:
		h.settleOne()
	case 9:
		h.settleAll()
	case 10, 11, 12:
		h.post()
	case 13:
		h.land()
	case 14:
		h.advance(time.Duration(rapid.SampledFrom([]int{1, 50, 100, 1000, 15000}).Draw(h.rt, "ms")) * time.Millisecond)
	case 15:
		if rapid.IntRange(0, 3).Draw(h.rt, "rare") == 0 {
			h.advance(h.cfg.IDExpiration)
			h.cleanup()
			clear(h.holder) // an id that nobody has belongs to who comes first
		} else {
			h.failover(rapid.Bool().Draw(h.rt, "keep"))
		}
	}
}

// request sends a client's request. The answer may be lost: then the client goes on without.
func (h *history) request(cl *client, r kmsg.Request, then func(code int16, p Producer)) {
	fenced := h.fenced(cl)
	if i, ok := r.(*kmsg.InitProducerIDRequest); ok && i.ProducerID == NoProducer {
		fenced = false // it takes the id over
	}
	lost := rapid.IntRange(0, 7).Draw(h.rt, "lost") == 0
	cl.waits = !lost
	h.pending[h.ask(r)] = func(resp kmsg.Response) {
		code, p := result(resp)
		require.False(h.rt, fenced && code == codeNone, "%T of a fenced producer succeeds", r)
		if !lost {
			cl.waits = false
			then(code, p)
		}
	}
}

// fenced tells if somebody else was told that the client's id is its own.
func (h *history) fenced(cl *client) bool { return h.holder[cl.id] != nil && h.holder[cl.id] != cl }

// use lets a client go on as a producer that it was told to be.
func (h *history) use(cl *client, p Producer) {
	require.GreaterOrEqual(h.rt, p.Epoch, int16(0))
	require.LessOrEqual(h.rt, p.Epoch, highestEpoch)
	if user := h.users[p]; user != nil {
		require.Same(h.rt, user, cl, "%v has two owners", p)
	}
	h.users[p], cl.p = cl, p
}

func (h *history) init(cl *client) {
	if cl.waits {
		return
	}
	named := unsetProducer
	if cl.epochs && rapid.Bool().Draw(h.rt, "named") {
		named = cl.p
	}
	r := initRequest(4, named)
	r.TransactionalID, r.TransactionTimeoutMillis = new(cl.id), 10_000
	h.request(cl, r, func(code int16, p Producer) {
		switch code {
		case codeNone:
			h.use(cl, p)
			h.holder[cl.id], cl.txn, cl.end = cl, h.begin(), nil
		case codeProducerFenced:
			cl.p = unsetProducer
		}
	})
}

// failed is what a client does about an error.
func (cl *client) failed(code int16) {
	switch code {
	case codeConcurrentTransactions, codeNotCoordinator, codeCoordinatorNotAvailable:
	case codeProducerFenced, codeInvalidProducerEpoch, codeInvalidProducerIDMapping, codeTransactionAbortable:
		cl.txn.broken = true
	default:
		cl.p = unsetProducer
	}
}

// produce writes a batch: at once if its transaction is open in the partition, else when the
// coordinator has agreed.
func (h *history) produce(cl *client) {
	tp := rapid.SampledFrom([]TopicPartition{a0, a1, b0}).Draw(h.rt, "partition")
	if cl.waits || cl.p == unsetProducer || cl.end != nil || cl.txn.broken {
		return
	}
	wr := h.writer(tp, cl.p.ID)
	b := batch{by: cl, p: cl.p, txn: cl.txn, to: tp, guard: wr.markers}
	if cl.txn.wrote[tp] && wr.open != nil && wr.epoch == cl.p.Epoch {
		cl.landing++
		h.late = append(h.late, b)
		return
	}
	if cl.epochs {
		h.request(cl, h.named(addRequest(5, cl.p, tp), cl.id), func(code int16, _ Producer) { h.allowed(b, code) })
		return
	}
	r := addRequest(3, cl.p, tp)
	r.TransactionalID = cl.id
	h.request(cl, r, func(code int16, _ Producer) {
		if code != codeNone {
			cl.failed(code)
			return
		}
		b.guard = wr.markers
		h.request(cl, h.named(verifyRequest(b.p, tp), cl.id), func(code int16, _ Producer) { h.allowed(b, code) })
	})
}

func (h *history) named(r *kmsg.AddPartitionsToTxnRequest, id string) kmsg.Request {
	r.Transactions[0].TransactionalID = id
	return r
}

// allowed takes the coordinator's answer about a batch, which lands at once or later.
func (h *history) allowed(b batch, code int16) {
	if code != codeNone {
		b.by.failed(code)
		return
	}
	b.by.landing++
	if rapid.Bool().Draw(h.rt, "at once") {
		h.append(b)
		return
	}
	h.late = append(h.late, b)
}

// append is what a partition does with a batch.
func (h *history) append(b batch) {
	b.by.landing--
	wr := h.writer(b.to, b.p.ID)
	switch {
	case b.p.Epoch < wr.epoch,
		wr.open != nil && b.p.Epoch != wr.epoch,
		wr.open == nil && b.guard != wr.markers:
		b.txn.broken = true
		return
	}
	if wr.open != nil {
		require.Same(h.rt, wr.open, b.txn, "a batch joins another transaction")
	}
	require.NotContains(h.rt, b.txn.outcome, b.to, "a batch comes after the end")
	require.False(h.rt, h.fenced(b.by), "a fenced producer writes")
	wr.epoch, wr.open = b.p.Epoch, b.txn
	b.txn.wrote[b.to] = true
}

func (h *history) endTxn(cl *client) {
	if cl.waits || cl.p == unsetProducer {
		return
	}
	if cl.end == nil {
		commit := !cl.txn.broken && cl.landing == 0 && rapid.IntRange(0, 2).Draw(h.rt, "commit") > 0
		if !cl.epochs && (len(cl.txn.wrote) == 0 || cl.landing > 0) {
			return // old clients do not send it, or wait for what could join their next transaction
		}
		cl.end = &commit
	}
	version, ended := int16(4), cl.txn
	if cl.epochs {
		version = 5
	}
	r := endRequest(version, cl.p, *cl.end)
	r.TransactionalID = cl.id
	h.request(cl, r, func(code int16, p Producer) {
		if code != codeNone {
			if cl.failed(code); ended.broken {
				cl.p = unsetProducer
			}
			return
		}
		if cl.epochs {
			h.use(cl, p)
		}
		ended.told, cl.end, cl.txn = cl.end, nil, h.begin()
	})
}

func (h *history) land() {
	if len(h.late) > 0 {
		i := rapid.IntRange(0, len(h.late)-1).Draw(h.rt, "batch")
		b := h.late[i]
		h.late = slices.Delete(h.late, i, i+1)
		h.append(b)
	}
}

// post brings a marker to its partition, or an acknowledgement back; each may come twice, out
// of order, or never.
func (h *history) post() {
	h.collect()
	fate := rapid.IntRange(0, 5).Draw(h.rt, "fate")
	if n := len(h.letters); n > 0 && rapid.Bool().Draw(h.rt, "marker") {
		i := rapid.IntRange(0, n-1).Draw(h.rt, "letter")
		m := h.letters[i]
		if fate != 0 {
			h.letters = slices.Delete(h.letters, i, i+1)
		}
		if fate != 1 {
			h.marker(m)
		}
		return
	}
	if n := len(h.acks); n > 0 {
		i := rapid.IntRange(0, n-1).Draw(h.rt, "letter")
		m := h.acks[i]
		if fate != 0 {
			h.acks = slices.Delete(h.acks, i, i+1)
		}
		if fate != 1 {
			h.marked(m.Markers, m.to)
		}
	}
}

// collect takes the markers that were asked for. They say what the log says.
func (h *history) collect() {
	for _, m := range h.markers {
		if t := h.ending[m.ID]; t != nil && t.Ordinal == m.Ordinal {
			require.Equal(h.rt, t.State == prepareCommit, m.Commit, "markers of %s tell another outcome", m.ID)
			require.Equal(h.rt, t.Producer, m.Producer)
		}
		require.GreaterOrEqual(h.rt, m.Ordinal, h.ordinal[m.Producer.ID])
		h.ordinal[m.Producer.ID] = m.Ordinal
		for _, tp := range m.Partitions {
			h.letters = append(h.letters, letter{m, tp})
		}
	}
	h.markers = nil
}

// marker is what a partition does with a marker.
func (h *history) marker(m letter) {
	wr := h.writer(m.to, m.Producer.ID)
	switch {
	case m.Ordinal <= wr.ordinal:
	case m.CoordinatorEpoch < wr.coord:
		return // the new coordinator sends its own
	default:
		require.GreaterOrEqual(h.rt, m.Producer.Epoch, wr.epoch)
		if wr.open != nil {
			wr.open.outcome[m.to] = m.Commit
		}
		*wr = writer{epoch: m.Producer.Epoch, ordinal: m.Ordinal, markers: wr.markers + 1, coord: m.CoordinatorEpoch}
	}
	h.acks = append(h.acks, m)
}

func (h *history) settleOne() {
	if ids := sortedKeys(h.flight); len(ids) > 0 {
		code := rapid.SampledFrom([]int16{codeNone, codeNone, codeNone, codeCoordinatorNotAvailable}).Draw(h.rt, "outcome")
		h.settle(rapid.SampledFrom(ids).Draw(h.rt, "settled"), code)
	}
}

func (h *history) settleAll() {
	for len(h.flight) > 0 {
		h.settle(sortedKeys(h.flight)[0], codeNone)
	}
}

// deliver gives clients the answers since the last step, in order.
func (h *history) deliver() {
	for ; h.read < len(h.order); h.read++ {
		token := h.order[h.read]
		then := h.pending[token]
		delete(h.pending, token)
		then(h.answers[token])
	}
}

func (h *history) check() {
	h.checkLog()
	h.collect()
	for i, t := range h.txns {
		var first *bool
		for _, commit := range t.outcome {
			if first == nil {
				first = &commit
			}
			require.Equal(h.rt, *first, commit, "transaction %d ends in two ways", i)
			require.True(h.rt, t.told == nil || *t.told == commit, "transaction %d does not end as its client was told", i)
		}
	}
	for id, t := range h.state.txns {
		require.True(h.rt, !t.resting() || t.Producer.Epoch <= highestEpoch, "%s rests with epoch %d", id, t.Producer.Epoch)
	}
}

// checkLog demands of what is new in the log that an id leaves PREPARE only when all partitions
// have had the marker.
func (h *history) checkLog() {
	for ; h.checked < len(h.log); h.checked++ {
		r := h.log[h.checked]
		id := string(r.Key[4:])
		if t := h.ending[id]; t != nil {
			for _, tp := range t.Partitions {
				require.GreaterOrEqual(h.rt, h.writer(tp, t.Producer.ID).ordinal, t.Ordinal, "%s does not wait for %v", id, tp)
			}
		}
		delete(h.ending, id)
		s := NewState()
		require.NoError(h.rt, s.Replay(int64(h.checked), r.Key, r.Value))
		if t := s.Transaction(id); t != nil && t.ending() {
			h.ending[id] = t
		}
	}
}

// finish lets everything arrive and all time pass.
func (h *history) finish() {
	if h.collect(); rapid.Bool().Draw(h.rt, "all lost") {
		h.letters, h.acks = nil, nil
	}
	for range 8 {
		h.settleAll()
		h.deliver()
		for len(h.late) > 0 {
			h.land()
		}
		h.collect()
		for len(h.letters) > 0 {
			m := h.letters[0]
			h.letters = h.letters[1:]
			h.marker(m)
		}
		for len(h.acks) > 0 {
			m := h.acks[0]
			h.acks = h.acks[1:]
			h.marked(m.Markers, m.to)
		}
		h.settleAll()
		h.advance(5 * time.Second)
		h.check()
	}
	h.checkReplay()
	require.Empty(h.rt, h.waiting, "requests without an answer")
	for _, id := range h.state.IDs() {
		require.True(h.rt, h.state.Transaction(id).resting(), "%s stays %v", id, h.state.Transaction(id).State)
		require.False(h.rt, h.c.Busy(id))
	}
	for i, t := range h.txns {
		for tp := range t.wrote {
			require.Contains(h.rt, t.outcome, tp, fmt.Sprintf("transaction %d hangs", i))
		}
	}
}
