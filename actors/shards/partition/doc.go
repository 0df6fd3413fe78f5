// Package partition provides the actor that admits appends to one partition, and the [Table] of
// partitions that a node hosts.
//
// Every append passes through the partition's actor. The actor checks that the partition is
// writable on this node and forwards the appends of one turn to the shard's commit queue in one
// message. The partition's log and offsets belong to the shard's apply goroutine, not to this
// actor.
package partition
