package core

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/grouplog"
	"chronik/actors/coordinators/groups"
	"chronik/actors/runtime"
	"chronik/actors/serve/handlers"
)

// Groups are the coordinators of consumer groups: one actor per partition of
// __consumer_offsets that is hosted here.
type Groups struct {
	router   groups.Router
	template groups.Options
	coordinators

	// Coordinators that wait until this node's metadata are at least as new as their
	// leadership. One question is under way at a time, for all who had asked before.
	unsure struct {
		sync.Mutex
		next    []func()
		running bool
		stop    context.CancelFunc
		ctx     context.Context //nolint:containedctx // ends the question under way
	}
}

// start is called before the first shard is hosted. The topic will have so many partitions
// if there is none yet.
func (g *Groups) start(n *Node, template groups.Options, planned int32) error {
	g.topic, g.props, g.template = handlers.OffsetsTopic, g.newCoordinator, template
	g.unsure.ctx, g.unsure.stop = context.WithCancel(context.Background()) //nolint:fatcontext // set once, it nests in none
	g.router = groups.Router{Lookup: g.Lookup, Partitions: func() int32 { return g.partitions(planned) }}
	return g.begin(n, "grouplog", grouplog.Options{})
}

// Handle implements handlers.Coordinators.
func (g *Groups) Handle(req kmsg.Request, client handlers.Client, reply func(kmsg.Response)) {
	if q, ok := req.(*kmsg.TxnOffsetCommitRequest); ok {
		g.router.SendVerified(q, client.ID, client.Host, client.Guard, groups.ReplyFunc(reply))
		return
	}
	g.router.Send(req, client.ID, client.Host, groups.ReplyFunc(reply))
}

func (g *Groups) newCoordinator(index, count int32, instance int) (runtime.Props, error) {
	opts := g.template
	opts.Partition, opts.Partitions, opts.Instance, opts.Log = index, count, instance, grouplog.NewPort(g.log)
	opts.Topics, opts.ConfirmTopics = topics{g.n}, g.confirmTopics
	return groups.Props(opts)
}

// TopicsDeleted lets coordinators forget the offsets of topics that are gone.
func (g *Groups) TopicsDeleted(names []string) {
	for _, ref := range g.Refs() {
		ref.Send(&groups.TopicsDeleted{Names: names})
	}
}

// Stop ends the coordinators, which answers the members that wait.
func (g *Groups) Stop(ctx context.Context) error {
	if g.n == nil {
		return nil
	}
	g.unsure.stop()
	return g.n.System.Drain(ctx, "coordinator/*")
}

// confirmTopics calls done once this node's metadata have all that was changed before.
func (g *Groups) confirmTopics(done func()) {
	u := &g.unsure
	u.Lock()
	defer u.Unlock()
	u.next = append(u.next, done)
	if !u.running {
		u.running = true
		g.n.Work.Go("topics", g.confirmAll)
	}
}

// confirmAll waits as long as the metadata have no leader, unless the node stops.
func (g *Groups) confirmAll() {
	u := &g.unsure
	for {
		u.Lock()
		asked := u.next
		u.next, u.running = nil, len(asked) > 0
		u.Unlock()
		if len(asked) == 0 || g.n.Confirm(u.ctx) != nil {
			return
		}
		for _, done := range asked {
			done()
		}
	}
}

// topics gives coordinators the cluster's topics.
type topics struct{ n *Node }

// Topic implements groupfsm.Topics.
func (p topics) Topic(name string) (id [16]byte, partitions int32, ok bool) {
	t := p.n.Image.Load().Topic(name)
	if t == nil {
		return id, 0, false
	}
	return t.ID, int32(len(t.Partitions)), true
}

// Name implements groupfsm.Topics.
func (p topics) Name(id [16]byte) (string, bool) {
	t := p.n.Image.Load().TopicByID(id)
	if t == nil {
		return "", false
	}
	return t.Name, true
}
