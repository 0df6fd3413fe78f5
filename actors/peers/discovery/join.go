package discovery

import (
	"errors"
	"fmt"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/gossip"
)

// missing returns the number of known nodes that are unreachable and did not leave gracefully.
func (a *actor) missing() int {
	n := 0
	for _, e := range a.shown() {
		if e.State == Gone || e.State == Remembered {
			n++
		}
	}
	return n
}

// alone reports whether no peer is alive.
func (a *actor) alone() bool {
	for _, n := range a.nodes {
		if n.State == Alive {
			return false
		}
	}
	return true
}

// targets returns the addresses to join: seeds, then missing nodes, each in random order.
func (a *actor) targets(ctx *runtime.Context) []string {
	out := make([]string, 0, joinTargets)
	listed := make(map[string]bool)
	add := func(addr string) {
		if addr != "" && addr != a.d.gossip.Addr() && !listed[addr] && len(out) < joinTargets {
			listed[addr] = true
			out = append(out, addr)
		}
	}
	seeds := a.d.opts.Seeds
	for _, i := range ctx.Rand().Perm(len(seeds)) {
		if len(out) < joinTargets/2 || len(seeds) <= joinTargets/2 {
			add(seeds[i])
		}
	}
	nodes := a.shown()
	for _, i := range ctx.Rand().Perm(len(nodes)) {
		if s := nodes[i].State; s == Gone || s == Remembered {
			add(nodes[i].GossipAddr)
		}
	}
	return out
}

// startJoin runs one join, unless one is in progress.
func (a *actor) startJoin(ctx *runtime.Context) {
	a.prune(ctx.Now())
	a.recheck = false
	addrs := a.targets(ctx)
	if len(addrs) == 0 {
		a.d.joinEnded()
		a.tries = 0
		a.armJoin(ctx)
		return
	}
	if !a.d.joining.CompareAndSwap(false, true) {
		a.join.Reset(a.d.opts.BackoffMin) // a previous instance's join is still running
		return
	}
	d := a.d
	d.spawn("join", func() {
		n, err := d.gossip.Join(d.ctx, addrs)
		d.joining.Store(false)
		d.send(&joinDone{reached: n, err: err})
	})
}

// recheckSeeds makes a node without a cluster join again soon after gossip has rejected a peer.
// The peer's cluster may have just formed, and only a join finds out that the seeds lead to it.
func (a *actor) recheckSeeds() {
	if a.self.ClusterID == "" && !a.recheck {
		a.recheck, a.relaxed = true, false
		a.join.Reset(a.d.opts.BackoffMin)
	}
}

// joined evaluates a join and plans the next one.
func (a *actor) joined(ctx *runtime.Context, m *joinDone) {
	if a.d.ctx.Err() != nil {
		return // closing
	}
	if m.reached > 0 {
		a.d.metrics.joins.Inc()
	}
	var failed *gossip.JoinError
	foreign := ""
	switch {
	case m.err == nil:
	case isTaken(m.err):
		a.d.end(m.err)
	case errors.As(m.err, &failed):
		for _, f := range failed.Failures {
			a.d.metrics.failed.Inc()
			a.complain(ctx.Steady(), f.Addr, f.Err)
			if errors.Is(f.Err, gossip.ErrForeignCluster) {
				foreign = fmt.Sprintf("%s was not joined: %v", f.Addr, f.Err)
			}
		}
	default:
		a.d.metrics.failed.Inc()
		a.complain(ctx.Steady(), "", m.err)
	}
	a.d.foreign.Store(&foreign)
	a.d.joinEnded() // after end, so that waiters see the fatal error
	if m.reached > 0 && !a.alone() && !errors.Is(m.err, gossip.ErrUnconfirmed) {
		a.tries = 0
	} else {
		a.tries++
	}
	a.armJoin(ctx)
}

// complain logs a failed join, rate-limited per address.
func (a *actor) complain(now time.Time, addr string, err error) {
	if at, ok := a.logged[addr]; ok && now.Sub(at) < logEvery {
		return
	}
	if len(a.logged) > 4*joinTargets {
		clear(a.logged)
	}
	a.logged[addr] = now
	e := a.d.log.Warn().Err(err)
	if addr != "" {
		e = e.Str("addr", addr)
	}
	e.Msg("gossip join failed; retrying")
}

// armJoin plans the next join.
func (a *actor) armJoin(ctx *runtime.Context) {
	a.relaxed = false
	switch {
	case a.recheck:
		a.join.Reset(a.d.opts.BackoffMin)
	case a.tries > 0 || (a.alone() && len(a.d.opts.Seeds) > 0):
		pause := a.d.opts.BackoffMin << min(max(a.tries-1, 0), 16)
		if limit := a.rejoinPause(ctx); pause > limit || pause <= 0 {
			pause = limit
		}
		a.join.Reset(pause/2 + time.Duration(ctx.Rand().Int64N(int64(pause/2)+1)))
	case a.missing() > 0 || a.fewerThanExpected():
		a.join.Reset(a.rejoinPause(ctx))
	default:
		a.relaxed = true
		every := a.d.opts.RefreshEvery
		a.join.Reset(every + time.Duration(ctx.Rand().Int64N(int64(every/4)+1)))
	}
}

func (a *actor) fewerThanExpected() bool {
	n := 1
	for _, e := range a.shown() {
		if e.State == Alive {
			n++
		}
	}
	return n < a.self.Expect
}

// rejoinPause draws from [RejoinMin, RejoinMax].
func (a *actor) rejoinPause(ctx *runtime.Context) time.Duration {
	spread := a.d.opts.RejoinMax - a.d.opts.RejoinMin
	return a.d.opts.RejoinMin + time.Duration(ctx.Rand().Int64N(int64(max(spread, 0))+1))
}
