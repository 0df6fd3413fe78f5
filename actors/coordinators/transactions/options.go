package transactions

import (
	"chronik/actors/coordinators/host"
	"chronik/actors/runtime"
	"chronik/cluster/topicconfig"
	"chronik/cluster/txnfsm"
)

// Options configure transaction coordinators. [Service] sets Host and the fields after it.
type Options struct {
	// TopicPartitions is the number of partitions that __transaction_state is created with.
	// Default 50.
	TopicPartitions int32
	// OnEnd is called for each transaction that has ended. OnStatus receives the status of a
	// partition's transactions every 10 s, and the zero value when the leadership ends. Both are
	// optional and must not block.
	OnEnd    func(how txnfsm.End)
	OnStatus func(partition int32, s txnfsm.Status)

	// Host identifies the partition and its log. An append that this log reports as failed must
	// never apply.
	Host host.Options
	// Config returns the current settings, with defaults filled in. nil means Kafka's defaults.
	Config func() txnfsm.Config
	// Topics looks up the cluster's topics. It must be goroutine-safe.
	Topics txnfsm.Topics
	// ProducerID returns an unused producer ID, or false if none is available now. It must not
	// block.
	ProducerID func() (int64, bool)
	// Mark starts writing markers and must not block. It calls marked, from any goroutine and
	// possibly several times, with the partitions that have the marker or no longer need it.
	Mark func(m txnfsm.Markers, marked func(partitions []txnfsm.TopicPartition))
}

// Props returns the actor of one partition.
func Props(opts Options) (runtime.Props, error) {
	if opts.Config == nil {
		opts.Config = func() txnfsm.Config { return ConfigOf(topicconfig.Dynamic{}) }
	}
	if opts.OnEnd == nil {
		opts.OnEnd = func(txnfsm.End) {}
	}
	if opts.OnStatus == nil {
		opts.OnStatus = func(int32, txnfsm.Status) {}
	}
	return opts.Host.Props(class, func() runtime.Actor {
		c := &coordinator{opts: opts}
		c.Coordinator = host.NewCoordinator(opts.Host, c)
		return c
	})
}

// ConfigOf returns the transaction settings that result from a node's dynamic settings.
func ConfigOf(d topicconfig.Dynamic) txnfsm.Config {
	c := txnfsm.Config{MaxTimeout: d.TxnMaxTimeout.Value, CleanupInterval: d.TxnCleanup.Value, IDExpiration: d.TxnIDExpiration.Value}
	c.EnsureDefaults()
	return c
}
