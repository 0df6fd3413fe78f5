package experiment

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"chronik/chaos/history"
	"chronik/chaos/report"
	"chronik/chaos/scenario"
)

// activeEvent is an event that has begun and not yet ended.
type activeEvent struct {
	scenario.Event
	nodes  []int
	ids    map[int]uint64 // IDs of the injected faults, by node index
	struck time.Time
	until  time.Time
	out    *report.Event
}

// faults executes the schedule, then ends the events that are still active.
func (r *runner) faults(ctx context.Context) error {
	events := r.s.Schedule(r.opts.Seed)
	if r.opts.Only != nil {
		events = slices.DeleteFunc(events, func(e scenario.Event) bool { return !slices.Contains(r.opts.Only, e.ID) })
	}
	began := time.Now()
	over := began.Add(time.Duration(r.s.Duration))
	r.opts.Logf("%d faults in %v", len(events), time.Duration(r.s.Duration))
	for {
		next := over
		if len(events) > 0 {
			next = began.Add(events[0].At)
		}
		ending := r.earliest()
		if ending != nil && ending.until.Before(next) {
			next = ending.until
		} else {
			ending = nil
		}
		if next.After(over) {
			next, ending = over, nil
		}
		if err := r.pauseUntil(ctx, next); err != nil {
			return err
		}
		switch {
		case closed(r.opts.Enough) || r.halted:
			r.opts.Logf("ending the faults early, after %v of %v", time.Since(began).Round(time.Second), time.Duration(r.s.Duration))
			return r.heal(ctx)
		case ending != nil:
			if r.outliving(ending) {
				ending.until = time.Now().Add(outliveInterval)
			} else if err := r.end(ctx, ending); err != nil {
				return err
			}
		case !next.Before(over):
			if r.replacingBinaries() || slices.ContainsFunc(r.active, r.outliving) {
				over = time.Now().Add(outliveInterval)
				continue
			}
			r.failUnmatchedTargets()
			return r.heal(ctx)
		default:
			if err := r.begin(ctx, events[0]); err != nil {
				return err
			}
			events = events[1:]
		}
	}
}

// outliveInterval is how often the run checks whether the remaining nodes have taken over.
const outliveInterval = 20 * time.Millisecond

// outliving reports whether an event must be extended because some partition has not been written
// to since it began. Exceeding Limits.Recover is a violation.
func (r *runner) outliving(h *activeEvent) bool {
	if !h.Fault.Outlived {
		return false
	}
	silent := r.gaps.Silent(h.struck, r.prod.probed())
	limit := time.Duration(r.s.Limits.Recover)
	if len(silent) == 0 || time.Since(h.struck) < limit {
		return len(silent) > 0
	}
	r.violate(history.Stuck, "the remaining nodes did not take over within %v after %s: no record was acknowledged on %d partitions, including %v",
		limit, describe(&h.Event), len(silent), silent[0])
	h.struck = time.Time{} // report it only once
	return false
}

// earliest returns the event that ends first.
func (r *runner) earliest() *activeEvent {
	if len(r.active) == 0 {
		return nil
	}
	return slices.MinFunc(r.active, func(a, b *activeEvent) int { return a.until.Compare(b.until) })
}

// superviseInterval is how often the run checks for nodes that have exited.
const superviseInterval = 200 * time.Millisecond

// pauseUntil supervises the nodes until the given time, or until the faults end early.
func (r *runner) pauseUntil(ctx context.Context, at time.Time) error {
	for {
		if err := r.supervise(ctx); err != nil {
			return err
		}
		left := time.Until(at)
		if left <= 0 {
			return nil
		}
		select {
		case <-time.After(min(left, superviseInterval)):
		case <-r.opts.Enough:
			return nil
		case <-ctx.Done():
			return errInterrupted
		}
	}
}

// supervise advances recoveries, retirements, rollouts and upgrades, and restarts nodes that have
// exited. An exit that no fault explains is a violation.
func (r *runner) supervise(ctx context.Context) error {
	if r.cluster == nil {
		return nil
	}
	r.trackRecovery(ctx)
	if err := errors.Join(r.retire(ctx), r.roll(ctx)); err != nil {
		return err
	}
	r.upgrade()
	for _, i := range r.members() {
		n := &r.nodes[i]
		if n.stopped || r.cluster.Check(i) == nil {
			continue
		}
		if !n.doomed {
			r.violate(history.Crashed, "%v", r.cluster.Check(i))
		}
		r.opts.Logf("%s exited; restarting it", r.name(i))
		n.doomed = false
		if err := r.cluster.Launch(i); err != nil {
			return err
		}
	}
	return nil
}

// stop shuts nodes down gracefully. An unclean exit is a violation but does not abort the run,
// because a long run would then rarely find anything else.
func (r *runner) stop(ctx context.Context, nodes ...int) error {
	err := r.cluster.Stop(ctx, nodes...)
	if err == nil {
		return nil
	}
	for _, i := range nodes {
		if r.cluster.Check(i) == nil {
			return err // the node is still running
		}
	}
	r.violate(history.Unclean, "%s", ends(err.Error()))
	return nil
}

// ends returns the first and the last line of a text, such as an error with a log.
func ends(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	if len(lines) == 1 {
		return lines[0]
	}
	return lines[0] + " … " + lines[len(lines)-1]
}

func (r *runner) violate(k history.Kind, format string, args ...any) {
	r.extra = append(r.extra, history.Violation{Kind: k, Detail: fmt.Sprintf(format, args...)})
}

// begin starts an event, or records why it was skipped.
func (r *runner) begin(ctx context.Context, e scenario.Event) error {
	h := &activeEvent{Event: e, until: time.Now().Add(e.For), ids: make(map[int]uint64)}
	r.out.Events = append(r.out.Events, report.Event{
		ID: e.ID, Fault: e.Fault.Fault, Target: e.Fault.Target, Nodes: []int{}, NodeIDs: []int32{}, Began: r.line.since(time.Now()), Seed: e.Draw,
	})
	place := len(r.out.Events) - 1
	skip := func(why string) {
		r.out.Events[place].Skipped = why
		r.out.Events[place].Ended = r.out.Events[place].Began
		r.opts.Logf("event %d, %s: skipped, %s", e.ID, describe(&e), why)
	}
	var why string
	if h.nodes, why = r.choose(ctx, &e); why != "" {
		skip(why)
		return nil
	}
	var err error
	if e.Fault.Injected() {
		err = r.injectSomewhere(ctx, h)
	} else {
		err = r.strike(ctx, h)
	}
	if s := (skipped{}); errors.As(err, &s) {
		skip(s.Error())
		return nil
	}
	if err != nil {
		return fmt.Errorf("event %d, %s: %w", e.ID, describe(&e), err)
	}
	r.opts.Logf("event %d, %s on %s for %v", e.ID, describe(&e), r.name(h.nodes...), e.For.Round(time.Millisecond))
	r.out.Events[place].Nodes = h.nodes
	h.out = &report.Event{ID: e.ID}
	for _, i := range h.nodes {
		r.out.Events[place].NodeIDs = append(r.out.Events[place].NodeIDs, r.nodeID(i))
		if e.Fault.Disables() {
			r.nodes[i].down++
		}
		if e.Fault.Ends() {
			r.nodes[i].doomed = true
		}
	}
	h.struck = time.Now()
	r.active = append(r.active, h)
	r.rewire()
	return nil
}

// skipped is the reason why an event cannot happen now. It is not a failure.
type skipped struct{ error }

func describe(e *scenario.Event) string {
	if e.Fault.Injected() {
		return e.Fault.Fault + " " + e.Fault.Target
	}
	return e.Fault.Fault
}

// choose returns the nodes that an event hits, or why there is none.
func (r *runner) choose(ctx context.Context, e *scenario.Event) (nodes []int, why string) {
	if e.Fault.Fault == scenario.Join && !e.Fault.Injected() {
		return nil, ""
	}
	if e.Fault.Rolls() || e.Fault.Fault == scenario.Backup {
		return r.members(), ""
	}
	if r.rollout != nil && (e.Fault.Disables() || e.Fault.Forgets()) {
		return nil, "a rollout is in progress"
	}
	var up, partial []int
	down := 0
	for _, i := range r.members() {
		n := &r.nodes[i]
		switch out := n.down > 0 || n.stopped || n.paused > 0; {
		case !out && n.partial.IsZero():
			up = append(up, i)
			continue
		case !out:
			partial = append(partial, i)
		}
		down++
	}
	if len(up) == 0 {
		return nil, "no node is up"
	}
	if e.Fault.Node == "all" {
		return up, ""
	}
	if (e.Fault.Disables() || e.Fault.Forgets()) && down >= *r.s.Limits.Down {
		if len(partial) == 0 {
			return nil, fmt.Sprintf("%d nodes are already down", down)
		}
		// The other nodes must stay up until this one has recovered its data. It may be hit again,
		// but rarely enough that it can recover.
		if e.Draw>>48%3 != 0 {
			return nil, fmt.Sprintf("%s has not recovered its data yet", r.name(partial[0]))
		}
		up = partial[:1]
		r.nodes[partial[0]].partial = time.Now()
	}
	want := -1
	switch e.Fault.Node {
	case "any":
	case "leader", "follower":
		want = r.leader(ctx, up, e.Draw)
		if e.Fault.Node == "follower" {
			up = slices.DeleteFunc(up, func(i int) bool { return i == want })
			want = -1
		}
	case "controller":
		want = r.controller(ctx, up)
	default:
		fmt.Sscanf(e.Fault.Node, "%d", &want) //nolint:errcheck // the scenario was checked
	}
	if want >= len(r.nodes) {
		return nil, fmt.Sprintf("no node has index %d: indexes count from 0 in the order of --admin", want)
	}
	if want >= 0 {
		if !slices.Contains(up, want) {
			return nil, r.name(want) + " is down"
		}
		return []int{want}, ""
	}
	if len(up) == 0 {
		return nil, "no matching node is up"
	}
	return []int{up[e.Draw%uint64(len(up))]}, ""
}

// leader returns the index of the node that leads the partition selected by draw, or -1 if the
// leader is unknown.
func (r *runner) leader(ctx context.Context, up []int, draw uint64) int {
	partitions := r.target.Partitions()
	p := partitions[draw%uint64(len(partitions))]
	for _, i := range up {
		ask, cancel := context.WithTimeout(ctx, time.Second)
		leaders, err := r.target.Leaders(ask, r.target.Seeds[i%len(r.target.Seeds)])
		cancel()
		if id, ok := leaders[p]; err == nil && ok {
			return r.byID(id)
		}
	}
	return -1
}

func (r *runner) controller(ctx context.Context, up []int) int {
	for _, i := range up {
		if d, err := r.describeCluster(ctx, i); err == nil && d.Controller >= 0 {
			return r.byID(d.Controller)
		}
	}
	return -1
}

func (r *runner) byID(id int32) int {
	if r.cluster != nil {
		return r.cluster.ByID(id)
	}
	return slices.Index(r.ids, id)
}

// strike executes a fault that has no target.
func (r *runner) strike(ctx context.Context, h *activeEvent) error {
	switch h.Fault.Fault {
	case scenario.Kill:
		for _, i := range h.nodes {
			if r.cluster.Check(i) != nil {
				return skipped{fmt.Errorf("%s has just exited", r.name(i))}
			}
		}
		r.scanLogs()
		err := r.cluster.Kill(h.nodes...)
		for _, i := range h.nodes {
			r.nodes[i].stopped = true
		}
		return err
	case scenario.Stop:
		r.scanLogs()
		for _, i := range h.nodes {
			r.nodes[i].stopped = true
		}
		return r.stop(ctx, h.nodes...)
	case scenario.Pause:
		for _, i := range h.nodes {
			r.cluster.Pause(i)
			r.nodes[i].paused++
		}
	case scenario.Join:
		i, err := r.cluster.Add(ctx)
		if err != nil {
			return err
		}
		r.nodes = append(r.nodes, nodeState{})
		r.admin = append(r.admin, r.cluster.Addr(i, "admin"))
		h.nodes = []int{i}
	case scenario.Transfer:
		return r.transfer(ctx, h)
	case scenario.Rebalance:
		r.requestChange("rebalance", -1, false)
	case scenario.Move:
		return r.move(ctx, h.Draw)
	case scenario.ExchangeKeys:
		return r.cluster.ExchangeKeys()
	case scenario.Drain, scenario.Replace:
		r.requestChange("drain", h.nodes[0], false)
	case scenario.Retire:
		r.requestChange("drain", h.nodes[0], false)
		r.nodes[h.nodes[0]].leaving = true
	case scenario.LoseLog, scenario.LoseDisk, scenario.SetBack:
		return r.loseData(h.nodes[0], &h.Event)
	case scenario.Corrupt:
		return r.corrupt(h)
	case scenario.Backup:
		return r.startBackup()
	case scenario.RollRestart, scenario.RollDisks, scenario.RollNodes:
		return r.startRollout(&h.Event)
	}
	return nil
}

// transfer moves the leader of a shard to another replica.
func (r *runner) transfer(ctx context.Context, h *activeEvent) error {
	d, err := r.describeCluster(ctx, h.nodes[0])
	if err != nil {
		return skipped{err}
	}
	if len(d.Shards) == 0 {
		return skipped{errors.New("there is no shard")}
	}
	s := d.Shards[h.Draw%uint64(len(d.Shards))]
	var others []int32
	for _, rep := range s.Replicas {
		if rep.Node != s.Leader && rep.Role == "voter" {
			others = append(others, rep.Node)
		}
	}
	if len(others) == 0 {
		return skipped{fmt.Errorf("shard %d has no other replica", s.ID)}
	}
	to := others[(h.Draw>>32)%uint64(len(others))]
	err = r.call(ctx, r.admin[h.nodes[0]], "POST", "/api/v1/cluster/transfer-leader", map[string]any{"shard": s.ID, "node": fmt.Sprint(to)}, nil)
	if err != nil {
		return skipped{err} // Raft may reject the transfer, for example while nodes are down
	}
	return nil
}

// end ends an event.
func (r *runner) end(ctx context.Context, h *activeEvent) error {
	r.active = slices.DeleteFunc(r.active, func(o *activeEvent) bool { return o == h })
	r.rewire()
	strikes := uint64(0)
	for _, i := range h.nodes {
		n := &r.nodes[i]
		if h.Fault.Disables() {
			n.down--
		}
		if id := h.ids[i]; id != 0 {
			strikes += r.strikes(ctx, i, id)
		}
		if h.Fault.Injected() {
			continue
		}
		switch h.Fault.Fault {
		case scenario.Pause:
			if n.paused--; n.paused == 0 {
				r.cluster.Resume(i)
			}
		case scenario.Kill, scenario.Stop:
			n.stopped = false
			if err := errors.Join(r.saveDataDir(i), r.cluster.Launch(i)); err != nil {
				return err
			}
		case scenario.Drain:
			r.requestChange("undrain", i, false)
		case scenario.Replace:
			r.requestChange("remove", i, true)
			if err := r.loseData(i, &h.Event); err != nil {
				return err
			}
		}
	}
	for i := range r.out.Events {
		if e := &r.out.Events[i]; e.ID == h.ID {
			e.Ended, e.Strikes = r.line.since(time.Now()), strikes
		}
	}
	return nil
}

// strikes returns how often an injected fault has triggered, or 0 if the node is down or has
// restarted.
func (r *runner) strikes(ctx context.Context, node int, id uint64) uint64 {
	var s status
	if r.call(ctx, r.admin[node], "GET", "/api/v1/chaos", nil, &s) != nil {
		return 0
	}
	for _, f := range slices.Concat(s.Active, s.Ended) {
		if f.ID == id {
			return f.Injected
		}
	}
	return 0
}

// heal ends all events, clears injected faults and starts the nodes that are not running.
func (r *runner) heal(ctx context.Context) error {
	for _, h := range slices.Clone(r.active) {
		if err := r.end(ctx, h); err != nil {
			return err
		}
	}
	if err := r.endRollout(ctx); err != nil {
		return err
	}
	for _, i := range r.members() {
		if err := r.call(ctx, r.admin[i], "DELETE", "/api/v1/chaos/faults", nil, nil); err != nil {
			r.opts.Logf("could not clear the faults of %s: %v", r.name(i), err) // a node that is starting has none
		}
	}
	return r.supervise(ctx)
}

// recover waits until the cluster has fully recovered. Exceeding a limit is a violation.
func (r *runner) recover(ctx context.Context, healed time.Time) error {
	limit := time.Duration(r.s.Limits.Recover)
	for _, step := range []struct {
		what  string
		limit time.Duration
		check func(context.Context) error
	}{
		{"all partitions to accept writes", time.Duration(r.s.Limits.Resume), func(ctx context.Context) error { return r.awaitWrites(ctx, healed, limit) }},
		{"all nodes to be ready", limit, r.allReady},
		{"all replicas and cluster changes to complete", limit, r.allReplicated},
		{"the upgrade to finish", limit, r.upgraded},
		{"all nodes to agree on the leaders", limit, r.sameLeaders},
		{"the doctor findings to clear", limit, r.checkDoctor},
		{"leaders and data to be balanced", limit, r.checkBalance},
	} {
		bounded, cancel := context.WithDeadline(ctx, healed.Add(step.limit))
		err := await(bounded, func() error { return step.check(bounded) })
		cancel()
		if err != nil {
			if ctx.Err() != nil {
				return errInterrupted
			}
			r.violate(history.Stuck, "still waiting, %v after the faults ended, for %s: %v", step.limit, step.what, err)
			return nil
		}
	}
	return nil
}

func (r *runner) allReady(ctx context.Context) error {
	if err := r.supervise(ctx); err != nil {
		return err
	}
	for _, i := range r.members() {
		if why := r.ready(ctx, r.admin[i]); why != "" {
			return fmt.Errorf("%s: %s", r.name(i), why)
		}
	}
	return nil
}

// bugs are strings that must never appear in a node's log.
var bugs = []string{`"message":"bug:`, "panic:", "DATA RACE", "fatal error:", "concurrent map", `"level":"fatal"`, `"level":"panic"`, "invariant: "}

// scanLogs records a violation for each line of the nodes' log tails that contains one of bugs.
func (r *runner) scanLogs() {
	if r.cluster == nil {
		return
	}
	found := make(map[string]bool)
	for line := range strings.Lines(r.cluster.Logs()) {
		for _, bug := range bugs {
			if strings.Contains(line, bug) && !strings.Contains(line, "injected fault") {
				found[strings.TrimSpace(line)] = true
			}
		}
	}
	for _, line := range slices.Sorted(maps.Keys(found)) {
		if !slices.ContainsFunc(r.extra, func(v history.Violation) bool { return v.Detail == line }) {
			r.violate(history.Bug, "%s", line)
		}
	}
}
