package experiment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"chronik/chaos/cluster"
	"chronik/chaos/history"
	"chronik/chaos/scenario"
)

// absent is the error of a node on which a fault's target matches nothing.
type absent struct{ error }

// injectSomewhere injects a fault into the chosen nodes. If the scenario allows any node and the
// target matches nothing on the chosen one, it tries the others.
func (r *runner) injectSomewhere(ctx context.Context, h *activeEvent) error {
	chosen := h.nodes
	err := r.inject(ctx, h)
	for i := range r.nodes {
		if _, missed := errors.AsType[absent](err); !missed || h.Fault.Node != "any" {
			break
		}
		if n := &r.nodes[i]; i != chosen[0] && n.down == 0 && !n.stopped && n.paused == 0 {
			h.nodes = []int{i}
			err = r.inject(ctx, h)
		}
	}
	if missed, ok := errors.AsType[absent](err); ok {
		r.absent[h.Fault] = missed.Error()
		return skipped{err} // the node may currently lead nothing, or coordinate no group
	}
	if err == nil {
		r.struck[h.Fault] = true
	}
	return err
}

// failUnmatchedTargets records a violation for each fault whose target never matched, because the
// run has then not tested what the scenario claims.
func (r *runner) failUnmatchedTargets() {
	for i := range r.s.Faults {
		f := &r.s.Faults[i]
		if why := r.absent[f]; why != "" && !r.struck[f] {
			r.violate(history.NeverStruck, "fault %d, %s of %s: %s", i+1, f.Fault, f.Target, why)
		}
	}
}

// inject sends the fault to the event's nodes, and removes from the event those on which the target
// matches nothing.
func (r *runner) inject(ctx context.Context, h *activeEvent) error {
	f := h.Fault
	var hit []int
	var missed error
	for n, i := range h.nodes {
		req := fault{
			Target: f.Target, Fault: f.Fault, For: h.For.String(), Probability: f.Probability, Count: f.Count,
			Seed: h.Draw + uint64(n), Direction: f.Direction, Class: f.Class, Percent: f.Percent,
		}
		if f.Delay > 0 {
			req.Delay = time.Duration(f.Delay).String()
		}
		if f.By != 0 {
			req.By = time.Duration(f.By).String()
		}
		var out fault
		err := r.call(ctx, r.admin[i], "POST", "/api/v1/chaos/faults", req, &out)
		switch {
		case ctx.Err() != nil:
			return errInterrupted
		case err != nil && strings.Contains(err.Error(), "no actor matches"):
			missed = absent{err}
			continue
		case f.Ends() && brokeOff(err): // the node exited before it could respond
		case err != nil && r.nodes[i].down == 0 && r.ready(ctx, r.admin[i]) == "":
			return fmt.Errorf("%s: %w", r.name(i), err)
		case err != nil:
			return skipped{fmt.Errorf("%s is unreachable: %w", r.name(i), err)}
		default:
			h.ids[i] = out.ID
		}
		hit = append(hit, i)
	}
	if len(hit) == 0 {
		return missed
	}
	h.nodes = hit
	return nil
}

// brokeOff reports whether the connection closed between request and response.
func brokeOff(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}

// rewire applies the active network faults.
func (r *runner) rewire() {
	if r.net == nil {
		return
	}
	ways := make(map[cluster.Way]cluster.Impairment)
	for _, h := range r.active {
		if h.Fault.OfNetwork() {
			impair(ways, &h.Event, h.nodes[0], r.members())
		}
	}
	r.net.Impair(ways)
}

// impair adds an event's effect on the links from and to a node.
func impair(ways map[cluster.Way]cluster.Impairment, e *scenario.Event, node int, members []int) {
	f := e.Fault
	wrong := cluster.Impairment{Cut: f.Fault != scenario.Far, Delay: time.Duration(f.Delay), Loss: f.Probability}
	add := func(from, to int) {
		w := cluster.Way{From: from, To: to}
		was := ways[w]
		ways[w] = cluster.Impairment{Cut: was.Cut || wrong.Cut, Delay: max(was.Delay, wrong.Delay), Loss: max(was.Loss, wrong.Loss)}
	}
	others := slices.DeleteFunc(slices.Clone(members), func(i int) bool { return i == node })
	switch f.Fault {
	case scenario.Part:
		others = others[(e.Draw>>32)%uint64(len(others)):][:1]
	case scenario.Far:
		add(node, cluster.Clients)
	}
	for _, other := range others {
		if f.Fault != scenario.Deafen {
			add(node, other)
		}
		if f.Fault != scenario.Mute && f.Fault != scenario.Far {
			add(other, node)
		}
	}
}
