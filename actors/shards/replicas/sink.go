package replicas

import (
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/entry"
	"chronik/cluster/shardfsm"
)

// Sink carries a shard's results from the apply goroutine to its commit queue,
// one message for all entries that Raft delivered together. It implements
// replica.Sink.
type Sink struct {
	queue *runtime.Ref
	// opened is called for each partition that an applied entry has opened.
	opened func(partition uint64)
	// sealed is called when a partition was sealed; its move may already have ended.
	sealed func()
	// Observe, if set, sees each result before it is sent on. It is for the
	// coordinators, which follow the logs of their partitions.
	Observe func(index uint64, res *shardfsm.Result)
	// ObserveRestored, if set, receives the shard's partitions after a snapshot from another
	// replica was installed.
	ObserveRestored func(partitions []uint64)
	msg             *commit.Applied
}

// Applied implements replica.Sink.
func (s *Sink) Applied(index uint64, res *shardfsm.Result) {
	if s.msg == nil {
		s.msg = commit.NewApplied()
	}
	s.msg.Add(res)
	for i := range res.Items {
		switch it := &res.Items[i]; {
		case it.Kind == entry.KindOpen && it.Code.Success():
			s.opened(it.Partition)
		case it.Kind == entry.KindSeal && it.Changed:
			s.sealed()
		}
	}
	if s.Observe != nil {
		s.Observe(index, res)
	}
}

// Restored implements replica.Sink.
func (s *Sink) Restored(partitions []uint64) {
	s.Flush()
	s.queue.Send(commit.Restored{})
	for _, id := range partitions {
		s.opened(id)
	}
	if s.ObserveRestored != nil {
		s.ObserveRestored(partitions)
	}
}

// Flush implements replica.Sink.
func (s *Sink) Flush() {
	if s.msg != nil {
		s.queue.Send(s.msg)
		s.msg = nil
	}
}
