package partition

import (
	"errors"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/shardfsm"
)

// Options configure an [Actor].
type Options struct {
	// ID is the partition's id in the cluster.
	ID uint64
	// Queue is the commit queue of the partition's shard.
	Queue *runtime.Ref
	// Role is the shard's role on this node.
	Role *commit.RoleCell
	// Damaged reports whether the partition's local files are corrupt; nil means never.
	Damaged func() bool
}

// ErrDamaged rejects an append to a partition whose local files are corrupt. The append was not
// proposed.
var ErrDamaged = errors.New("partition: log files on this node are corrupt")

// Actor gates one partition. Its messages are *commit.Op, the appends of
// clients and coordinators, and Close.
type Actor struct {
	opts       Options
	lane       *commit.Lane
	head, tail *commit.Op
	closed     bool
	elsewhere  bool
}

// Close makes the partition reject all further appends. The partition was deleted or, if Elsewhere
// is set, is no longer hosted on this node.
type Close struct{ Elsewhere bool }

// New returns a new instance of the actor. The lane outlives restarts, because the queue may hold
// operations in it.
func New(opts Options, lane *commit.Lane) *Actor { return &Actor{opts: opts, lane: lane} }

// Receive implements runtime.Actor.
func (a *Actor) Receive(ctx *runtime.Context, msg any) {
	switch m := msg.(type) {
	case *commit.Op:
		a.accept(m)
	case Close:
		a.closed, a.elsewhere = true, m.Elsewhere
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

func (a *Actor) accept(op *commit.Op) {
	switch {
	case a.elsewhere:
		op.Finish(commit.Result{Err: commit.ErrNotLeader})
		return
	case a.closed:
		op.Finish(commit.Result{Code: shardfsm.CodeClosed})
		return
	case !a.opts.Role.Load().Local:
		op.Finish(commit.Result{Err: commit.ErrNotLeader})
		return
	case a.opts.Damaged != nil && a.opts.Damaged():
		op.Finish(commit.Result{Err: ErrDamaged})
		return
	}
	op.Lane = a.lane
	op.Partition = a.opts.ID
	if a.tail == nil {
		a.head, a.tail = op, op
		return
	}
	a.tail.Chain(op)
	a.tail = op
}

// Drained implements runtime.Drainer.
func (a *Actor) Drained(*runtime.Context) { a.flush() }

// Stopping implements runtime.Stopper.
func (a *Actor) Stopping(*runtime.Context) { a.flush() }

// Abandon implements runtime.Abandoner. Appends accepted before the panic are complete, so they are
// forwarded.
func (a *Actor) Abandon(*runtime.Context, error) { a.flush() }

func (a *Actor) flush() {
	if a.head == nil {
		return
	}
	a.opts.Queue.Send(a.head)
	a.head, a.tail = nil, nil
}
