package groups

import (
	"cmp"
	"fmt"
	"time"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// Options are what a coordinator actor is made of.
type Options struct {
	// Partition is the actor's partition of __consumer_offsets.
	Partition int32
	// Partitions is the topic's number of partitions, which never changes.
	Partitions int32
	// Instance tells actors of one partition apart that follow each other on a
	// node; the first is 0.
	Instance int
	// Groups are the settings of the group protocol; zero fields get Kafka's
	// defaults.
	Groups groupfsm.Config
	// Log is the partition.
	Log Log
	// Topics is the cluster's topics; it must be goroutine-safe.
	Topics groupfsm.Topics
	// ConfirmTopics calls done, from any goroutine, once Topics has all that was changed
	// before the call. It must not block. nil: Topics is never behind.
	ConfirmTopics func(done func())
	// Latest is the time by which commits are stamped: not before the time of day, by which
	// they expire. nil: the same.
	Latest func() time.Time
	// Settled tells if the time of day is known well enough to delete for it; nil: always.
	Settled func() bool
	// Memory is the node's for what members bring along; nil is without limit.
	Memory *Memory
	// Metrics are the node's; nil counts nowhere.
	Metrics *Metrics
	// OnStandings is told every ten seconds how the groups get on, and that there
	// are none when a leadership ends; nil tells nobody. It must not block.
	OnStandings func(partition int32, groups []groupfsm.Standing)
	// SweepInterval is offsets.retention.check.interval.ms. Default 10 min.
	SweepInterval time.Duration
	// MaxWaiting bounds the requests that the actor holds, parked ones
	// included; more are refused with COORDINATOR_NOT_AVAILABLE. Default
	// 100,000. Connections bound them long before, by credits.
	MaxWaiting int
}

// EnsureDefaults replaces zero fields by their defaults.
func (o *Options) EnsureDefaults() {
	o.Groups.EnsureDefaults()
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if o.OnStandings == nil {
		o.OnStandings = func(int32, []groupfsm.Standing) {}
	}
	if o.ConfirmTopics == nil {
		o.ConfirmTopics = func(done func()) { done() }
	}
	if o.Settled == nil {
		o.Settled = func() bool { return true }
	}
	o.SweepInterval = cmp.Or(o.SweepInterval, 10*time.Minute)
	o.MaxWaiting = cmp.Or(o.MaxWaiting, 100_000)
}

// Validate returns an error that names the first option out of range.
func (o *Options) Validate() error {
	switch {
	case o.Partition < 0 || o.Partition >= o.Partitions:
		return fmt.Errorf("coordinator: partition %d of %d", o.Partition, o.Partitions)
	case o.Log == nil || o.Topics == nil:
		return fmt.Errorf("coordinator: partition %d has no log or no topics", o.Partition)
	}
	return o.Groups.Validate()
}

// Name returns the name of the actor of a partition.
func Name(partition int32, instance int) string {
	if instance == 0 {
		return fmt.Sprintf("coordinator/%d", partition)
	}
	return fmt.Sprintf("coordinator/%d.%d", partition, instance)
}

// Props returns what to spawn for a partition. The actor calls Log.Attach when
// it starts.
func Props(opts Options) (runtime.Props, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return runtime.Props{}, err
	}
	return runtime.Props{
		Name:  Name(opts.Partition, opts.Instance),
		Class: "coordinator",
		New:   func() runtime.Actor { return newCoordinator(opts) },
	}, nil
}
