// Package replicas starts and stops a node's shard replicas and partitions to match the cluster
// metadata.
//
// [Manager] is level-triggered. It starts shard replicas and partition actors from the metadata
// image. When a local replica becomes a ready leader, or the image changes, it proposes to open or
// close the partitions whose state in the shard differs from the metadata (R6). A failed proposal
// is repeated by the next reconciliation.
//
// The manager is the only writer of the node's partition.Table.
package replicas
