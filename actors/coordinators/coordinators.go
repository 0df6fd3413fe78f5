// Package coordinators lists the kinds of coordinators that a node runs.
//
// A coordinator serves Kafka requests from state that it keeps in one partition of an internal
// topic. Package host implements what all kinds share, and each kind is a package of its own.
// The node starts, notifies and stops every kind through the list in [New].
package coordinators

import (
	"chronik/actors/coordinators/groups"
	"chronik/actors/coordinators/host"
	"chronik/actors/coordinators/transactions"
	"chronik/actors/serve/handlers"
)

// Options holds the settings of each kind.
type Options struct {
	Groups       groups.Options
	Transactions transactions.Options
}

// Services holds a node's coordinators. Request handlers use the field of their kind; the node
// uses Host.
type Services struct {
	host.Host

	Groups *groups.Service
	Txns   *transactions.Service
}

// New returns the services of a node that has not started yet. The callbacks in opts may be set
// until Start is called.
func New(opts *Options) Services {
	s := Services{Groups: groups.NewService(&opts.Groups), Txns: transactions.NewService(&opts.Transactions)}
	s.Host = host.Host{s.Groups.Set, s.Txns.Set} // in the order in which they start and stop
	return s
}

// Topics returns the internal topic of each kind, by FindCoordinator key type.
func (s *Services) Topics() map[int8]handlers.CoordinatorTopic {
	topics := make(map[int8]handlers.CoordinatorTopic, len(s.Host))
	for _, set := range s.Host {
		topics[set.Kind.KeyType] = handlers.CoordinatorTopic{Name: set.Kind.Topic, Partitions: set.Kind.TopicPartitions}
	}
	return topics
}
