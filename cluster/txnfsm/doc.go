// Package txnfsm is the transaction coordinator's state machine. It tracks transactional IDs,
// their producers and the outcome of their transactions for one partition of __transaction_state.
//
// It has two main types:
//
//   - [State] is replicated. It is a function of the partition's log alone, which [State.Replay]
//     reads in Kafka's record format. Every replica keeps it current, so a failover loads nothing.
//   - [Coordinator] exists only on the partition's leader. It holds what is not in the log: the
//     append in flight, the missing markers and how long a transaction has been open.
//     [NewCoordinator] builds it from a State, and its first [Effects] resume decided transactions.
//
// # Decide, append, apply, respond
//
// The caller must:
//
//  1. Divide requests with [Split], send each part to the leader of the partition that
//     groupfsm.PartitionFor returns for its [IDOf], and combine the responses with [Merge].
//  2. Queue a request for which [Turn] returns an ID, in arrival order, while that ID is
//     [Coordinator.Busy]. Then pass it to [Coordinator.Decide]. Pass other requests immediately.
//  3. Execute the Effects of every call: send Replies (see Effects.Confirm), schedule Timers,
//     append Records as one batch and write Markers.
//  4. Call [Coordinator.Applied] when the batch is replayed into the State, [Coordinator.Failed]
//     when it is rejected, [Coordinator.Timeout] when a timer passes and [Coordinator.Marked] when
//     a marker is acknowledged. After each of these, the ID's queue may resume (R21).
//  5. On NeedsProducerID, which means that nothing has changed, get an ID from the cluster, call
//     [Coordinator.Grant] and repeat the call. If no ID is available, respond with
//     [ErrorResponse], or repeat a Timeout later.
//  6. Periodically call [Coordinator.Cleanup] for IDs that are not Busy and for which
//     [Coordinator.NeedsCleanup] is true.
//  7. When the leadership ends, drop the Coordinator and fail all pending requests with
//     NOT_COORDINATOR.
//
// Outcomes must be certain: a record reported as Failed must never apply, or a transaction could
// be decided twice. While the outcome is unknown, the ID stays busy, or the leadership ends and the
// next one starts either after the record or without it. Appends therefore have no timeout.
//
// # Markers
//
// A single PREPARE_COMMIT or PREPARE_ABORT record decides a transaction, and EndTxn gets its
// response once that record has applied. The markers follow. Each carries the outcome, the
// producer ID and epoch, and an ordinal that increases from one transaction of an ID to the next.
// Writing a marker twice is harmless (R22), so the coordinator and its successors simply resend
// unacknowledged ones.
//
// A partition counts as marked if it has written the marker, knows a higher epoch of the producer
// or is deleted. A partition that has moved to another shard is marked there. Other rejections
// need not be reported, because the marker is resent. Once no marker is missing, the ID is free for
// the next transaction, whose first record implies the completion. A separate completion record is
// written only if no transaction is waiting to begin.
//
// # Deadlines
//
// The package has no clock; time is a parameter in milliseconds. A deadline is emitted as a [Timer]
// and never canceled.
//
// # Differences from Kafka
//
//   - A request that arrives while markers are written waits up to Config.MarkerPatience before it
//     gets CONCURRENT_TRANSACTIONS.
//   - The log keeps a producer's previous epoch, so retries are recognized after a failover too.
//   - A fenced producer that sends its old ID and epoch in InitProducerId does not end its
//     successor's transaction. A producer whose transaction was ended by another's InitProducerId
//     cannot learn the new epoch through EndTxn.
//   - Aborting an empty transaction takes one record.
//   - Two-phase commit (InitProducerId v6 and later) is rejected with UNSUPPORTED_VERSION while
//     Kafka marks it unstable.
//
// The package uses no clock, randomness, I/O, goroutines or logger, and no behavior depends on map
// order. Values are not goroutine-safe; one actor owns them.
package txnfsm
