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

// ErrRemoved ends a node that was removed from the cluster. It can be stopped as usual and
// must not be started again.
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

// SetStatus notes what the start waits for.
func (r *RunState) SetStatus(s string) { r.status.Store(&s) }

// Status returns what the node waits for, in a sentence; empty if for nothing.
func (r *RunState) Status() string {
	if s := r.status.Load(); s != nil {
		return *s
	}
	return ""
}

// Fatal ends the node's service: storage cannot be trusted any more. Nothing is
// acknowledged after it. While the node stops, the metadata may still bring it shards and
// partitions, for which there are no actors any more: that is no failure.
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

// Failed tells if its storage has failed.
func (r *RunState) Failed() bool { return r.failed.Load() }

// Halted is closed when a failure has halted Raft: who waits for that waits for ever.
func (r *RunState) Halted() <-chan struct{} { return r.halted }

// End ends the node for a reason that is not its storage.
func (r *RunState) End(err error) {
	r.EndAfter(err, func() { r.Logger.Error().Err(err).Msg("this node cannot continue and exits") })
}

// EndAfter ends the node once something is done, unless it has ended already.
func (r *RunState) EndAfter(err error, last func()) {
	r.once.Do(func() {
		r.Ready.Store(false)
		last()
		r.Ended(err)
	})
}
