package core

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"chronik/actors/node/datadir"
	"chronik/actors/runtime"
	"chronik/cluster/replica"
)

// ErrRemoved ends a node that was removed from the cluster. It can be stopped as usual and
// must not be started again.
var ErrRemoved = errors.New("this node was removed from the cluster; only with an empty data directory can it join again")

// ending is how a node comes to its end.
type ending struct {
	cease  context.CancelFunc // ends Node.Living
	jobs   sync.WaitGroup
	once   sync.Once
	failed atomic.Bool
	halted chan struct{}
	halt   sync.Once
}

// Fatal ends the node's service: storage cannot be trusted any more. Nothing is
// acknowledged after it. While the node stops, the metadata may still bring it shards and
// partitions, for which there are no actors any more: that is no failure.
func (n *Node) Fatal(err error) {
	if _, halts := errors.AsType[*replica.HaltError](err); halts {
		defer n.end.halt.Do(func() { close(n.end.halted) })
	}
	if errors.Is(err, runtime.ErrShutdown) {
		return
	}
	n.EndAfter(err, func() {
		n.end.failed.Store(true)
		reason := "storage failure: this node acknowledges nothing more and stops"
		if datadir.IsNewer(err) {
			reason = "a newer program is needed for the cluster's data: this node does not run"
		}
		n.Logger.Error().Err(err).Msg(reason)
	})
}

// Failed tells if its storage has failed.
func (n *Node) Failed() bool { return n.end.failed.Load() }

// Halted is closed when a failure has halted Raft: who waits for that waits for ever.
func (n *Node) Halted() <-chan struct{} { return n.end.halted }

// End ends the node for a reason that is not its storage.
func (n *Node) End(err error) {
	n.EndAfter(err, func() { n.Logger.Error().Err(err).Msg("this node cannot go on") })
}

// EndAfter ends the node once something is done, unless it has ended already.
func (n *Node) EndAfter(err error, last func()) {
	n.end.once.Do(func() {
		n.Ready.Store(false)
		last()
		n.Ended(err)
	})
}

// Go runs a job that ends with [Node.Living].
func (n *Node) Go(name string, job func()) {
	n.end.jobs.Add(1)
	n.Work.Go(name, func() {
		defer n.end.jobs.Done()
		job()
	})
}

// awaited is work whose jobs are those of [Node.Go].
type awaited struct {
	runtime.Work
	n *Node
}

// Go implements runtime.Work.
func (w awaited) Go(name string, job func()) { w.n.Go(name, job) }

// Cease begins a stop: the node is not ready any more, and its jobs end.
func (n *Node) Cease() {
	n.Ready.Store(false)
	n.end.cease()
}

// AwaitJobs returns when they have.
func (n *Node) AwaitJobs() { n.end.jobs.Wait() }
