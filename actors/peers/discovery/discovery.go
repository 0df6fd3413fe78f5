package discovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
	"chronik/cluster/gossip"
	"chronik/wal/vfs"
)

// Discovery is the handle of the discovery actor. Its methods are goroutine-safe and, except for
// New and Close, do not block.
type Discovery struct {
	opts    Options
	log     zerolog.Logger
	metrics *metrics
	view    atomic.Pointer[View]
	ref     atomic.Pointer[runtime.Ref]
	gossip  Gossip // set by Start, before the actor lives

	ctx     context.Context //nolint:containedctx // cancels the join in flight
	cancel  context.CancelFunc
	jobs    sync.WaitGroup
	joining atomic.Bool // one job of a kind at a time, also across restarts of the actor
	saving  atomic.Bool
	fatal   sync.Once

	foreign atomic.Pointer[string] // see Foreign

	first     chan struct{} // closed by firstOnce
	firstOnce sync.Once
}

// New reads the peers file and publishes a first view, so that Resolve works before Start. An
// unreadable peers file is logged and ignored.
func New(opts Options) *Discovery {
	opts.ensureDefaults()
	d := &Discovery{
		opts: opts, metrics: newMetrics(opts.Registerer),
		log: opts.Logger.With().Str("component", "discovery").Logger(),
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.first = make(chan struct{})
	v := &View{Version: 1, Nodes: []Entry{{Node: opts.Self, State: Alive, Self: true}}}
	if opts.Path != "" {
		peers, err := loadPeers(opts.FS, opts.Path)
		if err != nil {
			d.log.Warn().Err(err).Str("path", opts.Path).Msg("cannot read the peers file; using only the --join addresses")
		}
		for _, p := range peers {
			if p.Name != opts.Self.Name && !foreign(opts.Self.ClusterID, p.ClusterID) {
				v.Nodes = append(v.Nodes, p)
			}
		}
	}
	slices.SortStableFunc(v.Nodes, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
	v.Nodes = slices.CompactFunc(v.Nodes, func(a, b Entry) bool { return a.Name == b.Name })
	d.view.Store(v)
	return d
}

// Start spawns the actor, which begins to join. g was opened with Post as its
// Events. It is called once.
func (d *Discovery) Start(system *runtime.System, g Gossip) error {
	d.gossip = g
	ref, err := system.Spawn(runtime.Props{Name: "discovery", New: func() runtime.Actor { return &actor{d: d} }})
	if err != nil {
		return fmt.Errorf("start discovery: %w", err)
	}
	d.ref.Store(ref) // for callers before the actor's first turn
	return nil
}

// Post passes a gossip event to the actor; use it as gossip's Options.Events. Events before Start
// are dropped, because gossip's member list covers them.
func (d *Discovery) Post(e gossip.Event) {
	switch e := e.(type) {
	case *gossip.Seen:
		d.send((*NodeSeen)(e))
	case *gossip.Changed:
		d.send((*NodeChanged)(e))
	case *gossip.Gone:
		d.send((*NodeGone)(e))
	case *gossip.Refused:
		d.send(&peerRefused{*e})
	case *gossip.Conflict:
		d.send(&nameConflict{*e})
	}
}

func (d *Discovery) send(msg any) {
	if ref := d.ref.Load(); ref != nil {
		ref.Send(msg)
	}
}

// View returns the current view of the cluster. It is never nil.
func (d *Discovery) View() *View { return d.view.Load() }

// Resolve returns the Raft address of a node, even if it is gone or known only from the peers file,
// or false if the address is unknown. While this node has no cluster, it also resolves nodes of
// other clusters: it may have promised to found a cluster with a node that is now hidden because
// another cluster is visible.
func (d *Discovery) Resolve(name string) (addr string, ok bool) {
	v := d.View()
	e, ok := v.Find(name)
	if !ok {
		e.RaftAddr = v.hidden[name]
	}
	return e.RaftAddr, e.RaftAddr != ""
}

// Foreign returns a message if the last join found that a seed belongs to another cluster, and
// otherwise "".
func (d *Discovery) Foreign() string {
	if s := d.foreign.Load(); s != nil {
		return *s
	}
	return ""
}

// SetIdentity gossips this node's cluster ID and broker ID once they are known. Nodes of other
// clusters leave the view. Like all requests, it must be called after Start.
func (d *Discovery) SetIdentity(clusterID string, nodeID int32) {
	d.send(&setIdentity{clusterID, nodeID})
}

// SetHealth gossips this node's health.
func (d *Discovery) SetHealth(h gossip.Health) { d.send(&setHealth{h}) }

// Forget drops an absent node that will not return, for example after its removal from the cluster.
func (d *Discovery) Forget(name string) { d.send(&forget{name}) }

// Close stops joining and the actor, waiting until ctx is done, and writes the peers file. It does
// not close gossip.
func (d *Discovery) Close(ctx context.Context) error {
	d.cancel()
	ref := d.ref.Load()
	if ref == nil {
		return nil
	}
	ref.Poison()
	idle := make(chan struct{})
	go func() {
		<-ref.Done()
		d.jobs.Wait()
		close(idle)
	}()
	select {
	case <-idle:
	case <-ctx.Done():
		return fmt.Errorf("close discovery: %w", ctx.Err())
	}
	if d.opts.Path == "" {
		return nil
	}
	err := savePeers(d.opts.FS, d.opts.Path, worthSaving(d.View().Nodes))
	if err != nil && !vfs.IsFull(err) { // on a full disk the previous file remains
		return fmt.Errorf("write the peers file: %w", err)
	}
	return nil
}

// spawn runs a blocking job.
func (d *Discovery) spawn(name string, job func()) {
	if d.opts.Go != nil {
		d.opts.Go(name, job)
		return
	}
	d.jobs.Go(job)
}

// FirstJoin returns a channel that is closed when the first join after Start has finished, whether
// it succeeded, was rejected or found no peer. Until then, another live process with this node's
// name would go unnoticed.
func (d *Discovery) FirstJoin() <-chan struct{} { return d.first }

func (d *Discovery) joinEnded() { d.firstOnce.Do(func() { close(d.first) }) }

// end reports a fatal error, at most once.
func (d *Discovery) end(err error) {
	d.fatal.Do(func() { d.opts.OnFatal(err) })
}

// conflictError returns the error for a node name that is in use.
func conflictError(c *gossip.Conflict) error {
	return fmt.Errorf("%w: a live node at %s is named %s, as is this node at %s",
		gossip.ErrNameTaken, c.Theirs, c.Name, c.Ours)
}

func isTaken(err error) bool { return errors.Is(err, gossip.ErrNameTaken) }

func foreign(mine, theirs string) bool { return mine != "" && theirs != "" && mine != theirs }

// worthSaving returns the nodes other than this one.
func worthSaving(nodes []Entry) []Entry {
	return slices.DeleteFunc(slices.Clone(nodes), func(e Entry) bool { return e.Self })
}
