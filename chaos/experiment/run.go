package experiment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"chronik/chaos/cluster"
	"chronik/chaos/history"
	"chronik/chaos/report"
	"chronik/chaos/scenario"
	"chronik/chaos/workload"
	"chronik/internal/process"
	"chronik/protocol/adminapi"
)

// Options say what to run.
type Options struct {
	Scenario *scenario.Scenario
	Seed     uint64
	// Only are the ids of the schedule's events that happen; nil means all.
	Only []int
	// Binary is the built program.
	Binary string
	// UpgradeFrom is an older binary that forms the cluster. Every restart uses Binary, and the
	// feature level is raised once all nodes run it.
	UpgradeFrom string
	// Dir holds the nodes' data. Default: a temporary directory that is removed.
	Dir string
	// Bootstrap and Admin are the addresses of a running cluster to break, instead
	// of one that is started. Its nodes are neither started nor stopped.
	Bootstrap, Admin []string
	// Command is what a person types to repeat the run, without seed and events.
	Command string
	// Enough ends the faults before their time once it is closed. What happened until then is checked.
	Enough <-chan struct{}
	// Logf is told what happens.
	Logf func(format string, args ...any)
}

// runner is a run under way. Its methods belong to one goroutine.
type runner struct {
	opts   Options
	ctx    context.Context //nolint:containedctx // of the run: what it starts outlasts the step that does
	s      *scenario.Scenario
	h      *history.History
	line   *timeline
	target *workload.Target
	gaps   *workload.Gaps
	prod   *producers
	cons   *consumers
	topics *topics
	txns   *transactions // nil without
	keyed  *keyed        // nil without

	backups   *backups // nil before the first one
	rollout   *rollout // nil unless one is in progress
	halted    bool     // a rollout is stuck, so the cluster will not recover
	flipped   []flippedByte
	upgrading bool // the feature level is being raised, or was

	cluster *cluster.Cluster // nil for a running one
	access  *cluster.Access  // to its nodes
	net     *cluster.Network // nil unless the scenario needs one
	admin   []string         // by node number
	ids     []int32          // broker ids by node number, of a running cluster
	labels  map[int32]string // configured names by node ID, of a running cluster
	nodes   []nodeState
	active  []*happening
	chores  []*chore
	level   map[place]bool // replicas that were in sync once all was healed
	watched chan struct{}  // closed when the watch of leaders has ended
	out     *report.Report
	extra   []history.Violation

	struck map[*scenario.Fault]bool   // injected faults that did
	absent map[*scenario.Fault]string // those that did not find what they aim at, and how the node said so
}

// nodeState is what the run has done to a node.
type nodeState struct {
	down    int  // events that disable it
	stopped bool // killed or stopped, to be started again
	paused  int  // events that pause it
	doomed  bool // it may end by itself
	leaving bool // it is drained, to go for good

	partial time.Time // when one that lacks data that it had lost was hit last; zero: it lacks none
	late    bool      // that is longer ago than it may take, and was told
	lost    string    // how it lost them
	looked  time.Time // for whether it still does
}

// Run carries out a run. The error is why it could not be carried out; what it has
// found is in the report, which may be nil with an error.
func Run(ctx context.Context, opts Options) (*report.Report, error) {
	s := opts.Scenario
	r := &runner{
		opts: opts, s: s, h: history.New(), gaps: workload.NewGaps(), access: new(cluster.Access),
		level: make(map[place]bool), struck: make(map[*scenario.Fault]bool), absent: make(map[*scenario.Fault]string),
		out: &report.Report{Scenario: s, Seed: opts.Seed, Began: time.Now(), Command: opts.repeat()},
	}
	if opts.Dir == "" {
		dir, err := os.MkdirTemp("", "chronik-chaos-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir) //nolint:errcheck // the system removes temporary files, too
		r.opts.Dir = dir
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.ctx = ctx
	defer func() {
		if r.net != nil {
			r.net.Close()
		}
	}()
	if err := r.form(ctx); err != nil {
		return nil, err
	}
	err := r.work(ctx)
	if r.cluster != nil {
		r.out.Logs = r.cluster.Logs()
	}
	r.close(ctx)
	if err != nil && r.cluster != nil {
		err = fmt.Errorf("%w\n%s", err, r.out.Logs)
	}
	if err != nil {
		return nil, err
	}
	r.summarize()
	return r.out, nil
}

// repeat is the command line that repeats the run.
func (o *Options) repeat() string {
	c := fmt.Sprintf("%s --seed %d", o.Command, o.Seed)
	switch {
	case o.Only == nil:
		return c
	case len(o.Only) == 0:
		return c + " --faults 0" // ids begin at 1
	}
	ids := make([]string, len(o.Only))
	for i, id := range o.Only {
		ids[i] = strconv.Itoa(id)
	}
	return c + " --faults " + strings.Join(ids, ",")
}

// form starts the cluster, or finds out about the running one.
func (r *runner) form(ctx context.Context) error {
	seeds := r.opts.Bootstrap
	if len(r.opts.Admin) == 0 {
		var err error
		if r.s.Network() {
			if r.net, err = cluster.NewNetwork(); err != nil {
				return fmt.Errorf("the scenario needs network namespaces, which require Linux and root: %w", err)
			}
		}
		r.opts.Logf("starting %d nodes", r.s.Nodes)
		r.cluster, err = cluster.Form(ctx, cluster.Options{
			ClusterOptions: process.ClusterOptions{
				Binary: r.opts.Binary, Dir: r.opts.Dir, Nodes: r.s.Nodes, Racks: r.s.Load.Keyed > 0, FirstBinary: r.opts.UpgradeFrom,
				Flags: append([]string{"--chaos", "--log-level", "warn"}, r.s.Flags...),
			},
			Network: r.net, Secured: r.s.Locked,
		})
		if err != nil {
			return err
		}
		seeds, r.access = r.cluster.Seeds(), r.cluster.Access()
		for i := range r.cluster.Size() {
			r.admin = append(r.admin, r.cluster.Addr(i, "admin"))
		}
	} else if err := r.meet(ctx); err != nil {
		return err
	}
	r.nodes = make([]nodeState, len(r.admin))
	r.target = &workload.Target{Seeds: seeds, Topics: r.s.Topics, Factor: int16(min(3, len(r.admin))), Patient: r.s.Load.Patient, Access: r.access.Options()}
	r.logIndexes()
	if r.cluster == nil {
		return r.avoidExistingTopics(ctx)
	}
	return nil
}

// meet asks the nodes of a running cluster who they are, and if they let
// themselves be broken.
func (r *runner) meet(ctx context.Context) error {
	if r.s.Locked {
		return fmt.Errorf("scenario %s needs a secured cluster that the run starts itself; omit --bootstrap and --admin", r.s.Name)
	}
	if r.s.Load.Keyed > 0 || r.opts.UpgradeFrom != "" {
		return fmt.Errorf("scenario %s: keyed topics and upgrades need a cluster that the run starts itself; omit --bootstrap and --admin", r.s.Name)
	}
	for i := range r.s.Faults {
		if f := &r.s.Faults[i]; !f.Injected() && f.Fault != scenario.Transfer {
			return fmt.Errorf("scenario %s: the fault %s needs a cluster that the run starts itself; omit --bootstrap and --admin", r.s.Name, f.Fault)
		}
	}
	r.labels = make(map[int32]string)
	for _, addr := range r.opts.Admin {
		var d adminapi.Cluster
		if err := r.call(ctx, addr, "GET", "/api/v1/cluster", nil, &d); err != nil {
			return fmt.Errorf("node at %s: %w", addr, err)
		}
		if err := r.call(ctx, addr, "GET", "/api/v1/chaos", nil, nil); err != nil {
			return fmt.Errorf("node at %s: %w", addr, err)
		}
		r.admin, r.ids = append(r.admin, addr), append(r.ids, d.Node)
		for i := range d.Nodes {
			if n := &d.Nodes[i]; n.Label != n.KafkaAddr {
				r.labels[n.ID] = n.Label
			}
		}
	}
	return nil
}

// work is all of a run between the start of the nodes and their end.
func (r *runner) work(ctx context.Context) error {
	if err := r.startClients(ctx); err != nil {
		return err
	}
	if err := r.faults(ctx); err != nil {
		return err
	}
	if r.halted {
		r.scanLogs()
		return nil
	}
	r.cons.calm.Store(true)
	healed := time.Now()
	r.out.Healed = r.line.since(healed)
	r.opts.Logf("all faults have ended; waiting for the cluster to recover")
	stable := make(chan []history.Violation, 1)
	go func() {
		var wrong []history.Violation
		if r.txns != nil {
			wrong = r.txns.settle(ctx, true)
		}
		stable <- wrong
	}()
	err := r.recover(ctx, healed)
	r.extra = append(r.extra, <-stable...)
	if err != nil {
		return err
	}
	r.out.Recovered = time.Since(healed).Seconds()
	return r.verify(ctx)
}

// startClients creates the topics and starts the clients.
func (r *runner) startClients(ctx context.Context) error {
	if err := r.target.Create(ctx); err != nil {
		return err
	}
	r.line = newTimeline()
	r.prod = &producers{target: r.target, h: r.h, line: r.line, gaps: r.gaps}
	if err := r.prod.start(ctx, &r.s.Load, r.opts.Seed); err != nil {
		return err
	}
	r.cons = &consumers{target: r.target, h: r.h, line: r.line}
	r.cons.start(ctx, *r.s.Load.Consumers, time.Duration(r.s.Load.Churn), r.opts.Seed)
	if r.s.Load.Admin {
		r.topics = &topics{target: r.target, refused: &r.prod.refused}
		r.topics.start(ctx, r.opts.Seed)
	}
	if n := r.s.Load.Transactions; n > 0 {
		r.txns = &transactions{refused: &r.prod.refused, stableLimit: time.Duration(r.s.Limits.Stable)}
		if err := r.txns.start(ctx, r.target, n, r.opts.Seed); err != nil {
			return err
		}
	}
	if n := r.s.Load.Keyed; n > 0 {
		r.keyed = &keyed{refused: &r.prod.refused, found: findings{logf: r.opts.Logf}}
		if err := r.keyed.start(ctx, r.target, n, r.opts.Seed); err != nil {
			return err
		}
	}
	r.watched = make(chan struct{})
	go r.watchLeaders(ctx, append([]string{}, r.target.Seeds...))
	if err := r.awaitWrites(ctx, time.Now(), beginLimit); err != nil {
		return fmt.Errorf("before any fault: %w", err)
	}
	if *r.s.Load.Consumers > 0 {
		if err := r.awaitCommits(ctx, beginLimit); err != nil {
			return fmt.Errorf("before any fault: %w", err)
		}
	}
	if r.txns != nil {
		if err := r.txns.awaitCopies(ctx, beginLimit); err != nil {
			return fmt.Errorf("before any fault: %w", err)
		}
	}
	r.gaps.Begin()
	return nil
}

// awaitCommits waits until the group has committed an offset of every partition
// that is watched. Faults that begin while its first rebalance is under way can
// keep it from reading until they end, and then nothing is learnt about commits.
func (r *runner) awaitCommits(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return await(ctx, func() error {
		for _, p := range r.prod.probed() {
			if r.h.CommitFloor(groupName, p) == 0 {
				return fmt.Errorf("the consumer group committed no offset for %v within %v", p, limit)
			}
		}
		return nil
	})
}

// members returns the numbers of the nodes that were not removed for good.
func (r *runner) members() []int {
	if r.cluster != nil {
		return r.cluster.Members()
	}
	all := make([]int, len(r.admin))
	for i := range all {
		all[i] = i
	}
	return all
}

// beginLimit is how long everything may take to work before anything is broken.
const beginLimit = 3 * time.Minute

// leadersInterval is the time between two looks at who leads.
const leadersInterval = 500 * time.Millisecond

// watchLeaders notes who leads what, as any node that answers sees it.
func (r *runner) watchLeaders(ctx context.Context, seeds []string) {
	defer close(r.watched)
	tick := time.NewTicker(leadersInterval)
	defer tick.Stop()
	for n := 0; ; n++ {
		for i := range seeds {
			ask, cancel := context.WithTimeout(ctx, leadersInterval)
			leaders, err := r.target.Leaders(ask, seeds[(n+i)%len(seeds)])
			cancel()
			if err != nil {
				continue
			}
			l := report.Leads{At: r.line.since(time.Now()), By: make(map[int32]int)}
			for _, p := range r.target.Partitions() {
				if id, ok := leaders[p]; ok {
					l.By[id]++
				} else {
					l.None++
				}
			}
			r.line.led(l)
			break
		}
		select {
		case <-tick.C:
		case <-r.prod.stop.Done():
			return
		}
	}
}

// awaitWrites waits until something was written to every partition that is
// watched, after a moment.
func (r *runner) awaitWrites(ctx context.Context, since time.Time, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	probed := r.prod.probed()
	return await(ctx, func() error {
		if silent := r.gaps.Silent(since, probed); len(silent) > 0 {
			return fmt.Errorf("no record was acknowledged within %v on %d partitions, including %v", limit, len(silent), silent[0])
		}
		return nil
	})
}

// await repeats a check until it is content or ctx ends, and returns its last
// complaint from before then.
func await(ctx context.Context, check func() error) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var last error
	for {
		err := check()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return last
		}
	}
}

// errInterrupted ends a run that a person has ended.
var errInterrupted = errors.New("interrupted")

// close ends the clients and the nodes, whatever state they are in.
func (r *runner) close(ctx context.Context) {
	for _, c := range r.chores {
		c.cancel()
		<-c.done
	}
	if r.backups != nil {
		r.backups.cancel()
		<-r.backups.done
	}
	if r.keyed != nil {
		r.keyed.close()
	}
	if r.topics != nil {
		r.topics.close()
	}
	if r.txns != nil {
		r.txns.close()
	}
	if r.cons != nil {
		r.cons.close()
	}
	if r.prod != nil {
		r.prod.close()
	}
	if r.watched != nil {
		<-r.watched
	}
	if r.cluster != nil {
		r.cluster.Close()
		return
	}
	for _, addr := range r.admin {
		r.call(context.WithoutCancel(ctx), addr, "DELETE", "/api/v1/chaos/faults", nil, nil) //nolint:errcheck // they end by themselves
	}
}
