package transactions

import (
	"fmt"
	"time"

	"chronik/actors/coordinators/groups"
	"chronik/actors/runtime"
	"chronik/cluster/txnfsm"
)

// Options are what a coordinator is made of.
type Options struct {
	// Partition is the actor's partition of __transaction_state.
	Partition int32
	// Partitions is the topic's number of partitions, which never changes.
	Partitions int32
	// Instance tells actors of one partition apart that follow each other on a node.
	Instance int
	// Config returns the settings of transactions, which may change; zero fields get Kafka's
	// defaults. nil: all of them.
	Config func() txnfsm.Config
	// Log is the partition. What it reports as refused must never apply.
	Log groups.Log
	// Topics is the cluster's topics; it must be goroutine-safe.
	Topics txnfsm.Topics
	// ProducerID returns an id that nobody has had, false if there is none at the moment. It
	// must not block.
	ProducerID func() (int64, bool)
	// Mark has markers written and tells, from any goroutine and maybe in parts, which
	// partitions have them or need none any more. It must not block.
	Mark func(m txnfsm.Markers, marked func(partitions []txnfsm.TopicPartition))
	// Latest is the time by which records are stamped, see coordinator.Options. nil: the time of day.
	Latest func() time.Time
	// Settled tells if the time of day is known well enough to delete for it; nil: always.
	Settled func() bool
	// OnEnd is told of each transaction that has ended, OnStanding every ten seconds how all of
	// them get on, and that there are none when a leadership ends. nil tells nobody. Neither may
	// block.
	OnEnd      func(how txnfsm.End)
	OnStanding func(partition int32, s txnfsm.Standing)
}

// maxWaiting bounds the requests that an actor holds. Connections bound them long before.
const maxWaiting = 100_000

// Props returns what to spawn for a partition.
func Props(opts Options) (runtime.Props, error) {
	if opts.Config == nil {
		opts.Config = func() txnfsm.Config { return txnfsm.Config{} }
	}
	if opts.OnEnd == nil {
		opts.OnEnd = func(txnfsm.End) {}
	}
	if opts.OnStanding == nil {
		opts.OnStanding = func(int32, txnfsm.Standing) {}
	}
	if opts.Settled == nil {
		opts.Settled = func() bool { return true }
	}
	if opts.Partition < 0 || opts.Partition >= opts.Partitions {
		return runtime.Props{}, fmt.Errorf("transactions: partition %d of %d", opts.Partition, opts.Partitions)
	}
	name := fmt.Sprintf("transactions/%d", opts.Partition)
	if opts.Instance > 0 {
		name = fmt.Sprintf("%s.%d", name, opts.Instance)
	}
	return runtime.Props{Name: name, Class: "transactions", New: func() runtime.Actor { return newActor(opts) }}, nil
}
