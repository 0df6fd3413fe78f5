package groups

import (
	"cmp"
	"errors"
	"time"

	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// Options configure group coordinators. [Service] sets Host, Topics, ConfirmTopics and Metrics.
type Options struct {
	// TopicPartitions is the number of partitions that __consumer_offsets is created with.
	TopicPartitions int32
	// Groups holds the settings of the group protocol. Zero fields get Kafka's defaults.
	Groups groupfsm.Config
	// Memory is the node's budget for member metadata. nil means no limit.
	Memory *Memory
	// OnStatus receives the status of a partition's groups every 10 s, and nil when the
	// leadership ends. It is optional and must not block.
	OnStatus func(partition int32, groups []groupfsm.Status)
	// SweepInterval is offsets.retention.check.interval.ms. Default 10 min.
	SweepInterval time.Duration

	// Host identifies the partition and its log.
	Host host.Options
	// Topics looks up the cluster's topics. It must be goroutine-safe.
	Topics groupfsm.Topics
	// ConfirmTopics calls done, from any goroutine, once Topics includes all changes made before
	// the call. It must not block. nil means that Topics is always current.
	ConfirmTopics func(done func())
	// Metrics are the node's group metrics. nil exports none.
	Metrics *Metrics
}

// Props returns the actor of one partition.
func Props(opts Options) (runtime.Props, error) {
	opts.Groups.EnsureDefaults()
	if opts.Metrics == nil {
		opts.Metrics = NewMetrics(nil)
	}
	if opts.OnStatus == nil {
		opts.OnStatus = func(int32, []groupfsm.Status) {}
	}
	if opts.ConfirmTopics == nil {
		opts.ConfirmTopics = func(done func()) { done() }
	}
	opts.SweepInterval = cmp.Or(opts.SweepInterval, 10*time.Minute)
	if opts.Topics == nil {
		return runtime.Props{}, errors.New("group coordinator: option Topics is not set")
	}
	if err := opts.Groups.Validate(); err != nil {
		return runtime.Props{}, err
	}
	return opts.Host.Props(class, func() runtime.Actor { return newCoordinator(opts) })
}
