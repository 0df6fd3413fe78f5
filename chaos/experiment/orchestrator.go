package experiment

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"chronik/chaos/history"
	"chronik/chaos/scenario"
)

// rollout replaces one node after the other, as a StatefulSet does. It stops the next node as soon
// as all nodes return 200 at /ready, and knows nothing else about the cluster.
type rollout struct {
	scenario.Event
	left    []int     // nodes that it has not stopped yet
	current int       // the node that it stopped last, or -1
	since   time.Time // of its last step
}

// startRollout begins a rollout. Its first step waits for the faults in force that hold a node down.
func (r *runner) startRollout(e *scenario.Event) error {
	if r.rollout != nil {
		return skipped{errors.New("a rollout is in progress")}
	}
	nodes := r.members()
	rand.New(rand.NewPCG(e.Draw, 4)).Shuffle(len(nodes), func(a, b int) { nodes[a], nodes[b] = nodes[b], nodes[a] })
	r.rollout = &rollout{Event: *e, left: nodes, current: -1, since: time.Now()}
	return nil
}

// roll takes the next step of the rollout, if one is due.
func (r *runner) roll(ctx context.Context) error {
	o := r.rollout
	switch {
	case o == nil:
		return nil
	case o.current >= 0 && r.nodes[o.current].stopped:
		if time.Since(o.since) < o.For {
			return nil
		}
		r.nodes[o.current].stopped, o.since = false, time.Now()
		return r.cluster.Launch(o.current)
	case o.current < 0 && len(o.left) > 0 && slices.ContainsFunc(r.members(), r.impaired):
		o.since = time.Now()
		return nil
	}
	if why := r.unready(ctx); why != "" {
		if limit := time.Duration(r.s.Limits.Recover); time.Since(o.since) > limit {
			r.violate(history.Stuck, "%s has waited %v for /ready: %s", o.Fault.Fault, limit, why)
			r.rollout, r.halted = nil, true
		}
		return nil
	}
	if o.current >= 0 {
		r.opts.Logf("%s: %s is ready after %v", o.Fault.Fault, r.name(o.current), time.Since(o.since).Round(time.Millisecond))
	}
	o.left = slices.DeleteFunc(o.left, func(i int) bool { return !slices.Contains(r.members(), i) })
	if len(o.left) == 0 {
		r.rollout = nil
		return nil
	}
	o.current, o.left = o.left[0], o.left[1:]
	return r.takeDown(ctx, o)
}

// impaired reports whether another fault holds a node down or has taken data from it.
func (r *runner) impaired(i int) bool {
	n := &r.nodes[i]
	return n.down > 0 || n.stopped || n.paused > 0 || !n.partial.IsZero() && !n.late
}

// unready returns why a node is not ready, or "" if all are.
func (r *runner) unready(ctx context.Context) string {
	for _, i := range r.members() {
		if why := r.ready(ctx, r.admin[i]); why != "" {
			return fmt.Sprintf("%s: %s", r.name(i), why)
		}
		if err := r.cluster.Learn(i); err != nil {
			return err.Error()
		}
	}
	return ""
}

// takeDown stops the rollout's current node and removes what its successor will not have.
func (r *runner) takeDown(ctx context.Context, o *rollout) error {
	i := o.current
	r.scanLogs()
	r.nodes[i].stopped = true
	if err := r.stop(ctx, i); err != nil {
		return err
	}
	o.since = time.Now()
	if o.Fault.Fault == scenario.RollRestart {
		return nil
	}
	r.cluster.Forget(i)
	err := errors.Join(os.RemoveAll(r.cluster.Dir(i)), os.RemoveAll(r.backupDir(i)))
	if o.Fault.Fault == scenario.RollNodes {
		err = errors.Join(err, r.cluster.Readdress(i))
	}
	return err
}

// endRollout waits for the node that is being replaced and leaves the remaining ones alone.
func (r *runner) endRollout(ctx context.Context) error {
	if r.rollout != nil {
		r.rollout.left = nil
	}
	for r.rollout != nil {
		if err := r.supervise(ctx); err != nil {
			return err
		}
		if sleep(ctx, superviseInterval); ctx.Err() != nil {
			return errInterrupted
		}
	}
	return nil
}

// replacingBinaries reports whether a rollout has nodes of an older binary left. The run then lasts
// longer than planned.
func (r *runner) replacingBinaries() bool { return r.rollout != nil && len(r.cluster.Outdated()) > 0 }

// upgrade raises the feature level, as 'chronik cluster features upgrade' does, once every node of
// an upgrade run has been restarted with the new binary.
func (r *runner) upgrade() {
	if r.opts.UpgradeFrom == "" || r.upgrading || r.rollout != nil || len(r.cluster.Outdated()) > 0 {
		return
	}
	r.opts.Logf("all nodes run the new binary; raising the feature level")
	r.upgrading = true
	r.requestChange("upgrade", -1, false)
}

// upgraded fails until an upgrade run has reached the highest feature level of the new binary.
func (r *runner) upgraded(ctx context.Context) error {
	if r.opts.UpgradeFrom == "" {
		return nil
	}
	if old := r.cluster.Outdated(); len(old) > 0 {
		return fmt.Errorf("the scenario never restarted %s; use one with %s", r.name(old...), scenario.RollRestart)
	}
	d, err := r.describeCluster(ctx, r.members()[0])
	if err != nil {
		return err
	}
	for _, n := range d.Nodes {
		if n.MaxLevel == d.Level {
			continue
		}
		if r.unfinished() == nil {
			r.requestChange("upgrade", -1, false) // a rebalance may have taken its place
		}
		return fmt.Errorf("the feature level is %d, node %d supports %d", d.Level, n.ID, n.MaxLevel)
	}
	r.opts.Logf("the cluster is at feature level %d", d.Level)
	return nil
}
