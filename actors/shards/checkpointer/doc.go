// Package checkpointer schedules the checkpoints of a node's shard replicas. A shard is
// checkpointed when it has applied enough data, when it prevents truncation of the write-ahead log,
// or when the interval has elapsed. Only one shard is checkpointed at a time, so that checkpoints
// do not compete for the disk (R15). A goroutine owned by the actor does the writing.
package checkpointer
