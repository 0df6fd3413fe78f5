// Package commit implements group commit, with one [Queue] actor per shard that the node hosts.
//
// While the node leads the shard, the queue collects the appends of all the shard's partitions into
// Raft entries and proposes them. One replication round and one fsync then cover everything that
// arrived during the previous round. An append is proposed immediately while few entries are in
// flight. Under load, entries grow, so there is no linger setting to tune.
//
//	partitions ──▶ lanes ──(deficit round robin)──▶ entry ──▶ Proposer
//	                                                            │
//	requests ◀── results by (term, run, seq) ◀── Applied ◀── apply goroutine
//
// # Order and outcomes (R1, R3)
//
// Every entry carries (term, run, seq), and the shard's state machine rejects an entry whose
// predecessor is missing. If one proposal is lost, all later ones are therefore rejected, which
// preserves the order within a partition. The queue then pauses, proposes a fence entry that starts
// the next run, and waits until the fence is applied. Appends that were not applied by then never
// will be: they return to the head of their lanes and are proposed again.
//
// Only apply determines an append's outcome. A proposed append that is unresolved when its deadline
// passes, or when the queue closes, fails with [ErrUnknownOutcome]. [ErrNotLeader] is returned only
// for appends that provably will never be applied.
//
// # Waiting readers
//
// The queue sees every change to its partitions, on leaders and followers. A fetch that waits for
// data registers a [Watch] and is woken once.
package commit
