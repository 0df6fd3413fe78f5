package host

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/vmihailenco/msgpack/v5"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
)

// Kind declares a kind of coordinator. The On functions are optional.
type Kind struct {
	// Class is the actor class. The coordinator of partition 3 is named Class/3.
	Class string
	// Topic is the internal topic that holds the state. TopicPartitions is the number of
	// partitions that it is created with.
	Topic           string
	TopicPartitions int32
	// KeyType is the key type by which FindCoordinator requests ask for this kind.
	KeyType int8
	// LogActor names the kind's [statelog.Log] actor, and Log configures it.
	LogActor string
	Log      statelog.Options
	// Protocol describes the kind's requests.
	Protocol *Protocol
	// Methods are the calls that the kind serves for other nodes, by name.
	Methods map[string]Method
	// Props returns the actor of one partition.
	Props func(Options) (runtime.Props, error)

	// OnStart runs before the first partition is hosted, OnStop before the coordinators stop.
	OnStart, OnStop func()
	// OnTopicsDeleted receives the names of deleted topics. It must not block.
	OnTopicsDeleted func(names []string)
}

// Method serves a call from another node.
type Method func(ctx context.Context, peer string, req *msgpack.RawMessage) (any, error)

// NewMethod returns a Method that decodes its request and calls serve.
func NewMethod[Q, R any](serve func(context.Context, *Q) (R, error)) Method {
	return func(ctx context.Context, _ string, raw *msgpack.RawMessage) (any, error) {
		var req Q
		if err := msgpack.Unmarshal(*raw, &req); err != nil {
			return nil, err
		}
		return serve(ctx, &req)
	}
}

// Node is what coordinators use of the node that runs them. All functions are goroutine-safe.
type Node struct {
	ID        func() int32 // broker ID
	BootEpoch uint64
	System    *runtime.System
	Work      runtime.Work
	Metrics   prometheus.Registerer
	Living    context.Context //nolint:containedctx // canceled when the node begins to stop
	Fatal     func(error)
	// Latest and Settled are passed on in [Options].
	Latest  func() time.Time
	Settled func() bool
	// Pause waits for d or until ctx is done. Each runs do for 0 to n-1 concurrently and waits.
	Pause func(ctx context.Context, d time.Duration) error
	Each  func(name string, n int, do func(i int))

	// Image returns the node's metadata. Confirm returns once that includes all earlier changes.
	Image   func() *metafsm.Image
	Confirm func(context.Context) error
	Propose func(context.Context, metafsm.Command) (metafsm.Result, error)

	// Hosted returns the local replica of a shard. ReadIndex confirms that this node leads it.
	Hosted    func(shard uint64) (mover.Hosted, bool)
	ReadIndex func(ctx context.Context, shard uint64) error
	LeaderOf  func(shard uint64) (*metafsm.Broker, error)
	// Call calls a [Method] on another node.
	Call func(ctx context.Context, peer, method string, req, resp any) error
}

// Topic implements groupfsm.Topics and txnfsm.Topics.
func (n *Node) Topic(name string) (id [16]byte, partitions int32, ok bool) {
	t := n.Image().Topic(name)
	if t == nil {
		return id, 0, false
	}
	return t.ID, int32(len(t.Partitions)), true
}

// Name implements groupfsm.Topics.
func (n *Node) Name(id [16]byte) (string, bool) {
	t := n.Image().TopicByID(id)
	if t == nil {
		return "", false
	}
	return t.Name, true
}

// Names implements groupfsm.Topics.
func (n *Node) Names() (names []string) {
	for _, t := range n.Image().SortedTopics() {
		names = append(names, t.Name)
	}
	return names
}

// Version implements groupfsm.Topics.
func (n *Node) Version() uint64 { return n.Image().Version() }

// Host holds a node's coordinators, one Set per kind. Its methods pass the node's events to every
// kind and do not block.
type Host []*Set

// HasClass reports whether class is the actor class of one of the kinds.
func (h Host) HasClass(class string) bool {
	return slices.ContainsFunc(h, func(s *Set) bool { return s.Kind.Class == class })
}

// Start starts every kind. It is called before the first shard is hosted.
func (h Host) Start(node *Node) error {
	for _, s := range h {
		if err := s.start(node); err != nil {
			return err
		}
	}
	return nil
}

// PartitionChanged reports that a partition is hosted on this node, or is gone from it. Only the
// replica manager calls it.
func (h Host) PartitionChanged(t *metafsm.Topic, p *partition.Handle, gone bool) {
	for _, s := range h {
		s.partitionChanged(t, p, gone)
	}
}

// Applied reports an entry that a coordination shard has applied. It runs on the apply goroutine.
func (h Host) Applied(_ uint64, res *shardfsm.Result) {
	for _, s := range h {
		if !s.used.Load() {
			continue
		}
		for i := range res.Items {
			if res.Items[i].Changed {
				s.log.Send(statelog.Changed{ID: res.Items[i].Partition})
			}
		}
	}
}

// Restored reports that the logs of partitions were replaced with those of another replica.
func (h Host) Restored(partitions []uint64) {
	for _, s := range h {
		for _, id := range partitions {
			s.log.Send(statelog.Restored{ID: id})
		}
	}
}

// RoleChanged reports that this node has gained or lost the leadership of a shard.
func (h Host) RoleChanged(e events.RoleChanged) {
	for _, s := range h {
		s.log.Send(e)
	}
}

// TopicsDeleted reports deleted topics.
func (h Host) TopicsDeleted(names []string) {
	for _, s := range h {
		if s.Kind.OnTopicsDeleted != nil {
			s.Kind.OnTopicsDeleted(names)
		}
	}
}
