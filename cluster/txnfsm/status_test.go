package txnfsm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// What is under way is told with its age, and what partitions hold up with their names.
func TestStanding(t *testing.T) {
	w := open(t)
	began := w.state.Transaction("t").StartMs
	require.Equal(t, Status{Open: 1, SinceMs: began}, w.c.Status(w.nowMs))
	w.ask(endRequest(5, Producer{7, 5}, true))
	decided := w.nowMs
	require.Empty(t, w.c.Status(w.nowMs).Stuck)
	w.marked(w.markers[0], a0, b0)
	w.advance(time.Minute)
	require.Equal(t, Status{Open: 1, SinceMs: began, Stuck: []Stuck{
		{ID: "t", Commit: true, SinceMs: decided, Partitions: []TopicPartition{a1}},
	}}, w.c.Status(w.nowMs-1))
	w.mark()
	require.Zero(t, w.c.Status(w.nowMs))
}

// Each end of a transaction is told once, by what it came of.
func TestEndsAreTold(t *testing.T) {
	w := open(t)
	for _, want := range []End{EndCommit, EndAbort, EndFence, EndTimeout} {
		p := w.state.Transaction("t").Producer
		if w.state.Transaction("t").State != ongoing {
			w.ask(addRequest(3, p, a0))
		}
		switch want {
		case EndCommit, EndAbort:
			w.ask(endRequest(5, p, want == EndCommit))
		case EndFence:
			w.ask(initRequest(5, unsetProducer))
		case EndTimeout:
			w.advance(time.Hour)
		}
		w.mark()
		w.ask(endRequest(5, w.state.Transaction("t").Producer, false)) // of nothing
		require.Equal(t, []End{want}, w.ends)
		w.ends = nil
	}
}
