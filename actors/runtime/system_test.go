package runtime

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// actorFunc is an actor made of functions, for tests.
type actorFunc struct {
	started  func(ctx *Context)
	receive  func(ctx *Context, msg any)
	drained  func(ctx *Context)
	stopping func(ctx *Context)
	abandon  func(ctx *Context, cause error)
}

func (a *actorFunc) Started(ctx *Context) {
	if a.started != nil {
		a.started(ctx)
	}
}

func (a *actorFunc) Receive(ctx *Context, msg any) {
	if a.receive != nil {
		a.receive(ctx, msg)
	}
}

func (a *actorFunc) Drained(ctx *Context) {
	if a.drained != nil {
		a.drained(ctx)
	}
}

func (a *actorFunc) Stopping(ctx *Context) {
	if a.stopping != nil {
		a.stopping(ctx)
	}
}

func (a *actorFunc) Abandon(ctx *Context, cause error) {
	if a.abandon != nil {
		a.abandon(ctx, cause)
	}
}

// request is a message that records how it ended.
type request struct {
	id    int
	fails atomic.Int32
	err   atomic.Value // error
	class Class
}

func (r *request) Fail(err error) {
	r.err.Store(err)
	r.fails.Add(1)
}

func (r *request) MessageClass() Class { return r.class }

func (r *request) CloneMessage() any { return &request{id: r.id, class: r.class} }

func (r *request) failure() error {
	err, _ := r.err.Load().(error)
	return err
}

const waitMax = tier.Timeout

// testSystem returns a system that is shut down at the end of the test.
func testSystem(t testing.TB, opts Options) *System {
	t.Helper()
	s := NewSystem(opts)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitMax)
		defer cancel()
		_ = s.Shutdown(ctx)
	})
	return s
}

// spawn starts an actor or fails the test.
func spawn(t testing.TB, s *System, name string, a *actorFunc) *Ref {
	t.Helper()
	r, err := s.Spawn(Props{Name: name, New: func() Actor { return a }})
	require.NoError(t, err)
	return r
}

// wait waits for a channel to be closed or to deliver.
func wait[T any](t testing.TB, ch <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-ch:
		return v
	case <-time.After(waitMax):
		t.Fatalf("gave up waiting: %s", what)
		panic("unreachable")
	}
}

// eventually waits for a condition.
func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	require.Eventually(t, cond, waitMax, time.Millisecond, what)
}

// Goal: messages of one sender arrive in order, each once, from many senders at the same time.
func TestMessagesArriveInSenderOrder(t *testing.T) {
	s := testSystem(t, Options{Workers: 4})
	const senders, each = 8, 5000
	type numbered struct{ sender, n int }
	last := make([]int, senders)
	var got atomic.Int64
	bad := make(chan string, 1)
	r := spawn(t, s, "sink", &actorFunc{receive: func(_ *Context, msg any) {
		m := msg.(*numbered)
		if m.n != last[m.sender]+1 {
			select {
			case bad <- "out of order":
			default:
			}
		}
		last[m.sender] = m.n
		got.Add(1)
	}})
	var wg sync.WaitGroup
	for i := range senders {
		wg.Go(func() {
			for n := 1; n <= each; n++ {
				r.Send(&numbered{i, n})
			}
		})
	}
	wg.Wait()
	eventually(t, "all messages", func() bool { return got.Load() == senders*each })
	require.Empty(t, bad)
	require.Zero(t, r.Depth())
}

// Goal: a stop overtakes the queue, and what waited fails exactly once instead of vanishing.
func TestStopFailsQueuedMessages(t *testing.T) {
	s := testSystem(t, Options{MaxBatch: 1})
	entered, leave := make(chan struct{}), make(chan struct{})
	handled := 0
	r := spawn(t, s, "a", &actorFunc{receive: func(*Context, any) {
		if handled++; handled == 1 {
			close(entered)
			<-leave
		}
	}})
	var reqs []*request
	for i := range 10 {
		q := &request{id: i}
		reqs = append(reqs, q)
		r.Send(q)
	}
	wait(t, entered, "first message")
	r.Stop()
	close(leave)
	wait(t, r.Done(), "stop")
	require.Equal(t, 1, handled)
	for i, q := range reqs {
		if i == 0 {
			require.Zero(t, q.fails.Load())
			continue
		}
		require.EqualValues(t, 1, q.fails.Load(), "request %d", i)
		require.ErrorIs(t, q.failure(), ErrStopped)
	}
	late := &request{}
	r.Send(late)
	require.ErrorIs(t, late.failure(), ErrStopped)
	require.Nil(t, s.Lookup("a"))
	spawn(t, s, "a", &actorFunc{}) // the name is free
}

// Goal: Poison handles everything sent before it.
func TestPoisonDrainsFirst(t *testing.T) {
	s := testSystem(t, Options{MaxBatch: 3})
	handled := 0
	r := spawn(t, s, "a", &actorFunc{receive: func(*Context, any) { handled++ }})
	for range 100 {
		r.Send(&request{})
	}
	r.Poison()
	wait(t, r.Done(), "stop")
	require.Equal(t, 100, handled)
	require.ErrorIs(t, r.Err(), ErrStopped)
}
