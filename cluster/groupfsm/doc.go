// Package groupfsm is the group coordinator's state machine. It implements Kafka's classic
// group protocol, the consumer protocol (KIP-848) and committed offsets for one partition of
// __consumer_offsets.
//
// It has two main types:
//
//   - [State] is replicated. It is a function of the partition's log alone, which uses Kafka's
//     record formats: [State.Replay] applies a record and [State.ReplayMarker] a transaction
//     marker. Every replica keeps it current, so a failover loads nothing.
//   - [Coordinator] exists only on the partition's leader. It holds what Kafka keeps in memory:
//     members waiting for a JoinGroup or SyncGroup response, session deadlines and the phase of a
//     rebalance. [NewCoordinator] builds it from a State and gives each member a new session.
//
// # Decide, append, apply, respond
//
// The caller passes each request to [Coordinator.Decide] and each passed deadline to
// [Coordinator.Timeout]. Both return [Effects]: responses to send now, new deadlines, and records
// to append as one batch. The caller then calls [Coordinator.Applied] once the batch is replayed
// into the State, or [Coordinator.Failed] if the append failed, and sends the responses that those
// return. In between, the group is [Coordinator.Busy] and the caller queues everything that would
// change it (R21: one state-changing append in flight per group). Classic heartbeats and reads
// are not queued.
//
// # Consumer groups
//
// [Coordinator.Arrive] renews the session of a ConsumerGroupHeartbeat and responds if it changes
// nothing. Other heartbeats, and commits, wait for the group's turn. [Coordinator.Stage] decides
// them in order on a draft of the group, and [Coordinator.Flush] returns their records as one batch.
// A failed append discards the draft. A partition has at most one owner (R25): see reconcile.go for
// a member's steps, target.go for assignments and migrate.go for changes of protocol.
//
// # Deadlines
//
// The package has no clock; time is a parameter in milliseconds. A deadline is emitted once as a
// [Timer] and never canceled. When it passes, Timeout compares it with the group's current state
// and either acts, emits a later Timer or ignores it. A heartbeat therefore only updates a field.
//
// The package uses no clock, randomness, I/O, goroutines or logger, and no behavior depends on map
// order. Values are not goroutine-safe; one actor owns them.
package groupfsm
