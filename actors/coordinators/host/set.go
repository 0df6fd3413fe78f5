package host

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
)

// Set holds a node's coordinators of one kind: an actor for each partition of the kind's topic
// that is hosted here.
type Set struct {
	Router

	Kind Kind
	Node *Node // nil until the node starts hosting

	log  *runtime.Ref
	used atomic.Bool // whether a partition was ever hosted

	mu   sync.RWMutex // guards refs
	refs map[int32]coordinatorRef

	spawned map[int32]int // coordinators spawned per partition; used by the replica manager only
}

// coordinatorRef is a coordinator and the ID of the partition that it follows.
type coordinatorRef struct {
	ref *runtime.Ref
	id  uint64
}

// NewSet returns the empty set of a kind.
func NewSet(kind Kind) *Set {
	s := &Set{Kind: kind, refs: make(map[int32]coordinatorRef), spawned: make(map[int32]int)}
	s.Router = Router{Protocol: kind.Protocol, Partitions: s.partitions, Lookup: s.Ref}
	return s
}

func (s *Set) start(node *Node) (err error) {
	s.Node = node
	if s.Kind.OnStart != nil {
		s.Kind.OnStart()
	}
	name, opts := s.Kind.LogActor, s.Kind.Log
	opts.ReadIndex, opts.Go = node.ReadIndex, func(job func()) { node.Work.Go(name, job) }
	s.log, err = node.System.Spawn(runtime.Props{Name: name, New: statelog.Producer(opts)})
	return err
}

// Stop shuts down the coordinators. Pending requests receive a response.
func (s *Set) Stop(ctx context.Context) error {
	if s.Node == nil {
		return nil
	}
	if s.Kind.OnStop != nil {
		s.Kind.OnStop()
	}
	return s.Node.System.Drain(ctx, s.Kind.Class+"/*")
}

// Refs returns the coordinators in partition order.
func (s *Set) Refs() (out []*runtime.Ref) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, index := range slices.Sorted(maps.Keys(s.refs)) {
		out = append(out, s.refs[index].ref)
	}
	return out
}

func (s *Set) partitions() int32 {
	if _, count, ok := s.Node.Topic(s.Kind.Topic); ok {
		return count
	}
	return s.Kind.TopicPartitions
}

// Ref returns the coordinator of a partition, or nil if it is not hosted here.
func (s *Set) Ref(index int32) *runtime.Ref {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.refs[index].ref
}

func (s *Set) partitionChanged(t *metafsm.Topic, h *partition.Handle, gone bool) {
	if gone {
		s.log.Send(statelog.Unhost{ID: h.ID})
		s.remove(h.ID)
		return
	}
	if t.Name != s.Kind.Topic {
		return
	}
	s.used.Store(true)
	for _, p := range t.Partitions {
		if p.ID != h.ID {
			continue
		}
		s.log.Send(statelog.Host{Index: p.Index, Handle: h})
		if s.follow(p.Index, h.ID) {
			continue // the log attaches the coordinator again
		}
		if err := s.spawn(p.Index, int32(len(t.Partitions)), h.ID); err != nil {
			s.Node.Fatal(err)
		}
	}
}

func (s *Set) spawn(index, count int32, id uint64) error {
	props, err := s.Kind.Props(Options{
		Partition: index, Partitions: count, Instance: s.spawned[index],
		Log: statelog.NewPort(s.log), Latest: s.Node.Latest, Settled: s.Node.Settled,
	})
	if err != nil {
		return err
	}
	s.spawned[index]++
	ref, err := s.Node.System.Spawn(props)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refs[index] = coordinatorRef{ref: ref, id: id}
	}
	return err
}

// follow switches an existing coordinator to its partition's new ID and reports whether there is
// one. A partition gets a new ID when it moves to another shard, and the node may learn of the
// new ID before it learns that the old one is gone.
func (s *Set) follow(index int32, id uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.refs[index]
	if ok {
		s.refs[index] = coordinatorRef{ref: r.ref, id: id}
	}
	return ok
}

// remove stops the coordinator of a partition that is no longer hosted.
func (s *Set) remove(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for index, r := range s.refs {
		if r.id == id {
			delete(s.refs, index)
			r.ref.Poison()
		}
	}
}
