package experiment

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
	"chronik/protocol/adminapi"
)

// change is an operator's request, such as draining a node. Like the command line, the run repeats
// the request until the cluster reports it done.
type change struct {
	action string
	node   string // node ID; empty for changes of the whole cluster
	force  bool
	cancel context.CancelFunc
	done   chan struct{} // closed when the change is done or canceled

	mu      sync.Mutex
	waiting string // what it waits for, or why the last attempt failed
}

// changePause is the time between two attempts.
const changePause = 500 * time.Millisecond

func (c *change) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.TrimSpace(fmt.Sprintf("%s %s: %s", c.action, c.node, c.waiting))
}

func (c *change) note(waiting string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = waiting
}

// requestChange starts a change, and cancels any unfinished change of the same node, as an operator
// might. node is an index, or -1 for the whole cluster.
func (r *runner) requestChange(action string, node int, force bool) {
	c := &change{action: action, force: force, done: make(chan struct{})}
	if node >= 0 {
		c.node = strconv.Itoa(int(r.cluster.ID(node)))
	}
	r.changes = slices.DeleteFunc(r.changes, func(o *change) bool {
		if o.node != c.node {
			return false
		}
		o.cancel()
		<-o.done
		return true
	})
	r.changes = append(r.changes, c)
	var ctx context.Context
	ctx, c.cancel = context.WithCancel(r.ctx)
	admin := slices.Clone(r.admin)
	go func() {
		defer close(c.done)
		for n := 0; !r.attempt(ctx, c, admin[n%len(admin)]); n++ {
			if sleep(ctx, changePause); ctx.Err() != nil {
				return
			}
		}
	}()
}

// attempt sends the request to one node and reports whether the change is done.
func (r *runner) attempt(ctx context.Context, c *change, addr string) bool {
	var p adminapi.Progress
	args := map[string]any{}
	if c.node != "" {
		args["node"], args["force"] = c.node, c.force
	}
	err := r.call(ctx, addr, "POST", "/api/v1/cluster/"+c.action, args, &p)
	switch {
	case err != nil && strings.Contains(err.Error(), "there is no node"):
		return true // the node was removed, or replaced by one with a new disk
	case err != nil:
		c.note(err.Error())
	default:
		c.note(strings.Join(p.Waiting, "; "))
	}
	return err == nil && p.Done
}

// retire stops and removes the retiring nodes that have been drained.
func (r *runner) retire(ctx context.Context) error {
	for _, i := range r.members() {
		id := strconv.Itoa(int(r.cluster.ID(i)))
		drains := func(c *change) bool { return c.node == id && !c.finished() }
		if !r.nodes[i].leaving || slices.ContainsFunc(r.changes, drains) {
			continue
		}
		r.opts.Logf("%s is drained; stopping and removing it", r.name(i))
		if err := r.stop(ctx, i); err != nil {
			return err
		}
		r.cluster.Dismiss(i)
		r.requestChange("remove", i, false)
	}
	return nil
}

func (c *change) finished() bool { return closed(c.done) }

// unfinished returns an error that describes the first unfinished change, if any.
func (r *runner) unfinished() error {
	for _, c := range r.changes {
		if !c.finished() {
			return errors.New(c.String())
		}
	}
	return nil
}

// move reassigns a random partition. One time in four it cancels that partition's move instead.
func (r *runner) move(ctx context.Context, draw uint64) error {
	cl, err := r.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	rng := rand.New(rand.NewPCG(draw, 3))
	var nodes []int32 // empty cancels the move
	if rng.IntN(4) > 0 {
		members := r.members()
		for _, n := range rng.Perm(len(members)) {
			if id := r.cluster.ID(members[n]); id != 0 && len(nodes) < 3 {
				nodes = append(nodes, id)
			}
		}
	}
	partitions := r.target.Partitions()
	if r.keyed != nil {
		partitions = append(partitions, r.keyed.target.Partitions()...)
	}
	p := partitions[rng.IntN(len(partitions))]
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	if err := reassign(ctx, cl, p, nodes); err != nil {
		return skipped{err} // a node may just have been removed, or there is no move to cancel
	}
	return nil
}

// reassign requests new replicas for a partition. Without nodes it cancels the partition's move.
func reassign(ctx context.Context, cl *kgo.Client, p history.Partition, nodes []int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	rt := kmsg.NewAlterPartitionAssignmentsRequestTopic()
	rt.Topic = p.Topic
	rp := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
	rp.Partition, rp.Replicas = p.Index, nodes
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}
