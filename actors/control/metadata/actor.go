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
	// ErrNotReady means that no leader of the metadata shard accepted the command in time. It was
	// not proposed.
	ErrNotReady = errors.New("metadata: no leader")
	// ErrUnknownOutcome means that the command was proposed and may take effect later.
	ErrUnknownOutcome = errors.New("metadata: outcome of the command is unknown")
	// ErrClosing means that the node is stopping.
	ErrClosing = errors.New("metadata: node is stopping")
)

// Options configure an [Actor].
type Options struct {
	// Origin is a random number that no other process of the cluster uses.
	Origin uint64
	// NewProposer creates the proposer for the metadata shard. Raft forwards proposals to the
	// leader.
	NewProposer func(onLost func(token uint64)) commit.Proposer
	// Leader returns the shard's current leader according to Raft. The actor calls it at startup
	// and receives later changes as messages.
	Leader func() raft.LeaderInfo
	// Leaderless is called on the actor's turn every two seconds while no leader is known. It must
	// not block.
	Leaderless func()
}

// window limits the range of unresolved proposal IDs to what the state machine can deduplicate (see
// replica.Meta).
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

// Propose requests a metadata change. Reply must have capacity for one value and receives exactly
// one. A Propose may be sent only once.
type Propose struct {
	Command metafsm.Command
	Timeout time.Duration
	Reply   chan<- Reply

	due      time.Time   // the deadline, on Context.Steady
	answered atomic.Bool // the runtime may fail a message that was answered
	// told is closed after reply is set. A [Client] uses it instead of Reply.
	told  chan struct{}
	reply Reply
}

// Reply is the outcome of a proposal.
type Reply struct {
	Result metafsm.Result
	Err    error // set if the command is not known to have been applied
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

// Applied carries the result of an applied command.
type Applied struct {
	Origin, ID uint64
	Result     metafsm.Result
}

// ReplicaRemoved reports that the local metadata replica has applied its own removal and will learn
// of no further leader.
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
	token uint64    // of the latest attempt
	at    time.Time // time of the latest attempt; zero if another is due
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

// counts is shared by the successive instances of an actor.
type counts struct{ id, token uint64 }

// Producer returns the actor's producer. Its instances number their proposals in one sequence, so
// that the result of an earlier instance's proposal is not mistaken for that of a later one.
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

// failAll fails every pending request. Those that were never proposed get the error notProposed.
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

// unresolved returns the error for an abandoned flight: err if the command never reached Raft,
// otherwise ErrUnknownOutcome.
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
		if err != nil { // a permanent error must not block later proposals
			ctx.Logger().Warn().Err(err).Msg("metadata proposal rejected")
			a.flights = slices.Delete(a.flights, i, i+1)
			i--
			f.p.answer(Reply{Err: f.unresolved(err)})
		}
	}
}

// number turns waiting commands into flights while the window allows.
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

// lost schedules a proposal that Raft dropped for the next sweep. A leader drops proposals for some
// milliseconds during a leadership transfer.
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

// NewClient returns a client of the actor. Its callers block through work.
func NewClient(ref *runtime.Ref, work runtime.Work) *Client { return &Client{ref: ref, work: work} }

// Propose proposes a command and waits for its result. The error is nil if the command was applied;
// the result then reports whether the state machine accepted it.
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

// Go proposes a command without blocking. done is called once, on another goroutine, and must not
// block.
func (c *Client) Go(cmd metafsm.Command, done func(Reply)) {
	c.work.Go("proposal", func() {
		ctx, cancel := c.work.Within(context.Background(), goTimeout)
		defer cancel()
		res, err := c.Propose(ctx, cmd)
		done(Reply{Result: res, Err: err})
	})
}
