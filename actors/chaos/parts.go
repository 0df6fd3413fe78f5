package chaos

import (
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"chronik/actors/peers/link"
	"chronik/actors/runtime"
	"chronik/actors/serve/conn"
	"chronik/wal/vfs"
)

// Parts are the components into which the agent can inject faults, in addition to actors. A nil
// part is not a valid target.
type Parts struct {
	Links *link.Faults
	// Peer resolves a decimal broker ID or a node name to the node name. It returns "" for an
	// unknown node.
	Peer func(name string) string
	Disk *vfs.Fault
	// DataDir holds the node's files.
	DataDir     string
	Connections *conn.Faults
	// Credits returns the node's credits.
	Credits func() []*runtime.Credits
	Process Process
	Clock   *Clock
}

func (p Parts) injectors(system *runtime.System) map[kind]injector {
	out := map[kind]injector{kindActor: actors{system.Faults(), p.Peer}}
	if p.Links != nil {
		out[kindLink] = &links{faults: p.Links, peer: p.Peer}
	}
	if p.Disk != nil {
		out[kindDisk] = disk{p.Disk, p.DataDir}
	}
	if p.Connections != nil {
		out[kindConnection] = connections{p.Connections}
	}
	if p.Credits != nil {
		out[kindCredits] = credits{p.Credits}
	}
	if p.Process != nil {
		out[kindProcess] = process{p.Process, p.Clock}
	}
	return out
}

// actors injects into mailboxes.
type actors struct {
	faults *runtime.Faults
	peer   func(string) string
}

type actorInjection struct {
	faults *runtime.Faults
	id     uint64
	last   atomic.Pointer[runtime.FaultStatus] // last known status; kept after the fault has ended
}

var actorKinds = map[string]runtime.FaultKind{
	Kill: runtime.FaultKill, Restart: runtime.FaultRestart, Stall: runtime.FaultStall, Slow: runtime.FaultSlow,
	Delay: runtime.FaultDelay, WorkerStall: runtime.FaultWorkerStall,
}

func (a actors) inject(r *Request, target string) (injection, error) {
	f := runtime.Fault{
		Kind: actorKinds[r.Fault], Probability: r.Probability, Count: r.Count, Seed: r.Seed,
		// The agent ends the fault; this duration is only a fallback.
		Duration: min(time.Duration(r.For)+time.Second, durationMax), Delay: time.Duration(r.Delay),
	}
	if r.Class == "reliable" {
		f.Class = runtime.Reliable
	}
	if r.Fault == Stall || r.Fault == WorkerStall {
		f.Delay = min(time.Duration(r.For), delayMax)
	}
	st, err := a.faults.Arm(target, a.matcher(target), f)
	switch {
	case errors.Is(err, runtime.ErrNotFound):
		return nil, refuse("no actor matches %q; actors have names such as partition/orders/0, commit/5 (a shard), "+
			"coordinator/3 (a partition of __consumer_offsets), link/2 (a node), discovery, metadata", target)
	case errors.Is(err, runtime.ErrForbidden):
		return nil, refuse("%v", err)
	case err != nil:
		return nil, err
	}
	i := &actorInjection{faults: a.faults, id: st.ID}
	i.last.Store(&st)
	return i, nil
}

// matcher matches an actor by its full name or its short name. The short name omits the partition
// and replica IDs after "@" or ".", and names a link by its peer.
func (a actors) matcher(target string) func(string) bool {
	if rest, ok := strings.CutPrefix(target, "link/"); ok && !strings.Contains(rest, "/") {
		if a.peer != nil {
			if name := a.peer(rest); name != "" {
				rest = name
			}
		}
		target = "link/*/" + rest
	}
	return func(name string) bool {
		class, _, _ := strings.Cut(name, "/")
		short, _, _ := strings.Cut(name, "@")
		if i := strings.LastIndexByte(short, '.'); i > 0 && class != "partition" {
			short = short[:i]
		}
		if target == class || target == name || target == short {
			return true
		}
		full, _ := path.Match(target, name)
		called, _ := path.Match(target, short)
		return full || called
	}
}

func (i *actorInjection) now() *runtime.FaultStatus {
	for _, st := range i.faults.List() {
		if st.ID == i.id {
			i.last.Store(&st)
		}
	}
	return i.last.Load()
}

func (i *actorInjection) struck() uint64 { return i.now().Injected }
func (i *actorInjection) hits() []string { return i.now().Actors }

func (i *actorInjection) end() {
	i.now()
	i.faults.Clear(i.id)
}

// links injects into frames between nodes. Faults on one peer add up.
type links struct {
	faults *link.Faults
	peer   func(string) string

	mu     sync.Mutex
	active []*linkInjection
}

type linkInjection struct {
	links *links
	peer  string
	what  string
	in    link.Fault
	out   link.Fault
	base  uint64 // trigger count before this injection
}

func (l *links) inject(r *Request, rest string) (injection, error) {
	peer := link.AllPeers
	if rest != "" && rest != "*" {
		peer = l.peer(rest)
	}
	if peer == "" {
		return nil, refuse("there is no node %q; use link/* to target the links to all nodes", rest)
	}
	var f link.Fault
	switch r.Fault {
	case Cut:
		f.Cut = true
	case Delay:
		f.Delay = time.Duration(r.Delay)
	case Drop:
		f.Drop = r.Probability
	case Duplicate:
		f.Duplicate = r.Probability
	case Reorder:
		f.Reorder = r.Probability
	}
	i := &linkInjection{links: l, peer: peer, what: r.Fault, base: l.faults.Struck(peer, r.Fault)}
	if r.Direction != "out" {
		i.in = f
	}
	if r.Direction != "in" {
		i.out = f
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.active) == 0 {
		l.faults.Reseed(r.Seed)
	}
	l.active = append(l.active, i)
	l.apply(peer)
	return i, nil
}

// apply installs the combined effect of the active faults, including for the changed peer, which
// may have none left. The caller holds mu.
func (l *links) apply(changed string) {
	peers := map[string]bool{changed: changed == link.AllPeers}
	for _, i := range l.active {
		peers[i.peer] = true
	}
	for peer, own := range peers {
		var in, out link.Fault
		for _, i := range l.active {
			// A rule for one peer overrides the rule for all peers.
			if own && (i.peer == peer || i.peer == link.AllPeers) {
				in, out = both(in, i.in), both(out, i.out)
			}
		}
		l.faults.SetLanes(peer, link.In, in)
		l.faults.SetLanes(peer, link.Out, out)
	}
}

func both(a, b link.Fault) link.Fault {
	either := func(p, q float64) float64 { return 1 - (1-p)*(1-q) }
	return link.Fault{
		Drop: either(a.Drop, b.Drop), Duplicate: either(a.Duplicate, b.Duplicate), Reorder: either(a.Reorder, b.Reorder),
		Delay: a.Delay + b.Delay, Cut: a.Cut || b.Cut,
	}
}

func (i *linkInjection) struck() uint64 { return i.links.faults.Struck(i.peer, i.what) - i.base }

func (i *linkInjection) hits() []string { return []string{"link/" + i.peer} }

func (i *linkInjection) end() {
	l := i.links
	l.mu.Lock()
	defer l.mu.Unlock()
	l.active = slices.DeleteFunc(l.active, func(o *linkInjection) bool { return o == i })
	l.apply(i.peer)
}
