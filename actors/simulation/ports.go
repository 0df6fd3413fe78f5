package simulation

import (
	"context"
	"errors"
	"strconv"
	"time"

	"chronik/actors/core"
	"chronik/cluster/metafsm"
)

// ports are what a simulated node has in place of a process, its links and Raft.
func (n *node) ports() core.Ports {
	return core.Ports{
		System: n.w.sim.NewSystem(n.name + "." + strconv.FormatUint(n.boots, 10)),
		Work:   work{n}, Peers: peers{n}, Raft: raftPort{n}, Living: context.Background(), Fatal: n.fatal,
	}
}

// work runs jobs as tasks.
type work struct{ n *node }

// Go implements runtime.Work.
func (x work) Go(name string, job func()) {
	x.n.w.begin(x.n, name, x.n.w.delay(5*time.Millisecond), job)
}

// Await implements runtime.Work.
func (x work) Await(ctx context.Context, done <-chan struct{}) error {
	closed := func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	}
	most := callMost
	if _, limit := ctx.Deadline(); !limit {
		most = time.Hour
	}
	if !x.n.w.await(ctx, most, closed) {
		return errNoAnswer
	}
	return nil
}

// Left implements runtime.Work.
func (x work) Left(ctx context.Context) (time.Duration, bool) {
	end, ok := ctx.Value(limitKey{}).(time.Time)
	if _, limit := ctx.Deadline(); !ok && limit {
		return callMost, true
	}
	return end.Sub(x.n.w.sim.Now()), ok
}

// Within implements runtime.Work.
func (x work) Within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	end := x.n.w.sim.Now().Add(d)
	if outer, ok := ctx.Value(limitKey{}).(time.Time); ok && outer.Before(end) {
		end = outer
	}
	ctx, cancel := context.WithCancel(ctx)
	return limited{ctx, x.n.w, end}, cancel
}

// limited is a context that ends by the simulated clock.
type limited struct {
	context.Context //nolint:containedctx // it is one
	w               *world
	end             time.Time
}

type limitKey struct{}

// Err implements context.Context.
func (l limited) Err() error {
	if err := l.Context.Err(); err != nil || l.w.sim.Now().Before(l.end) {
		return err
	}
	return context.DeadlineExceeded
}

// Value implements context.Context: contexts that are made of this one have its end.
func (l limited) Value(key any) any {
	if key == (limitKey{}) {
		return l.end
	}
	return l.Context.Value(key)
}

// peers are the other nodes.
type peers struct{ n *node }

var (
	errNoAnswer   = errors.New("no answer in time")
	errNotReached = errors.New("the node is not reached")
)

// LeaderOf implements core.Peers.
func (p peers) LeaderOf(shard uint64) (*metafsm.Broker, error) {
	if l := p.n.w.leaderOf(shard); l != nil {
		if b := p.n.Image.Load().BrokerByName(l.name); b != nil {
			return b, nil
		}
	}
	return nil, errNotReached
}

// Call implements core.Peers. Some calls are carried out once more, much later, as those are
// that are repeated while the first one is on its way.
func (p peers) Call(ctx context.Context, peer, method string, req []byte) ([]byte, error) {
	w := p.n.w
	w.counts["call "+method]++
	w.sleep(w.delay(w.weather.netDelay))
	to := w.named(peer)
	fresh := core.Unclustered(method)
	if to == nil || !to.up || !fresh && !to.serves() || !w.connected(p.n, to) {
		return nil, errNotReached
	}
	var answer []byte
	err := errNoAnswer
	call := func() ([]byte, error) {
		ctx, cancel := work{to}.Within(context.Background(), callMost)
		defer cancel()
		if fresh {
			return to.AnswerNew(ctx, p.n.name, method, req)
		}
		return to.Answer(ctx, method, req)
	}
	if w.late("call doubled", 12) {
		w.begin(to, method, w.delay(time.Second), func() { _, _ = call() }) // nobody waits for it
	}
	done := false
	w.begin(to, method, 0, func() {
		answer, err = call()
		w.sleep(w.delay(w.weather.netDelay))
		done = w.reaches(to, p.n)
	})
	if !w.await(ctx, callMost, func() bool { return done }) || w.late("answer lost", 12) {
		return nil, errNoAnswer
	}
	return answer, err
}

// CallBulk implements core.Peers.
func (p peers) CallBulk(ctx context.Context, peer, method string, req []byte) ([]byte, error) {
	return p.Call(ctx, peer, method, req)
}

// callMost is how long a call takes at most, and anything else whose end is only known by the
// machine's clock.
const callMost = 3 * time.Second
