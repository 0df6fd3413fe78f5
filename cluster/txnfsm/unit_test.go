package txnfsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConfigDefaults(t *testing.T) {
	var c Config
	c.EnsureDefaults()
	require.Equal(t, Config{MaxTimeout: 15 * time.Minute, IDExpiration: 7 * 24 * time.Hour, CleanupInterval: time.Hour, MarkerPatience: 100 * time.Millisecond, Retry: time.Second}, c)
	none := Config{MarkerPatience: -1}
	none.EnsureDefaults()
	require.Zero(t, none.MarkerPatience)
}

// open returns a world in which producer 7 with epoch 5 has a transaction with a0, a1 and b0.
func open(t *testing.T) *world {
	w := newWorld(t, Config{})
	txn := at(ongoing, 5, unsetProducer)
	txn.Partitions = []TopicPartition{a0, a1, b0}
	w.write(record("t", txn))
	w.failover(false)
	return w
}

func (w *world) code(token uint64) int16 {
	require.Contains(w.t, w.answers, token)
	code, _ := result(w.answers[token])
	return code
}

// EndTxn is answered when its record has applied, neither before nor after the markers.
func TestAnswerComesWithTheDecision(t *testing.T) {
	w := open(t)
	w.hold = true
	token := w.ask(endRequest(5, Producer{7, 5}, true))
	require.NotContains(t, w.answers, token)
	require.Empty(t, w.markers)
	w.settle("t", codeNone)
	require.Zero(t, w.code(token))
	require.Equal(t, []Markers{{
		ID: "t", Ordinal: 2, Producer: Producer{7, 6}, CoordinatorEpoch: 2, Commit: true, Partitions: []TopicPartition{a0, a1, b0},
	}}, w.markers)
}

// What follows waits for the markers of the transaction before, and gets its turn with them.
func TestNextTransactionWaitsForMarkers(t *testing.T) {
	w := open(t)
	w.ask(endRequest(5, Producer{7, 5}, true))
	m := w.markers[0]
	next := w.ask(addRequest(5, Producer{7, 6}, a0))
	w.marked(m, a1, a0)
	w.marked(m, a1)
	w.advance(50 * time.Millisecond)
	require.NotContains(t, w.answers, next)
	require.Equal(t, prepareCommit, w.state.Transaction("t").State, "b0 has no marker yet")
	w.marked(m, b0)
	require.Zero(t, w.code(next))
	require.Equal(t, ongoing, w.state.Transaction("t").State)
	w.marked(m, a0) // late, and of no concern to the new transaction
	w.checkReplay()
	require.Equal(t, []TopicPartition{a0}, w.state.Transaction("t").Partitions)
}

// A producer that goes on at once costs a record, and so an fsync, less: the begin of the next
// transaction says that the last one has ended. If that record is refused, or nobody goes on,
// there is one for the end.
func TestNextTransactionTakesThePlaceOfTheEnd(t *testing.T) {
	w := open(t)
	states := func(from int) (all []kmsg.TransactionState) {
		for _, r := range w.log[from:] {
			txn, err := readValue(r.Value)
			require.NoError(t, err)
			all = append(all, txn.State)
		}
		return all
	}
	w.ask(endRequest(5, Producer{7, 5}, true))
	next := w.ask(addRequest(5, Producer{7, 6}, a1))
	w.mark()
	require.Zero(t, w.code(next))
	require.Equal(t, []kmsg.TransactionState{prepareCommit, ongoing}, states(1))
	require.Equal(t, w.nowMs, w.state.Transaction("t").StartMs)

	w.advance(30 * time.Second)
	w.ask(endRequest(5, Producer{7, 6}, false))
	next = w.ask(addRequest(5, Producer{7, 7}, a0))
	w.hold = true
	w.mark()
	w.settle("t", codeNotCoordinator)
	require.Equal(t, codeNotCoordinator, w.code(next))
	w.hold = false
	w.advance(w.cfg.Retry)
	require.Equal(t, []kmsg.TransactionState{prepareCommit, ongoing, prepareAbort, completeAbort}, states(1))

	again := w.ask(addRequest(5, Producer{7, 7}, a0))
	w.advance(59 * time.Second)
	require.Zero(t, w.code(again))
	require.Equal(t, ongoing, w.state.Transaction("t").State, "its time began with it")
	w.checkReplay()
}

// Markers that nobody acknowledges are asked for again and again; requests do not wait for ever.
func TestMissingMarkersAreSentAgain(t *testing.T) {
	w := open(t)
	w.ask(endRequest(4, Producer{7, 5}, false))
	first := w.markers[0]
	w.marked(first, a0)
	next := w.ask(addRequest(3, Producer{7, 5}, a0))
	w.advance(100 * time.Millisecond)
	require.Equal(t, codeConcurrentTransactions, w.code(next))
	require.Equal(t, codeConcurrentTransactions, w.code(w.ask(addRequest(3, Producer{7, 5}, a0))))
	require.Len(t, w.markers, 1)
	w.advance(3 * time.Second)
	require.Len(t, w.markers, 4)
	again := first
	again.Partitions = []TopicPartition{a1, b0}
	require.Equal(t, again, w.markers[3])
	require.Equal(t, []kmsg.DescribeTransactionsResponseTransactionStateTopic{
		{Topic: "a", Partitions: []int32{1}}, {Topic: "b", Partitions: []int32{0}},
	}, w.describe("t").Topics, "those that it waits for")
	w.mark()
	require.Equal(t, completeAbort, w.state.Transaction("t").State)
	w.advance(time.Minute)
	require.Empty(t, w.markers)
	require.Empty(t, w.c.active, "nothing is remembered of an id that rests")
}

// Each transaction's markers are waited for as long, whatever the one before was given:
// librdkafka takes the refusal that would come otherwise for the end of its producer, if the
// application aborts at that moment.
func TestPatienceBeginsWithEachTransaction(t *testing.T) {
	w := open(t)
	patience := w.cfg.MarkerPatience
	for range 5 {
		w.ask(endRequest(4, Producer{7, 5}, true))
		next := w.ask(addRequest(3, Producer{7, 5}, a0))
		w.advance(patience - time.Millisecond)
		require.NotContains(t, w.answers, next, "it waits for the markers")
		w.mark()
		require.Zero(t, w.code(next))
	}
	w.ask(endRequest(4, Producer{7, 5}, true))
	next := w.ask(addRequest(3, Producer{7, 5}, a0))
	w.advance(patience)
	require.Equal(t, codeConcurrentTransactions, w.code(next))
}

// An old client may abort the next transaction while the markers of the last one hold up its
// begin: that is no abort of what was committed, which stays an error.
func TestAbortOfWhatCouldNotBegin(t *testing.T) {
	w := open(t)
	w.ask(endRequest(4, Producer{7, 5}, true))
	add, abort := w.ask(addRequest(0, Producer{7, 5}, a0)), w.ask(endRequest(1, Producer{7, 5}, false))
	w.advance(w.cfg.MarkerPatience)
	require.Equal(t, codeConcurrentTransactions, w.code(add))
	require.Equal(t, codeConcurrentTransactions, w.code(abort))
	w.mark()
	require.Zero(t, w.code(w.ask(endRequest(1, Producer{7, 5}, false))))
	require.Equal(t, completeCommit, w.state.Transaction("t").State)

	require.Zero(t, w.code(w.ask(addRequest(0, Producer{7, 5}, a0))))
	require.Zero(t, w.code(w.ask(endRequest(1, Producer{7, 5}, true))))
	w.mark()
	require.Equal(t, codeInvalidTxnState, w.code(w.ask(endRequest(1, Producer{7, 5}, false))))
}

// A marker of one transaction does not end the next one.
func TestLateMarkerIsOfNoConcern(t *testing.T) {
	w := open(t)
	w.ask(endRequest(4, Producer{7, 5}, true))
	old := w.markers[0]
	w.mark()
	w.ask(addRequest(3, Producer{7, 5}, a0))
	w.ask(endRequest(4, Producer{7, 5}, true))
	require.Greater(t, w.markers[0].Ordinal, old.Ordinal)
	w.marked(old, old.Partitions...)
	require.Equal(t, prepareCommit, w.state.Transaction("t").State)
	w.mark()
	require.Equal(t, completeCommit, w.state.Transaction("t").State)
}

// The next leader carries out what the log has decided, with the same ordinal, also if the
// producer's epochs have run out with it.
func TestNewLeaderCarriesOn(t *testing.T) {
	for _, commit := range []bool{true, false} {
		w := newWorld(t, Config{})
		w.write(record("t", at(ongoing, 32766, unsetProducer)))
		w.failover(false)
		_, next := result(w.answers[w.ask(endRequest(5, Producer{7, 32766}, commit))])
		require.Equal(t, Producer{1001, 0}, next)
		want := w.markers[0]
		w.markers = nil
		w.failover(false)
		want.CoordinatorEpoch++
		require.Equal(t, []Markers{want}, w.markers)
		require.Equal(t, commit, want.Commit)
		w.mark()
		require.Equal(t, completed(commit), w.state.Transaction("t").State)
		require.Equal(t, next, w.state.Transaction("t").Producer)
		w.failover(false)
		_, again := result(w.answers[w.ask(endRequest(5, Producer{7, 32766}, commit))])
		require.Equal(t, next, again, "a repeated request is known after a failover")
		require.Zero(t, w.code(w.ask(addRequest(5, next, a0))))
		w.checkReplay()
	}
}

// A producer that repeats what was not answered gets over the end of its epochs to one new
// producer id, whichever record a change of leaders meets, before the log has it or after.
func TestEpochsRunOutWithAFailoverAtEachStep(t *testing.T) {
	const transactions, recordsOfEach = 4, 3
	for step := range transactions * recordsOfEach {
		for _, written := range []bool{false, true} {
			w := newWorld(t, Config{})
			w.write(record("t", at(empty, 32764, unsetProducer)))
			w.failover(false)
			w.hold = true
			records := 0
			settle := func() {
				for w.mark(); len(w.flight) > 0; w.mark() {
					if records++; records == step+1 {
						w.failover(written)
					} else {
						w.settle("t", codeNone)
					}
				}
			}
			insist := func(req kmsg.Request) (p Producer) {
				for code := codeNotCoordinator; code != codeNone; {
					require.Equal(t, codeNotCoordinator, code, "record %d, written: %t", step, written)
					token := w.ask(req)
					settle()
					code, p = result(w.answers[token])
				}
				return p
			}
			p, seen := Producer{7, 32764}, []Producer(nil)
			for range transactions {
				insist(addRequest(5, p, a0))
				p = insist(endRequest(5, p, true))
				require.Equal(t, p, w.state.Transaction("t").Producer, "record %d, written: %t", step, written)
				seen = append(seen, p)
			}
			require.Greater(t, records, step)
			require.Greater(t, p.ID, int64(7))
			require.Equal(t, []Producer{{7, 32765}, {7, 32766}, {p.ID, 0}, {p.ID, 1}}, seen)
			w.checkReplay()
		}
	}
}

// Who takes an id over, be it an admin who ends a transaction by force, aborts what is open,
// and from then on its last owner succeeds in nothing.
func TestTakingOverFencesTheLastOwner(t *testing.T) {
	w := open(t)
	force := initRequest(4, unsetProducer)
	force.TransactionTimeoutMillis = 1
	require.Equal(t, codeConcurrentTransactions, w.code(w.ask(force)))
	require.False(t, w.markers[0].Commit)
	again := w.ask(force) // waits for the markers
	require.NotContains(t, w.answers, again)
	refused := func() {
		old := Producer{7, 5}
		for _, r := range []kmsg.Request{
			addRequest(3, old, a0), addRequest(5, old, a0), verifyRequest(old, a0), offsetsRequest(4, old),
			endRequest(4, old, false), endRequest(5, old, false), endRequest(5, old, true), initRequest(4, old),
		} {
			require.Equal(t, codeProducerFenced, w.code(w.ask(r)), "%T", r)
		}
		for _, r := range []kmsg.Request{addRequest(1, old, a0), offsetsRequest(1, old), endRequest(1, old, true), initRequest(3, old)} {
			require.Equal(t, codeInvalidProducerEpoch, w.code(w.ask(r)), "%T", r)
		}
	}
	w.mark()
	code, next := result(w.answers[again])
	require.Zero(t, code)
	require.Equal(t, Producer{7, 7}, next)
	refused()
	require.Zero(t, w.code(w.ask(addRequest(5, next, a0))))
	refused()
	require.Zero(t, w.code(w.ask(endRequest(4, next, true))))
	w.mark()
	refused()
}

// A refused record changes nothing and uses up no epoch, however often it is tried.
func TestRefusedRecordsLeaveNoTrace(t *testing.T) {
	w := open(t)
	w.hold = true
	for range 3 {
		token := w.ask(initRequest(4, unsetProducer))
		w.settle("t", codeCoordinatorNotAvailable)
		require.Equal(t, codeCoordinatorNotAvailable, w.code(token))
	}
	token := w.ask(initRequest(4, unsetProducer))
	w.settle("t", codeNone)
	require.Equal(t, codeConcurrentTransactions, w.code(token))
	require.Equal(t, Producer{7, 6}, w.state.Transaction("t").Producer)

	// That all markers are there is written again after a pause.
	w.mark()
	w.settle("t", codeCoordinatorNotAvailable)
	require.Empty(t, w.flight)
	w.advance(time.Second)
	w.settle("t", codeNone)
	require.Equal(t, completeAbort, w.state.Transaction("t").State)

	// An id that was refused is not there.
	r := initRequest(4, unsetProducer)
	r.TransactionalID = new("new")
	w.ask(r)
	w.settle("new", codeCoordinatorNotAvailable)
	require.NotContains(t, w.state.IDs(), "new")
	require.NotContains(t, w.c.active, "new")
	w.checkReplay()
}

// A timeout is tried again when the log has refused it, but not without a pause.
func TestRefusedTimeoutIsTriedAgain(t *testing.T) {
	w := open(t)
	w.hold = true
	w.advance(time.Minute)
	for range 3 {
		w.settle("t", codeCoordinatorNotAvailable)
		w.advance(999 * time.Millisecond)
		require.Empty(t, w.flight)
		w.advance(time.Millisecond)
	}
	w.settle("t", codeNone)
	require.Equal(t, Producer{7, 6}, w.state.Transaction("t").Producer)
}

// Timeout and commit are decided one after the other: the first one that applies counts.
func TestTimeoutMeetsCommit(t *testing.T) {
	w := open(t)
	w.hold = true
	commit := w.ask(endRequest(5, Producer{7, 5}, true))
	w.advance(time.Minute)
	w.settle("t", codeNone)
	require.Zero(t, w.code(commit))
	require.Equal(t, prepareCommit, w.state.Transaction("t").State)

	w = open(t)
	w.hold = true
	w.advance(time.Minute)
	commit = w.ask(endRequest(5, Producer{7, 5}, true))
	w.settle("t", codeNone)
	w.hold = false
	w.mark()
	require.Equal(t, codeInvalidTxnState, w.code(commit))
	require.Equal(t, completeAbort, w.state.Transaction("t").State)

	w = open(t) // a commit that is refused late
	w.hold = true
	w.ask(endRequest(5, Producer{7, 5}, true))
	w.advance(time.Minute)
	w.settle("t", codeCoordinatorNotAvailable)
	w.advance(time.Second)
	w.settle("t", codeNone)
	require.Equal(t, prepareAbort, w.state.Transaction("t").State)
}

// A transaction's time goes on through a failover, and a wrong clock cannot make it longer
// than it is.
func TestTimeoutSurvivesFailovers(t *testing.T) {
	w := open(t)
	w.advance(40 * time.Second)
	w.failover(false)
	w.advance(19 * time.Second)
	require.Equal(t, ongoing, w.state.Transaction("t").State)
	w.advance(time.Second)
	require.Equal(t, prepareAbort, w.state.Transaction("t").State)

	w = open(t)
	w.nowMs -= time.Hour.Milliseconds()
	w.failover(false)
	w.advance(time.Minute)
	require.Equal(t, prepareAbort, w.state.Transaction("t").State)
}

// However many transactions an id goes through, its deadlines are few.
func TestDeadlinesDoNotPileUp(t *testing.T) {
	w := newWorld(t, Config{})
	w.ask(initRequest(4, unsetProducer))
	for epoch := range int16(200) {
		w.ask(addRequest(5, Producer{1001, epoch}, a0))
		w.advance(200 * time.Millisecond)
		w.ask(endRequest(5, Producer{1001, epoch}, true))
		w.mark()
		require.LessOrEqual(t, len(w.timers), 2)
	}
	require.Equal(t, Producer{1001, 200}, w.state.Transaction("t").Producer)
}

// Ids that nobody uses go after a week, if both clocks say so; open ones never do.
func TestIDsExpire(t *testing.T) {
	w := newWorld(t, Config{})
	for i, state := range []kmsg.TransactionState{empty, completeCommit, completeAbort, ongoing, prepareAbort} {
		txn := at(state, 5, unsetProducer)
		txn.UpdateMs, txn.StartMs = w.nowMs, w.nowMs
		w.write(record(fmt.Sprint(i), txn))
	}
	w.failover(false)
	w.nowMs += w.cfg.IDExpiration.Milliseconds() - 1
	w.c.SetAhead(1_000_000, 0)
	w.cleanup()
	require.Len(t, w.state.IDs(), 5)
	w.nowMs++
	w.c.SetAhead(-1, 0)
	w.cleanup()
	require.Len(t, w.state.IDs(), 5)
	w.c.SetAhead(0, 0)
	w.cleanup()
	require.Equal(t, []string{"3", "4"}, w.state.IDs())
	r := addRequest(3, Producer{7, 5}, a0)
	r.TransactionalID = "0"
	require.Equal(t, codeInvalidProducerIDMapping, w.code(w.ask(r)))
	require.Empty(t, w.c.Cleanup("3", w.nowMs))
	w.checkReplay()
}

// Records are stamped by the log's time, durations go by the time of day.
func TestStamps(t *testing.T) {
	w := newWorld(t, Config{})
	w.c.SetAhead(10, 30)
	w.ask(initRequest(4, unsetProducer))
	require.Equal(t, w.nowMs+30, w.state.Transaction("t").UpdateMs)
}

func (w *world) describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	r := kmsg.NewPtrDescribeTransactionsRequest()
	r.TransactionalIDs = []string{id}
	return w.answers[w.ask(r)].(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
}

func TestDescribeTransactions(t *testing.T) {
	w := open(t)
	require.Equal(t, kmsg.DescribeTransactionsResponseTransactionState{
		TransactionalID: "t", State: "Ongoing", TimeoutMillis: 60_000, StartTimestamp: 1_000_000_000_000, ProducerID: 7, ProducerEpoch: 5,
		Topics: []kmsg.DescribeTransactionsResponseTransactionStateTopic{{Topic: "a", Partitions: []int32{0, 1}}, {Topic: "b", Partitions: []int32{0}}},
	}, w.describe("t"))
	require.Equal(t, codeTransactionalIDNotFound, w.describe("none").ErrorCode)
	require.Equal(t, codeInvalidRequest, w.describe("").ErrorCode)
}

func TestListTransactions(t *testing.T) {
	w := newWorld(t, Config{})
	for i, state := range []kmsg.TransactionState{empty, ongoing, prepareCommit, prepareAbort, completeCommit, completeAbort} {
		txn := at(state, 5, unsetProducer)
		txn.Producer.ID = int64(i)
		if state != empty {
			txn.StartMs = w.nowMs - int64(i)*1000
		}
		w.write(record(fmt.Sprintf("t-%d", i), txn))
	}
	w.failover(false)
	all := []string{"t-0", "t-1", "t-2", "t-3", "t-4", "t-5"}
	for name, c := range map[string]struct {
		version         int16
		states, unknown []string
		producers       []int64
		longer          int64
		pattern         string
		want            []string
		code            int16
	}{
		"all":                  {longer: -1, want: all},
		"by state":             {longer: -1, states: []string{"Ongoing", "CompleteAbort"}, want: []string{"t-1", "t-5"}},
		"by unknown state":     {longer: -1, states: []string{"ongoing", "x", "x"}, unknown: []string{"ongoing", "x"}},
		"by a state in memory": {longer: -1, states: []string{"Dead"}},
		"by producer":          {longer: -1, producers: []int64{2, 9}, want: []string{"t-2"}},
		"by duration":          {version: 1, longer: 3000, want: []string{"t-4", "t-5"}},
		"by pattern":           {version: 2, longer: -1, pattern: "t-[12]", want: []string{"t-1", "t-2"}},
		"the whole id counts":  {version: 2, longer: -1, pattern: "t|-1"},
		"the longest match":    {version: 2, longer: -1, pattern: "t|t-1", want: []string{"t-1"}},
		"bad pattern":          {version: 2, longer: -1, pattern: "(ab(cd", code: codeInvalidRegularExpression},
		"by all":               {version: 2, longer: 1000, states: []string{"PrepareCommit"}, producers: []int64{2}, pattern: ".*", want: []string{"t-2"}},
	} {
		r := kmsg.NewPtrListTransactionsRequest()
		r.Version, r.StateFilters, r.ProducerIDFilters, r.DurationFilterMillis = c.version, c.states, c.producers, c.longer
		r.TransactionalIDPattern = new(c.pattern)
		resp := w.answers[w.ask(r)].(*kmsg.ListTransactionsResponse)
		require.Equal(t, c.code, resp.ErrorCode, name)
		var ids []string
		for _, s := range resp.TransactionStates {
			ids = append(ids, s.TransactionalID)
		}
		require.Equal(t, c.want, ids, name)
		require.ElementsMatch(t, c.unknown, resp.UnknownStateFilters, name)
	}
}

// A broker's request is decided for each id in its own turn, and answered as a whole.
func TestBrokersAskForManyTransactions(t *testing.T) {
	w := open(t)
	r := addRequest(5, Producer{7, 5}, TopicPartition{Topic: "a", Partition: 2})
	r.Transactions = append(r.Transactions, verifyRequest(Producer{7, 5}, a0, TopicPartition{Topic: "b", Partition: 1}).Transactions[0])
	other := r.Transactions[0]
	other.TransactionalID = "u"
	r.Transactions = append(r.Transactions, other)
	_, ok := Turn(r)
	require.False(t, ok)
	_, ok = IDOf(r)
	require.False(t, ok)
	var parts []kmsg.Response
	for i, part := range Split(r) {
		id, ok := IDOf(part)
		require.True(t, ok)
		require.Equal(t, r.Transactions[i].TransactionalID, id)
		_, turn := Turn(part)
		require.Equal(t, i != 1, turn)
		parts = append(parts, w.answers[w.ask(part)])
	}
	var codes [][]int16
	for _, txn := range Merge(r, parts).(*kmsg.AddPartitionsToTxnResponse).Transactions {
		var of []int16
		for _, topic := range txn.Topics {
			for _, p := range topic.Partitions {
				of = append(of, p.ErrorCode)
			}
		}
		codes = append(codes, of)
	}
	require.Equal(t, [][]int16{{codeNone}, {codeNone, codeTransactionAbortable}, {codeInvalidProducerIDMapping}}, codes)
	require.Equal(t, []TopicPartition{a0, a1, {Topic: "a", Partition: 2}, b0}, w.state.Transaction("t").Partitions)
	code, _ := result(w.answers[w.ask(r)])
	require.Equal(t, codeInvalidRequest, code, "not split")
}

func TestSplitAndMergeReads(t *testing.T) {
	describe := kmsg.NewPtrDescribeTransactionsRequest()
	describe.TransactionalIDs = []string{"a", "b", "a"}
	parts := Split(describe)
	require.Len(t, parts, 2)
	merged := Merge(describe, []kmsg.Response{ErrorResponse(parts[0], 1), ErrorResponse(parts[1], 2)}).(*kmsg.DescribeTransactionsResponse)
	require.Len(t, merged.TransactionStates, 2)
	require.Equal(t, "b", merged.TransactionStates[1].TransactionalID)

	list := kmsg.NewPtrListTransactionsRequest()
	require.Equal(t, []kmsg.Request{list}, Split(list))
	x, y := kmsg.NewPtrListTransactionsResponse(), kmsg.NewPtrListTransactionsResponse()
	x.TransactionStates = []kmsg.ListTransactionsResponseTransactionState{{TransactionalID: "x"}}
	x.UnknownStateFilters, y.UnknownStateFilters = []string{"z"}, []string{"z"}
	y.ErrorCode = 14
	all := Merge(list, []kmsg.Response{x, y}).(*kmsg.ListTransactionsResponse)
	require.Len(t, all.TransactionStates, 1)
	require.Equal(t, []string{"z"}, all.UnknownStateFilters)
	require.Equal(t, int16(14), all.ErrorCode)

	end := endRequest(5, unsetProducer, true)
	require.Equal(t, kmsg.Response(x), Merge(end, []kmsg.Response{x}))
	require.Equal(t, end.Key(), Merge(end, nil).Key())
}

// Goal: a client cannot miss an error: at every version the code is in the encoded answer.
func TestErrorResponseCarriesTheCode(t *testing.T) {
	describe := kmsg.NewPtrDescribeTransactionsRequest()
	describe.TransactionalIDs = []string{"t"}
	for _, make := range []func(version int16) kmsg.Request{
		func(v int16) kmsg.Request { return initRequest(v, unsetProducer) },
		func(v int16) kmsg.Request { return addRequest(v, unsetProducer, a0) },
		func(v int16) kmsg.Request { return offsetsRequest(v, unsetProducer) },
		func(v int16) kmsg.Request { return endRequest(v, unsetProducer, true) },
		func(int16) kmsg.Request { return describe },
		func(v int16) kmsg.Request { return &kmsg.ListTransactionsRequest{Version: v} },
	} {
		for version := range make(0).MaxVersion() + 1 {
			req := make(version)
			again := req.ResponseKind()
			require.NoError(t, again.ReadFrom(ErrorResponse(req, 16).AppendTo(nil)))
			require.Contains(t, fmt.Sprintf("%+v", again), "ErrorCode:16", "%T v%d", req, version)
		}
	}
}

// Nothing goes unanswered, and two-phase commit is not served.
func TestForeignRequestsAreAnswered(t *testing.T) {
	w := newWorld(t, Config{})
	require.Contains(t, w.answers, w.ask(kmsg.NewPtrApiVersionsRequest()))
	fx := w.c.Decide(Call{Token: 9}, initRequest(6, unsetProducer))
	code, _ := result(fx.Replies[0].Response)
	require.Equal(t, codeUnsupportedVersion, code)
	delete(w.topics, offsetsTopic)
	require.Equal(t, codeCoordinatorNotAvailable, w.code(w.ask(offsetsRequest(4, unsetProducer))))
}

// What was decided for want of a producer id may be repeated, a timeout too.
func TestProducerIDsAreAskedFor(t *testing.T) {
	w := newWorld(t, Config{})
	w.write(record("t", at(ongoing, 32766, unsetProducer)))
	w.failover(false)
	w.nowMs += time.Minute.Milliseconds()
	for range 2 {
		require.Equal(t, Effects{NeedsProducerID: true}, w.c.Timeout(w.timers[0], w.nowMs))
		require.Equal(t, Effects{NeedsProducerID: true}, w.c.Decide(Call{NowMs: w.nowMs}, initRequest(4, unsetProducer)))
	}
	w.c.Grant(99)
	w.take(w.c.Timeout(w.timers[0], w.nowMs))
	w.mark()
	require.Equal(t, Producer{99, 0}, w.state.Transaction("t").Producer)
}
