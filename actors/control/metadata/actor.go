package metadata

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
)

var (
	// ErrNotReady tells that no leader of the metadata shard took the command in time.
	// It was not proposed.
	ErrNotReady = errors.New("metadata: no leader")
	// ErrUnknownOutcome tells that the command was proposed and may take effect later.
	ErrUnknownOutcome = errors.New("metadata: outcome of the command is unknown")
	// ErrClosing tells that the node is stopping.
	ErrClosing = errors.New("metadata: node is stopping")
)

// Options configure an [Actor].
type Options struct {
	// Origin is a random number that no other process of the cluster uses.
	Origin uint64
	// NewProposer creates the access to the metadata shard. Raft takes a
	// proposal to the leader, wherever that is.
	NewProposer func(onLost func(token uint64)) commit.Proposer
	// Leader returns who leads the shard now, as Raft sees it. The actor asks
	// when it starts; later changes reach it as messages.
	Leader func() raft.LeaderInfo
	// Leaderless is called on the actor's turn every two seconds in which no leader
	// is known. It must not wait.
	Leaderless func()
}

// window is how many proposals may be unresolved. The oldest is never further
// behind the newest than the state machine remembers (see replica.Meta).
const window = 64

const (
	// sweepInterval is how often deadlines are checked while proposals wait.
	sweepInterval = 250 * time.Millisecond
	// repeatInterval is how long a proposal may stay without a result before
	// it is proposed again: it may have been lost on its way to the leader.
	repeatInterval = time.Second
	// leaderlessInterval is several election timeouts: an election is over by then
	// if there is a majority.
	leaderlessInterval = 2 * time.Second
)

// Propose asks for a change of the metadata. Reply must have room for one
// value and receives exactly one. It may be sent once.
type Propose struct {
	Command metafsm.Command
	Timeout time.Duration
	Reply   chan<- Reply

	due      time.Time   // when the time is up, by Context.Steady
	answered atomic.Bool // the runtime may fail a message that was answered
	// told is closed behind reply for a [Client], which has no Reply.
	told  chan struct{}
	reply Reply
}

// Reply is the outcome of a proposal.
type Reply struct {
	Result metafsm.Result
	Err    error // set if the command was not applied as far as is known
}

// Fail answers a proposal that the runtime could not deliver.
func (p *Propose) Fail(error) { p.answer(Reply{Err: ErrClosing}) }

func (p *Propose) answer(r Reply) {
	if !p.answered.CompareAndSwap(false, true) {
		return
	}
	if p.told == nil {
		p.Reply <- r
		return
	}
	p.reply = r
	close(p.told)
}

// Applied tells the result of an applied command.
type Applied struct {
	Origin, ID uint64
	Result     metafsm.Result
}

// ReplicaRemoved tells that the node's replica of the metadata has applied its own
// removal: it will know no leader any more.
type ReplicaRemoved struct{}

type lost struct{ token uint64 }

type (
	sweepDue   struct{}
	leaderless struct{}
)

// flight is a proposal with a number. It may have been proposed several times;
// the state machine applies it once.
type flight struct {
	id    uint64
	p     *Propose
	cmd   []byte
	token uint64    // of the last time it was proposed
	at    time.Time // when that was; zero if it has to be proposed
	sent  bool      // it was proposed at least once
}

// Actor proposes metadata commands.
type Actor struct {
	opts     Options
	proposer commit.Proposer
	leader   raft.LeaderInfo
	removed  bool // there will be no leader
	counts   *counts
	waiting  []*Propose // without a number yet, oldest first
	flights  []*flight  // by number
	sweep    *runtime.Timer
	lonely   *runtime.Timer // armed while no leader is known
}

// counts are shared by the instances of an actor, of which one lives at a time.
type counts struct{ id, token uint64 }

// Producer returns the actor's producer. Its instances number their proposals
// in one sequence: what became of a proposal of an earlier instance must not be
// taken for an answer to a later one's.
func Producer(opts Options) func() runtime.Actor {
	c := new(counts)
	return func() runtime.Actor { return &Actor{opts: opts, counts: c} }
}

// Started implements runtime.Starter.
func (a *Actor) Started(ctx *runtime.Context) {
	self := ctx.Self()
	a.sweep = ctx.NewTimer(sweepDue{})
	a.proposer = a.opts.NewProposer(func(token uint64) { self.Send(lost{token}) })
	a.lonely = ctx.NewTimer(leaderless{})
	a.setLeader(a.opts.Leader())
}

// Stopping implements runtime.Stopper.
func (a *Actor) Stopping(*runtime.Context) { a.failAll(ErrClosing) }

// Abandon implements runtime.Abandoner.
func (a *Actor) Abandon(*runtime.Context, error) { a.failAll(ErrNotReady) }

// failAll answers everything that the instance holds; notProposed is for what it
// never proposed.
func (a *Actor) failAll(notProposed error) {
	if a.proposer != nil {
		a.proposer.Close()
	}
	for _, p := range a.waiting {
		p.answer(Reply{Err: notProposed})
	}
	for _, f := range a.flights {
		f.p.answer(Reply{Err: f.unresolved(notProposed)})
	}
	a.waiting, a.flights = nil, nil
}

// unresolved returns what to answer if nothing more is done: err if the
// command never reached Raft.
func (f *flight) unresolved(err error) error {
	if f.sent {
		return ErrUnknownOutcome
	}
	return err
}

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case *Propose:
		m.due = ctx.Steady().Add(m.Timeout)
		a.accept(m)
	case *Applied:
		a.applied(m)
	case raft.LeaderInfo:
		a.leaderChanged(m)
	case ReplicaRemoved:
		a.removed = true
		a.setLeader(raft.LeaderInfo{Term: a.leader.Term})
	case lost:
		a.lost(m.token)
	case sweepDue:
		a.expire(ctx.Steady())
	case leaderless:
		a.opts.Leaderless()
		a.lonely.Reset(leaderlessInterval)
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

func (a *Actor) accept(p *Propose) {
	a.waiting = append(a.waiting, p)
	if !a.sweep.Armed() {
		a.sweep.Reset(sweepInterval)
	}
}

// Drained implements runtime.Drainer.
func (a *Actor) Drained(ctx *runtime.Context) {
	if a.leader.LeaderID == 0 {
		return
	}
	a.number()
	for i := 0; i < len(a.flights); i++ {
		f := a.flights[i]
		if !f.at.IsZero() {
			continue
		}
		err := a.propose(ctx, f)
		if errors.Is(err, raft.ErrNotReady) {
			return // the sweep tries again
		}
		if err != nil { // it never will be: those behind it must not wait
			ctx.Logger().Warn().Err(err).Msg("metadata proposal rejected")
			a.flights = slices.Delete(a.flights, i, i+1)
			i--
			f.p.answer(Reply{Err: f.unresolved(err)})
		}
	}
}

// number turns waiting commands into flights as far as there is room.
func (a *Actor) number() {
	for len(a.waiting) > 0 && (len(a.flights) == 0 || a.counts.id-a.flights[0].id < window-1) {
		p := a.waiting[0]
		a.waiting[0] = nil
		a.waiting = a.waiting[1:]
		cmd, err := metafsm.Encode(p.Command)
		if err != nil {
			p.answer(Reply{Err: err})
			continue
		}
		a.counts.id++
		id := a.counts.id
		cmd = replica.EncodeProposal(a.opts.Origin, id, cmd)
		a.flights = append(a.flights, &flight{id: id, p: p, cmd: append(raft.NewCommand(len(cmd)), cmd...)})
	}
}

// propose hands a flight to Raft, again or for the first time.
func (a *Actor) propose(ctx *runtime.Context, f *flight) error {
	a.counts.token++
	if err := a.proposer.Propose(a.counts.token, f.cmd); err != nil {
		return err
	}
	f.token, f.at, f.sent = a.counts.token, ctx.Steady(), true
	return nil
}

func (a *Actor) applied(m *Applied) {
	if m.Origin != a.opts.Origin {
		return
	}
	for i, f := range a.flights {
		if f.id == m.ID {
			a.flights = slices.Delete(a.flights, i, i+1)
			f.p.answer(Reply{Result: m.Result})
			return
		}
	}
}

// leaderChanged proposes again what may have been lost with the old leader.
func (a *Actor) leaderChanged(m raft.LeaderInfo) {
	if m.Term < a.leader.Term || a.removed {
		return
	}
	if m.Term > a.leader.Term && m.LeaderID != 0 {
		for _, f := range a.flights {
			f.at = time.Time{}
		}
	}
	a.setLeader(m)
}

func (a *Actor) setLeader(m raft.LeaderInfo) {
	a.leader = m
	switch {
	case m.LeaderID != 0:
		a.lonely.Stop()
	case !a.lonely.Armed():
		a.lonely.Reset(leaderlessInterval)
	}
}

// lost has a proposal that Raft has dropped repeated at the next sweep. A leader that
// hands its leadership over drops proposals for some milliseconds.
func (a *Actor) lost(token uint64) {
	for _, f := range a.flights {
		if f.token == token {
			f.at = f.at.Add(-repeatInterval)
		}
	}
}

func (a *Actor) expire(now time.Time) {
	a.waiting = slices.DeleteFunc(a.waiting, func(p *Propose) bool {
		late := now.After(p.due)
		if late {
			p.answer(Reply{Err: ErrNotReady})
		}
		return late
	})
	a.flights = slices.DeleteFunc(a.flights, func(f *flight) bool {
		late := now.After(f.p.due)
		switch {
		case late:
			f.p.answer(Reply{Err: f.unresolved(ErrNotReady)})
		case now.Sub(f.at) >= repeatInterval:
			f.at = time.Time{}
		}
		return late
	})
	if len(a.waiting)+len(a.flights) > 0 {
		a.sweep.Reset(sweepInterval)
	}
}

// Client proposes commands for callers that may wait: connection goroutines
// and start-up. It must not be used on an actor's turn.
type Client struct {
	ref  *runtime.Ref
	work runtime.Work
}

// NewClient returns a client of the actor, whose callers wait as work does.
func NewClient(ref *runtime.Ref, work runtime.Work) *Client { return &Client{ref: ref, work: work} }

// Propose proposes a command and waits for its result. The error is nil if the
// command was applied; the result then tells if the state machine accepted it.
func (c *Client) Propose(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	left, ok := c.work.Left(ctx)
	if !ok {
		return metafsm.Result{}, errors.New("metadata: propose needs a deadline")
	}
	p := &Propose{Command: cmd, Timeout: left, told: make(chan struct{})}
	c.ref.Send(p)
	if err := c.work.Await(ctx, p.told); err != nil {
		return metafsm.Result{}, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return p.reply.Result, p.reply.Err
}

// goTimeout bounds a proposal of Go.
const goTimeout = 10 * time.Second

// Go proposes a command for a caller that must not wait. done is called once,
// beside the caller; it only hands over.
func (c *Client) Go(cmd metafsm.Command, done func(Reply)) {
	c.work.Go("proposal", func() {
		ctx, cancel := c.work.Within(context.Background(), goTimeout)
		defer cancel()
		res, err := c.Propose(ctx, cmd)
		done(Reply{Result: res, Err: err})
	})
}
