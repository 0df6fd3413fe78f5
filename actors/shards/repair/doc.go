// Package repair detects corrupt partition logs and repairs them from other replicas.
//
// [Scrubber] periodically re-reads all partition files of the node at a low rate. Corruption that
// the scrubber or a reader finds is recorded by the log itself and nowhere else. [Actor] publishes
// the corrupt partitions to the other nodes and repairs them one at a time with [Repair]. Committed
// records are identical on all replicas, so whole segments can be copied from any of them.
// [Comparer] detects replicas whose state has diverged.
package repair
