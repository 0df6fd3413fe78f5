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

// Options configure a run.
type Options struct {
	Scenario *scenario.Scenario
	Seed     uint64
	// Only lists the IDs of the scheduled events to execute; nil means all.
	Only []int
	// Binary is the path of the chronik binary.
	Binary string
	// UpgradeFrom is an older binary that forms the cluster. Every restart uses Binary, and the
	// feature level is raised once all nodes run it.
	UpgradeFrom string
	// Dir holds the nodes' data. Default: a temporary directory that is removed.
	Dir string
	// Bootstrap and Admin are the addresses of a running cluster to use instead of starting one.
	// The run neither starts nor stops its nodes.
	Bootstrap, Admin []string
	// Command is the command line that repeats the run, without --seed and --faults.
	Command string
	// Closing Enough ends the faults early. The run up to that point is still checked.
	Enough <-chan struct{}
	// Logf receives progress messages.
	Logf func(format string, args ...any)
}

// runner is a run in progress. Its methods are called from one goroutine. They identify nodes by
// index; see [runner.name] for messages.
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
	config *settings     // nil unless the run changes settings
	txns   *transactions // nil if the scenario has none
	keyed  *keyed        // nil if the scenario has none

	backups   *backups // nil before the first one
	rollout   *rollout // nil unless one is in progress
	halted    bool     // a rollout is stuck, so the cluster will not recover
	flipped   []flippedByte
	upgrading bool // the feature level is being raised, or was

	cluster *cluster.Cluster // nil if the cluster was already running
	access  *cluster.Access  // credentials
	net     *cluster.Network // nil unless the scenario needs one
	admin   []string         // admin API addresses by node index
	ids     []int32          // node IDs by index, of a running cluster
	labels  map[int32]string // configured names by node ID, of a running cluster
	nodes   []nodeState
	active  []*activeEvent
	changes []*change
	level   map[place]bool // replicas seen in sync after the faults ended
	watched chan struct{}  // closed when watchLeaders has returned
	out     *report.Report
	extra   []history.Violation

	struck map[*scenario.Fault]bool   // injected faults that matched their target
	absent map[*scenario.Fault]string // those that did not, with the node's message
}

// nodeState is what the run has done to a node.
type nodeState struct {
	down    int  // number of active events that disable it
	stopped bool // killed or stopped, to be started again
	paused  int  // number of active events that pause it
	doomed  bool // an injected fault may make it exit
	leaving bool // it is being drained and will be removed

	partial time.Time // time of its last fault while it recovers lost data; otherwise zero
	late    bool      // its recovery has exceeded the limit, which was reported
	lost    string    // the fault that destroyed its data
	looked  time.Time // when its recovery was last checked
}

// Run executes a scenario. An error means that the run could not be completed, and there is no
// report then. Violations are in the report and are not an error.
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

// form starts the cluster, or attaches to the running one.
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
	} else if err := r.attach(ctx); err != nil {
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

// attach checks that the scenario can run on an existing cluster whose nodes allow fault injection,
// and learns their IDs.
func (r *runner) attach(ctx context.Context) error {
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

// work starts the load, executes the faults, waits for recovery and verifies the result.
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
	r.cons = &consumers{target: r.target, h: r.h, line: r.line, protocol: r.s.Load.Protocol}
	r.cons.start(ctx, *r.s.Load.Consumers, time.Duration(r.s.Load.Churn), r.opts.Seed)
	if r.s.Load.Admin {
		r.topics = &topics{target: r.target, refused: &r.prod.refused}
		r.topics.start(ctx, r.opts.Seed)
	}
	if r.s.Load.Admin && r.cluster != nil { // the defaults of a running cluster belong to its operator
		config := &settings{target: r.target, refused: &r.prod.refused}
		if err := config.start(ctx, r.opts.Seed); err != nil {
			return err
		}
		r.config = config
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
	err := r.awaitWrites(ctx, time.Now(), beginLimit)
	if err == nil && *r.s.Load.Consumers > 0 {
		err = r.awaitCommits(ctx, beginLimit)
	}
	if err == nil && r.txns != nil {
		err = r.txns.awaitCopies(ctx, beginLimit)
	}
	if err != nil {
		return fmt.Errorf("before any fault: %w", err)
	}
	r.gaps.Begin()
	return nil
}

// awaitCommits waits until the group has committed an offset for every probed partition. Faults
// that begin during its first rebalance could keep it from consuming at all, and the run would then
// not test commits.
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

// members returns the indexes of the nodes that have not been removed.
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

// beginLimit bounds each wait for the clients to make progress before the first fault.
const beginLimit = 3 * time.Minute

// leadersInterval is the time between two samples of partition leadership.
const leadersInterval = 500 * time.Millisecond

// watchLeaders samples partition leadership for the report, from any node that responds.
func (r *runner) watchLeaders(ctx context.Context, seeds []string) {
	defer close(r.watched)
	n := 0
	every(r.prod.stop, leadersInterval, func() {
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
		n++
	})
}

// awaitWrites waits until every probed partition has acknowledged a record after since.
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

// await repeats check until it succeeds or ctx is done. In that case it returns the last error from
// before ctx was done.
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

// every calls do immediately and then at each interval, until ctx is done.
func every(ctx context.Context, interval time.Duration, do func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		do()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// errInterrupted is the error of a run that the user has canceled.
var errInterrupted = errors.New("interrupted")

// close stops the clients and the nodes, whatever state they are in.
func (r *runner) close(ctx context.Context) {
	for _, c := range r.changes {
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
	if r.config != nil {
		r.config.close()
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
