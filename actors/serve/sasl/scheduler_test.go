package sasl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// queue drives a scheduler with one worker, which is busy at first.
type queue struct {
	scheduler
	running *waiter
	labels  map[*waiter]string
}

func newQueue() *queue {
	q := &queue{labels: make(map[*waiter]string)}
	q.free = 1
	q.running = q.enqueue("busy", "busy")
	return q
}

// add queues attempts that are labelled source/user or source/user/number.
func (q *queue) add(labels ...string) {
	for _, label := range labels {
		parts := strings.Split(label, "/")
		q.labels[q.enqueue(parts[0], parts[1])] = label
	}
}

// run finishes the running attempt n times, and returns the attempts that were started.
func (q *queue) run(n int) (order []string) {
	for range n {
		q.release(q.running)
		for w, label := range q.labels {
			select {
			case <-w.granted:
				q.running, order = w, append(order, label)
				delete(q.labels, w)
			default:
			}
		}
	}
	return order
}

// Goal: sources take turns, names take turns within a source, the newest goes first, and every
// fourth turn is that of the oldest. Nothing is retained afterwards.
func TestSchedulerOrder(t *testing.T) {
	t.Parallel()
	q := newQueue()
	q.add("a/x/1", "a/x/2", "a/x/3", "a/y/1", "a/y/2", "b/x/1", "b/x/2", "b/x/3")
	require.Equal(t, []string{"b/x/3", "a/y/2", "a/x/1", "b/x/2", "a/x/3", "b/x/1", "a/x/2", "a/y/1"}, q.run(9))
	require.Empty(t, q.sources.children)
	require.Zero(t, q.sources.order.Len())
	require.Equal(t, 1, q.free)
}

// Goal: a backlog of 1,000 attempts delays a new client by one turn at most, whichever sources
// and names they use.
func TestSchedulerLetsNewClientsPassABacklog(t *testing.T) {
	t.Parallel()
	for _, backlog := range []string{"a/alice/%d", "a/bob/%d", "a/user%d", "b/alice/%d", "b%d/alice"} {
		for served := range oldestEvery {
			q := newQueue()
			for i := range 1000 {
				q.add(fmt.Sprintf(backlog, i))
			}
			q.run(served)
			q.add("a/alice/new")
			require.Contains(t, q.run(2), "a/alice/new", backlog)
		}
	}
}

// Goal: attempts that keep arriving faster than they are served starve nobody. Another source or
// name is served within a few turns, and any waiter once it is the oldest.
func TestSchedulerStarvesNobody(t *testing.T) {
	t.Parallel()
	const before = 20
	for flood, turns := range map[string]int{"b/user%d": 3, "a/bob/%d": 3, "a/alice/%d": oldestEvery * (before + 1), "a/user%d": oldestEvery * (before + 1)} {
		q, sent := newQueue(), 0
		send := func(n int) {
			for range n {
				sent++
				q.add(fmt.Sprintf(flood, sent))
			}
		}
		send(before)
		q.add("a/alice/new")
		var order []string
		for range turns {
			send(3)
			order = append(order, q.run(1)...)
		}
		require.True(t, slices.Contains(order, "a/alice/new"), flood)
	}
}

// Goal: a cancelled attempt leaves the queue and takes no worker with it.
func TestSchedulerForgetsCancelledAttempts(t *testing.T) {
	t.Parallel()
	q := newQueue()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := q.acquire(ctx, "a", "x")
	require.ErrorIs(t, err, context.Canceled)
	q.add("b/x")
	require.Equal(t, []string{"b/x"}, q.run(2))
	require.Empty(t, q.sources.children)
	require.Equal(t, 1, q.free)
}

func TestSourceOfAnAddress(t *testing.T) {
	t.Parallel()
	for from, want := range map[string]string{
		"192.0.2.1:1": "192.0.2.1", "[::ffff:192.0.2.1]:2": "192.0.2.1", "[2001:db8::7%eth0]:1": "2001:db8::/64", "pipe": "",
	} {
		require.Equal(t, want, sourceOf(from))
	}
}
