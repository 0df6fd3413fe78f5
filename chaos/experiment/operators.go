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

	"chronik/protocol/adminapi"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
)

// chore is a change of the cluster that a person has asked for, such as to drain a node.
// It is asked for again and again until it is done, as the commands do.
type chore struct {
	action string
	node   string // broker id; empty for changes of the whole cluster
	force  bool
	cancel context.CancelFunc
	done   chan struct{} // closed when it is done or given up

	mu      sync.Mutex
	waiting string // what it waits for, or why the last attempt failed
}

// chorePause is the time between two attempts.
const chorePause = 500 * time.Millisecond

func (c *chore) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.TrimSpace(fmt.Sprintf("%s %s: %s", c.action, c.node, c.waiting))
}

func (c *chore) note(waiting string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = waiting
}

// have starts a change. What was under way for the same node is given up: people change
// their minds, too.
func (r *runner) have(action string, node int, force bool) {
	c := &chore{action: action, force: force, done: make(chan struct{})}
	if node >= 0 {
		c.node = strconv.Itoa(int(r.cluster.ID(node)))
	}
	r.chores = slices.DeleteFunc(r.chores, func(o *chore) bool {
		if o.node != c.node {
			return false
		}
		o.cancel()
		<-o.done
		return true
	})
	r.chores = append(r.chores, c)
	var ctx context.Context
	ctx, c.cancel = context.WithCancel(r.ctx)
	admin := slices.Clone(r.admin)
	go func() {
		defer close(c.done)
		for n := 0; !r.attempt(ctx, c, admin[n%len(admin)]); n++ {
			select {
			case <-time.After(chorePause):
			case <-ctx.Done():
				return
			}
		}
	}()
}

// attempt asks one node, and tells if the change is done.
func (r *runner) attempt(ctx context.Context, c *chore, addr string) bool {
	var p adminapi.Progress
	args := map[string]any{}
	if c.node != "" {
		args["node"], args["force"] = c.node, c.force
	}
	err := r.call(ctx, addr, "POST", "/api/v1/cluster/"+c.action, args, &p)
	switch {
	case err != nil && strings.Contains(err.Error(), "there is no node"):
		return true // it was removed, or one with a new disk has taken its place
	case err != nil:
		c.note(err.Error())
	default:
		c.note(strings.Join(p.Waiting, "; "))
	}
	return err == nil && p.Done
}

// retire has nodes go for good that are drained.
func (r *runner) retire(ctx context.Context) error {
	for _, i := range r.members() {
		id := strconv.Itoa(int(r.cluster.ID(i)))
		drains := func(c *chore) bool { return c.node == id && !c.finished() }
		if !r.nodes[i].leaving || slices.ContainsFunc(r.chores, drains) {
			continue
		}
		r.opts.Logf("%s is drained; stopping and removing it", r.name(i))
		if err := r.stop(ctx, i); err != nil {
			return err
		}
		r.cluster.Dismiss(i)
		r.have("remove", i, false)
	}
	return nil
}

func (c *chore) finished() bool { return closed(c.done) }

// unfinished returns the changes that are not done yet.
func (r *runner) unfinished() error {
	for _, c := range r.chores {
		if !c.finished() {
			return errors.New(c.String())
		}
	}
	return nil
}

// move gives a partition other replicas, or now and then a move up that may be under way.
func (r *runner) move(ctx context.Context, draw uint64) error {
	cl, err := r.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	rng := rand.New(rand.NewPCG(draw, 3))
	var nodes []int32 // none gives a move up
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
		return skipped{err} // one of the nodes may have gone a moment ago, or nothing moves
	}
	return nil
}

// reassign asks for other replicas of a partition; without nodes it gives a move up.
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
