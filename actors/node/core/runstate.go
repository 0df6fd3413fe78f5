package core

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"chronik/actors/node/datadir"
	"chronik/actors/runtime"
	"chronik/cluster/replica"
)

// ErrRemoved is the exit reason of a node that was removed from the cluster. The node can be shut
// down as usual and must not be restarted.
var ErrRemoved = errors.New("this node was removed from the cluster; to add it again, start it with an empty data directory")

// RunState records whether the node is starting, ready or exiting, and why.
type RunState struct {
	Logger zerolog.Logger
	// Ready is set from the end of startup to the beginning of shutdown.
	Ready atomic.Bool
	// Ended is [Ports.Ended].
	Ended func(error)

	status     atomic.Pointer[string]
	failed     atomic.Bool
	halted     chan struct{}
	once, halt sync.Once
}

// SetStatus records what startup is waiting for.
func (r *RunState) SetStatus(s string) { r.status.Store(&s) }

// Status returns what startup is waiting for, or "".
func (r *RunState) Status() string {
	if s := r.status.Load(); s != nil {
		return *s
	}
	return ""
}

// Fatal makes the node exit because its storage can no longer be trusted. Nothing is acknowledged
// afterwards. It ignores [runtime.ErrShutdown]: during shutdown the metadata may still assign
// shards and partitions for which no actor can be spawned.
func (r *RunState) Fatal(err error) {
	if _, halts := errors.AsType[*replica.HaltError](err); halts {
		defer r.halt.Do(func() { close(r.halted) })
	}
	if errors.Is(err, runtime.ErrShutdown) {
		return
	}
	r.EndAfter(err, func() {
		r.failed.Store(true)
		reason := "storage failure; this node stops acknowledging writes and exits"
		if datadir.IsNewer(err) {
			reason = "the cluster's data requires a newer version of chronik; this node exits"
		}
		r.Logger.Error().Err(err).Msg(reason)
	})
}

// Failed reports whether the node's storage has failed.
func (r *RunState) Failed() bool { return r.failed.Load() }

// Halted is closed when a failure has halted Raft. Calls into Raft then block indefinitely.
func (r *RunState) Halted() <-chan struct{} { return r.halted }

// End makes the node exit for a reason other than a storage failure.
func (r *RunState) End(err error) {
	r.EndAfter(err, func() { r.Logger.Error().Err(err).Msg("this node cannot continue and exits") })
}

// EndAfter calls last and makes the node exit, unless it is already exiting.
func (r *RunState) EndAfter(err error, last func()) {
	r.once.Do(func() {
		r.Ready.Store(false)
		last()
		r.Ended(err)
	})
}
