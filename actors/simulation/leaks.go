package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"chronik/cluster/metafsm"
	"chronik/wal/partlog"
)

// borrowed tracks the resources that a process must release.
type borrowed struct {
	tails     *partlog.Budget
	files     *partlog.FileCache
	proposers int // that are open
	watches   int // that have not been woken
}

func newBorrowed(tight bool) borrowed {
	if tight {
		return borrowed{tails: partlog.NewBudget(12 << 10), files: partlog.NewFileCache(4)}
	}
	return borrowed{tails: partlog.NewBudget(1 << 20), files: partlog.NewFileCache(64)}
}

// checkReturned checks that a stopped node holds no resources and has no unanswered operations.
func (n *node) checkReturned() {
	// Jobs are canceled without waiting, and messages may be delayed.
	if !n.w.await(context.Background(), time.Second, func() bool { return n.kept() == "" }) {
		n.w.failf("%s has stopped but still holds %s", n.name, n.kept())
	}
}

func (n *node) kept() string {
	for _, o := range n.w.clients.ops {
		if o.n == n && o.answers == 0 && !o.held {
			return fmt.Sprintf("an operation on partition %d without an answer", o.Partition)
		}
	}
	for _, x := range []struct {
		what string
		left int
	}{
		{"bytes of tails", int(n.tails.Used())},
		{"open files", n.files.Open()},
		{"proposers", n.proposers},
		{"waiting readers", n.watches},
		{"actors", len(n.System.Refs())},
	} {
		if x.left != 0 {
			return fmt.Sprintf("%s: %d", x.what, x.left)
		}
	}
	return ""
}

// untidy returns what an idle node has leaked, or "": an unresolved proposal, or files and logs of
// replicas that it no longer hosts.
func (n *node) untidy() string {
	image := n.Image.Load()
	dirs, err := n.Dir.Stored()
	if err != nil {
		return err.Error()
	}
	for _, id := range slices.Concat(dirs, n.journal.begun()) {
		s := image.Shard(id.ShardID)
		if s == nil || !slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool { return r.ReplicaID == id.ReplicaID && r.NodeID == n.ID() }) {
			return fmt.Sprintf("%s keeps replica %d of shard %d", n.name, id.ReplicaID, id.ShardID)
		}
		if q, here := n.Shards.Hosted(s.ID); here && q.Role.Oldest() != 0 {
			return fmt.Sprintf("%s waits for a proposal to shard %d", n.name, s.ID)
		}
	}
	return ""
}

// untidy returns the first leak of any node.
func (w *world) untidy() string {
	for _, n := range w.members() {
		if why := n.untidy(); why != "" {
			return why
		}
	}
	return ""
}

// stopAll stops all nodes at about the same time. Each must shut down cleanly.
func (w *world) stopAll() {
	w.over = true
	all := w.members()
	left := len(all)
	for _, n := range all {
		n.after(w.delay(50*time.Millisecond), "signal", func() { n.stop(func() { left-- }) })
	}
	w.until("all nodes have stopped", func() bool { return left == 0 })
}
