package formation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"chronik/actors/runtime"
)

// Node is a node as gossip shows it.
type Node struct {
	Name      string
	ClusterID string // empty until it is a member of a cluster
	Expect    int    // its --expect setting
	Addr      string // shown in status messages
}

// Founder is an initial member of the metadata shard.
type Founder struct {
	Name      string
	ReplicaID uint64
}

// Plan is a cluster to be formed.
type Plan struct {
	ClusterID string
	By        string // the founder who proposes it
	Founders  []Founder
}

// Membership is a new node's place in its cluster.
type Membership struct {
	ClusterID   string
	MetaReplica uint64    // the id of its replica of the metadata shard
	Founders    []Founder // nil if the node joins a cluster that was formed without it
	NodeID      int32     // 0 if the node has yet to be registered
}

// Peers sends requests to other nodes. Each reply function is called exactly once, from any
// goroutine, and does not block.
type Peers interface {
	Promise(peer string, plan Plan, reply func(error))
	// Stands asks the proposer of a plan whether it is still pursuing the plan.
	Stands(peer, clusterID string, reply func(stands bool, err error))
	Join(peer string, reply func(Membership, error))
}

// Refusal is a peer's permanent rejection of a join: no member of its cluster will admit this node
// in its current state.
type Refusal struct{ Reason string }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }

// Options configure an [Actor].
type Options struct {
	Self string
	// Expect is how many new nodes form a cluster, this one included; 0 if this
	// node only joins one.
	Expect int
	Peers  Peers
	// NewClusterID returns a random cluster id.
	NewClusterID func() string
	// Promised is called on the actor's turn with the cluster id of another node's
	// plan, before that node learns of the promise. It is optional and must not block.
	Promised func(clusterID string)
	// Decided is called once, on the actor's turn, and must not block.
	Decided func(Membership)
	// Refused is called on the actor's turn if the node cannot become a member through any peer. It
	// must not block.
	Refused func(error)
	// Status is called on the actor's turn with a description of what the node is waiting for. It
	// must not block.
	Status func(string)
	// Resume is called when an instance starts and must send it the current state, because a
	// restarted instance has missed earlier events.
	Resume func(self *runtime.Ref)
}

// ViewChanged carries the nodes that are alive, this one included.
type ViewChanged struct {
	Version uint64 // orders views: the one sent at startup may arrive after a newer one
	Nodes   []Node
}

// PromiseAsked asks this node to take part in a plan.
type PromiseAsked struct {
	Plan  Plan
	Reply func(error) // called exactly once
}

// Fail answers a request that the runtime could not deliver.
func (m *PromiseAsked) Fail(err error) { m.Reply(err) }

// PlanAsked asks whether this node is still pursuing a plan that it proposed.
type PlanAsked struct {
	ClusterID string
	Reply     func(stands bool, err error) // called exactly once
}

// Fail answers a request that the runtime could not deliver.
func (m *PlanAsked) Fail(err error) { m.Reply(false, err) }

type (
	promised struct {
		round uint64
		peer  string
		err   error
	}
	joined struct {
		peer string
		m    Membership
		err  error
	}
	told struct {
		clusterID string
		stands    bool
		err       error
	}
	retryDue struct{}
)

// retryInterval is the pause before others are asked again.
const retryInterval = 500 * time.Millisecond

// Actor forms or joins a cluster.
type Actor struct {
	opts  Options
	self  *runtime.Ref
	retry *runtime.Timer
	nodes []Node
	seen  uint64 // the version of their view

	promise *Plan // the plan that this node has accepted, possibly its own
	asking  bool  // a Stands request for that plan is in flight
	round   uint64
	missing int // outstanding responses to its own plan
	joining bool
	turn    int  // index of the next peer to join through
	paused  bool // until retryDue
	reason  string
	done    string // the id of the cluster that this node is in
}

// New creates the actor; it is the actor's producer. A restart forgets a
// promise, as a restart of the process does.
func New(opts Options) *Actor { return &Actor{opts: opts} }

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	a.self = ctx.Self()
	a.retry = ctx.NewTimer(retryDue{})
	a.report()
	a.opts.Resume(a.self)
}

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case ViewChanged:
		if m.Version >= a.seen {
			a.seen, a.nodes = m.Version, m.Nodes
		}
	case *PromiseAsked:
		m.Reply(a.promiseTo(&m.Plan))
	case *PlanAsked:
		m.Reply(a.done == m.ClusterID || a.proposes(m.ClusterID), nil)
	case told:
		a.told(m)
	case promised:
		a.promised(ctx, m)
	case joined:
		a.joined(ctx, m)
	case retryDue:
		a.paused = false
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

// Drained implements runtime.Drainer.
func (a *Actor) Drained(*runtime.Context) {
	if a.done != "" {
		return
	}
	formed := a.formed()
	a.dropPromise(formed)
	if !a.paused && !a.joining && a.missing == 0 {
		if len(formed) > 0 && a.promise != nil {
			a.keepPromise()
		} else if len(formed) > 0 {
			a.join(formed)
		} else if plan := a.plan(); plan != nil {
			a.propose(plan)
		}
	}
	a.report()
}

// formed returns the names of nodes that are in a cluster.
func (a *Actor) formed() []string {
	var names []string
	for _, n := range a.nodes {
		if n.ClusterID != "" && n.Name != a.opts.Self {
			names = append(names, n.Name)
		}
	}
	return names
}

// candidates returns the names of the new nodes that want a cluster of the
// same size, sorted.
func (a *Actor) candidates() []string {
	names := []string{a.opts.Self}
	for _, n := range a.nodes {
		if n.ClusterID == "" && n.Expect == a.opts.Expect && n.Name != a.opts.Self {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// plan returns a new plan if this node is the one that should propose it.
func (a *Actor) plan() *Plan {
	if a.opts.Expect < 1 || a.promise != nil {
		return nil
	}
	names := a.candidates()
	if len(names) < a.opts.Expect || names[0] != a.opts.Self {
		return nil
	}
	plan := &Plan{ClusterID: a.opts.NewClusterID(), By: a.opts.Self}
	for i, name := range names[:a.opts.Expect] {
		plan.Founders = append(plan.Founders, Founder{Name: name, ReplicaID: uint64(i + 1)})
	}
	return plan
}

func (a *Actor) propose(plan *Plan) {
	a.promise = plan
	a.round++
	a.missing = len(plan.Founders) - 1
	if a.missing == 0 {
		a.decide(a.membership(plan))
		return
	}
	self, round := a.self, a.round
	for _, f := range plan.Founders {
		if f.Name != a.opts.Self {
			a.opts.Peers.Promise(f.Name, *plan, func(err error) {
				self.Send(promised{round: round, peer: f.Name, err: err})
			})
		}
	}
}

func (a *Actor) promised(ctx *runtime.Context, m promised) {
	if m.round != a.round || a.done != "" {
		return
	}
	a.missing--
	if m.err != nil {
		ctx.Logger().Info().Err(m.err).Str("peer", m.peer).Msg("peer did not accept the bootstrap plan")
		a.reason = fmt.Sprintf("node %s did not accept the bootstrap plan: %v", m.peer, m.err)
		a.round++ // abandon the plan and ignore later responses
		a.missing, a.promise = 0, nil
		a.pause()
		return
	}
	if a.missing == 0 {
		a.decide(a.membership(a.promise))
	}
}

func (a *Actor) membership(plan *Plan) Membership {
	m := Membership{ClusterID: plan.ClusterID, Founders: plan.Founders}
	for _, f := range plan.Founders {
		if f.Name == a.opts.Self {
			m.MetaReplica = f.ReplicaID
		}
	}
	return m
}

// Stillborn reports whether a bootstrap can never complete, because so many founders are in other
// clusters that the rest is not a majority. A node name belongs to one cluster permanently, so
// those founders never took part in this cluster and it never committed anything.
func Stillborn(founders, elsewhere int) bool { return founders-elsewhere <= founders/2 }

var (
	errMember = errors.New("the node is already a member of a cluster")
	errOther  = errors.New("the node has accepted another bootstrap plan")
	errFormed = errors.New("the node is joining an existing cluster")
	errForged = errors.New("the bootstrap plan does not include the node")
)

// promiseTo accepts or rejects a plan. A new plan from the same proposer replaces its earlier one,
// which it has abandoned.
func (a *Actor) promiseTo(plan *Plan) error {
	switch {
	case a.done != "":
		return fmt.Errorf("%w, %s", errMember, a.done)
	case a.joining || a.promise != nil && a.promise.By != plan.By:
		a.recheckPlan()
		return errOther
	case !slices.ContainsFunc(plan.Founders, func(f Founder) bool { return f.Name == a.opts.Self }):
		return errForged
	case a.promise == nil && len(a.formed()) > 0:
		// The proposer does not see that cluster, so its settings may lead to another one.
		return errFormed
	}
	a.promise = plan
	if a.opts.Promised != nil {
		a.opts.Promised(plan.ClusterID)
	}
	return nil
}

// proposes reports whether this node is still pursuing its own plan for that cluster ID.
func (a *Actor) proposes(clusterID string) bool {
	return a.promise != nil && a.promise.By == a.opts.Self && a.promise.ClusterID == clusterID
}

// recheckPlan asks the proposer of the accepted plan whether it is still pursuing it. A proposer
// that abandoned its plan proposes no other once a node with a lower name appears, and this node
// would reject that node's plan indefinitely.
func (a *Actor) recheckPlan() {
	if a.promise == nil || a.promise.By == a.opts.Self || a.asking {
		return
	}
	a.asking = true
	self, id := a.self, a.promise.ClusterID
	a.opts.Peers.Stands(a.promise.By, id, func(stands bool, err error) { self.Send(told{clusterID: id, stands: stands, err: err}) })
}

// told processes the response to recheckPlan. A proposer that neither responds nor appears in
// gossip counts as gone.
func (a *Actor) told(m told) {
	a.asking = false
	if a.promise == nil || a.promise.ClusterID != m.clusterID || m.stands {
		return
	}
	if _, here := a.find(a.promise.By); m.err == nil || !here {
		a.promise = nil
	}
}

// find looks up a node in the gossip view.
func (a *Actor) find(name string) (Node, bool) {
	i := slices.IndexFunc(a.nodes, func(n Node) bool { return n.Name == name })
	if i < 0 {
		return Node{}, false
	}
	return a.nodes[i], true
}

// dropPromise releases a plan whose proposer is in another cluster or has disappeared; in that case
// it formed nothing, or will announce its cluster when it returns. While a cluster is visible,
// gossip hides the nodes of other clusters, so the proposer's absence then proves nothing.
func (a *Actor) dropPromise(formed []string) {
	if a.promise == nil || a.promise.By == a.opts.Self {
		return
	}
	by, here := a.find(a.promise.By)
	if !here && len(formed) == 0 || here && by.ClusterID != "" && by.ClusterID != a.promise.ClusterID {
		a.promise = nil
	}
}

// keepPromise joins only the cluster of the accepted plan. A node that founded two clusters could
// give both a quorum.
func (a *Actor) keepPromise() {
	var formed []string
	for _, n := range a.nodes {
		if n.ClusterID == a.promise.ClusterID {
			formed = append(formed, n.Name)
		}
	}
	_, here := a.find(a.promise.By)
	switch {
	case len(formed) > 0:
		a.join(formed)
	case here: // it may still wait for others
		a.recheckPlan()
		a.pause()
	default:
		a.join([]string{a.promise.By})
	}
}

func (a *Actor) join(formed []string) {
	a.joining = true
	peer := formed[a.turn%len(formed)]
	a.turn++
	self := a.self
	a.opts.Peers.Join(peer, func(m Membership, err error) { self.Send(joined{peer: peer, m: m, err: err}) })
}

func (a *Actor) joined(ctx *runtime.Context, m joined) {
	a.joining = false
	if refusal, ok := errors.AsType[*Refusal](m.err); ok {
		a.opts.Refused(fmt.Errorf("node %s rejected this node's request to join the cluster: %w", m.peer, refusal))
	}
	if m.err != nil {
		ctx.Logger().Warn().Err(m.err).Str("peer", m.peer).Msg("joining the cluster failed; retrying")
		a.reason = fmt.Sprintf("joining through node %s failed: %v", m.peer, m.err)
		a.recheckPlan()
		a.pause()
		return
	}
	a.decide(m.m)
}

func (a *Actor) decide(m Membership) {
	a.done = m.ClusterID
	a.opts.Decided(m)
}

func (a *Actor) pause() {
	a.paused = true
	a.retry.Reset(retryInterval)
}

// report publishes what the node is waiting for.
func (a *Actor) report() {
	var s string
	switch {
	case a.done != "":
		return
	case a.opts.Expect > 0:
		names := a.candidates()
		for i, name := range names {
			names[i] = a.describe(name)
		}
		s = fmt.Sprintf("waiting for %d new nodes to form a cluster, %d are here: %s", a.opts.Expect, len(names), strings.Join(names, ", "))
		s += a.others()
	default:
		s = "waiting for a node of the cluster to join" + a.founderless()
	}
	if a.reason != "" {
		s += "; " + a.reason
	}
	a.opts.Status(s)
}

// describe returns a node's name with its address, because names are random.
func (a *Actor) describe(name string) string {
	n, _ := a.find(name)
	if n.Addr == "" {
		return name
	}
	return fmt.Sprintf("%s (%s)", name, n.Addr)
}

// others returns a status suffix that lists the new nodes with a different --expect.
func (a *Actor) others() string {
	var out strings.Builder
	for _, n := range a.nodes {
		switch {
		case n.ClusterID != "" || n.Expect == a.opts.Expect || n.Name == a.opts.Self:
		case n.Expect == 0:
			fmt.Fprintf(&out, "; %s is here too, but was started to join a cluster, without --expect", a.describe(n.Name))
		default:
			fmt.Fprintf(&out, "; %s is here too, but was started with --expect %d", a.describe(n.Name), n.Expect)
		}
	}
	return out.String()
}

// founderless returns a status suffix if all visible nodes are also waiting to join.
func (a *Actor) founderless() string {
	var names []string
	for _, n := range a.nodes {
		switch {
		case n.Name == a.opts.Self:
		case n.ClusterID != "" || n.Expect > 0:
			return ""
		default:
			names = append(names, a.describe(n.Name))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("; so does %s: only nodes that are started with --expect form one", strings.Join(names, ", "))
}
