package groups

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/host"
	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/actors/serve/handlers"
	"chronik/cluster/groupfsm"
)

const class = "coordinator"

var requests = &host.Protocol{
	List: kmsg.ListGroups, Key: groupfsm.GroupOf, Split: groupfsm.Split, Merge: groupfsm.Merge, ErrorResponse: groupfsm.ErrorResponse,
}

// Service holds the group coordinators of a node.
type Service struct {
	*host.Set

	metrics *Metrics
	ctx     context.Context //nolint:containedctx // cancels the metadata confirmation in flight

	// New leaders wait until the node's metadata is at least as recent as their leadership. One
	// confirmation is in flight at a time and serves all that asked before it began.
	mu         sync.Mutex // guards waiting and confirming
	waiting    []func()
	confirming bool
}

// NewService declares the kind.
func NewService(opts *Options) *Service {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Service{ctx: ctx}
	s.Set = host.NewSet(host.Kind{
		Class: class, Topic: handlers.OffsetsTopic, TopicPartitions: opts.TopicPartitions, KeyType: 0,
		LogActor: "grouplog", Log: statelog.Options{Certain: true}, Protocol: requests,
		Props: func(partition host.Options) (runtime.Props, error) {
			o := *opts
			o.Host, o.Topics, o.ConfirmTopics, o.Metrics = partition, s.Node, s.confirmTopics, s.metrics
			return Props(o)
		},
		OnStart: func() { s.metrics = NewMetrics(s.Node.Metrics) },
		OnStop:  cancel,
		OnTopicsDeleted: func(names []string) {
			for _, ref := range s.Refs() {
				ref.Send(&TopicsDeleted{Names: names})
			}
		},
	})
	return s
}

// Handle implements handlers.Coordinators.
func (s *Service) Handle(req kmsg.Request, client handlers.Client, reply func(kmsg.Response)) {
	s.Send(req, host.Client(client), reply)
}

// confirmTopics implements Options.ConfirmTopics.
func (s *Service) confirmTopics(done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, done)
	if !s.confirming {
		s.confirming = true
		s.Node.Work.Go("topics", s.confirmAll)
	}
}

// confirmAll serves all waiting callers. It blocks while the metadata shard has no leader, until
// the node stops.
func (s *Service) confirmAll() {
	for {
		s.mu.Lock()
		waiting := s.waiting
		s.waiting, s.confirming = nil, len(waiting) > 0
		s.mu.Unlock()
		if len(waiting) == 0 || s.Node.Confirm(s.ctx) != nil {
			return
		}
		for _, done := range waiting {
			done()
		}
	}
}
