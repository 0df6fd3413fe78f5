package status

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/runtime"
)

// leaderlessGrace is how long a local shard may be without a leader before the node stops being
// ready. It covers an election and the fencing of failed nodes, after which a shard without a
// quorum counts as degraded. What lasts longer means that this node is cut off or stuck, or that
// the metadata shard has lost its quorum.
const leaderlessGrace = 10 * time.Second

// NotServing returns why the node does not serve Kafka clients, empty if it does.
func (x *Monitor) NotServing() []string {
	var reasons []string
	if !x.Ready.Load() {
		reasons = append(reasons, cmp.Or(x.Status(), "the node is starting or stopping"))
	}
	if stalled := x.stalled.Load(); stalled != nil {
		reasons = append(reasons, fmt.Sprintf("shards without a ready leader for over %v: %s", leaderlessGrace, core.IDs(*stalled)))
	}
	return append(reasons, x.Unhealthy()...)
}

// NotReady returns why the node is not ready, empty if it is. A ready node serves Kafka clients,
// has caught up and votes in all shards where it is meant to, so the next node may be stopped.
func (x *Monitor) NotReady() []string {
	reasons := x.NotServing()
	if lagging := x.lagging.Load(); lagging != nil {
		reasons = append(reasons, *lagging...)
	}
	return reasons
}

// watchLeaders records which local shards have been without a leader for longer than
// leaderlessGrace. The node may have missed entries meanwhile, so it has to catch up again.
func (x *Monitor) watchLeaders(now time.Time) {
	electing, _ := x.Leaderless()
	stalled := x.electing.overdue(electing, now)
	if len(stalled) > 0 {
		x.stalled.Store(new(stalled))
		return
	}
	if x.stalled.Load() != nil {
		x.startCatchUp()
		x.stalled.Store(nil)
	}
}

// elections holds since when shards have been without a leader at every check.
type elections map[uint64]time.Time

// overdue takes the shards that have no leader now, and returns those beyond leaderlessGrace.
func (e *elections) overdue(electing []uint64, now time.Time) (overdue []uint64) {
	before := *e
	*e = nil
	for _, id := range electing {
		since, known := before[id]
		if !known {
			since = now
		}
		if *e == nil {
			*e = make(elections)
		}
		if (*e)[id] = since; now.Sub(since) > leaderlessGrace {
			overdue = append(overdue, id)
		}
	}
	return overdue
}

// Unhealthy describes the actors that are stuck.
func (x *Monitor) Unhealthy() []string {
	if err := x.System.Healthy(); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// Degraded lists, for /ready, what this node does not serve although it is ready.
func (x *Monitor) Degraded() []string {
	var out []string
	if x.Ready.Load() && x.DiskFull() {
		out = append(out, fullDisk)
	}
	out = append(out, x.givenUp.all()...)
	if _, lost := x.Leaderless(); len(lost) > 0 {
		out = append(out, "shards without a leader because most of their voters are down: "+core.IDs(lost))
	}
	return out
}

// ErrActorGaveUp is the exit reason of a node in which an essential actor failed repeatedly.
var ErrActorGaveUp = errors.New("a component of this node failed repeatedly; stored data is intact; restart the node and report the error")

// givenUp lists the actors that the supervisor stopped restarting while the node keeps running.
type givenUp struct {
	mu       sync.Mutex
	verdicts []string
}

func (g *givenUp) add(verdict string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.verdicts = append(g.verdicts, verdict)
}

func (g *givenUp) all() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.verdicts)
}

// ActorGaveUp is called on the worker of an actor that failed repeatedly. If the actor serves one
// partition or peer, as a coordinator of any kind does, the node continues and /ready reports it:
// the cause could follow a failover and stop the next node too. Any other actor is essential, so
// the node exits and other replicas take over.
func (x *Monitor) ActorGaveUp(ref *runtime.Ref, err error) {
	switch class := ref.Class(); {
	case class == "partition", class == "link", x.IsCoordinator(class):
		x.givenUp.add(err.Error())
	default:
		x.End(fmt.Errorf("%w: %w", ErrActorGaveUp, err))
	}
}
