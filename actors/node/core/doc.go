// Package core provides the components that a node's other packages share: [Identity], the metadata
// image ([MetaClient]), peer calls ([Network]), shard leadership and progress ([Replication]),
// [Store], [Scheduler], [RunState] and [Actors]. [Node] builds them.
//
// Everything that a node needs from its environment is in [Ports].
package core
