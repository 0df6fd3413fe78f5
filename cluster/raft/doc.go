// Package raft runs the node's Raft replicas on Dragonboat. It and the log store in package wal are
// the only code that uses Dragonboat.
//
// A [Host] runs the replicas of many shards over one shared log store. A shard's state lives in a
// [StateMachine], which receives committed commands in log order, one call at a time. Applying a
// command never returns an error: a rejected command is a replicated result, and a storage failure
// terminates the process.
//
// Proposals go through a [Proposer], one per shard and caller. It reports only what the apply
// stream cannot: that a proposal was dropped before it reached the log (R3). All other outcomes
// come from [StateMachine.Apply].
//
// A replica that needs entries which were already compacted receives a snapshot from the leader
// (streams.go). retain.go keeps enough of the log to make that rare.
//
// The package does not interpret commands and exposes no Dragonboat type.
package raft
