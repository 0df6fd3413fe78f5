package examiner

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"chronik/actors/node/core"
	"chronik/actors/runtime"
)

// NotReady returns why the node does not serve Kafka clients, empty if it does.
func (x *Examiner) NotReady() []string {
	var reasons []string
	if !x.Ready.Load() {
		reasons = append(reasons, cmp.Or(x.Status(), "the node is starting or stopping"))
	}
	if electing, _ := x.Leaderless(); len(electing) > 0 {
		reasons = append(reasons, fmt.Sprintf("shards without a ready leader: %s", core.IDs(electing)))
	}
	return append(reasons, x.Unhealthy()...)
}

// Unhealthy returns which actors do not get on.
func (x *Examiner) Unhealthy() []string {
	if err := x.System.Healthy(); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// Degraded names what this node does not serve though it is ready, for /ready.
func (x *Examiner) Degraded() []string {
	var out []string
	if x.Ready.Load() && x.DiskFull() {
		out = append(out, fullDisk)
	}
	out = append(out, x.givenUp.all()...)
	if _, lost := x.Leaderless(); len(lost) > 0 {
		out = append(out, "shards without a leader, since most of their voters are away: "+core.IDs(lost))
	}
	return out
}

// ErrActorGaveUp ends a node when a part of the node that it cannot do
// without failed again and again.
var ErrActorGaveUp = errors.New("a part of this node fails again and again; what it stored is whole, start it again, and report the error")

// givenUp are the actors that supervision gave up while the node goes on.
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

// ActorGaveUp is told of an actor that failed again and again, on its worker. One
// that serves a partition, a group or a peer leaves the others to go on: what makes
// it fail may follow it to the next node, and would end that too. /ready names it.
// Any other one is needed for everything, so that the node ends and its replicas
// take over, instead of looking alive.
func (x *Examiner) ActorGaveUp(ref *runtime.Ref, err error) {
	switch ref.Class() {
	case "partition", "coordinator", "link":
		x.givenUp.add(err.Error())
	default:
		x.End(fmt.Errorf("%w: %w", ErrActorGaveUp, err))
	}
}
