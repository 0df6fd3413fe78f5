// Package planted puts known bugs into the program, so that tests can show that
// the simulations and scenarios find them. It does so only under the build tag
// "planted"; without the tag [Is] is the constant false and costs nothing.
//
// A process has one bug at a time: a test plants it, or the environment variable
// PLANTED_BUG names it when the program starts.
//
// Each bug is one of those that real brokers had. The code asks Is at the place
// where the bug was made, and does the wrong thing if it is so.
package planted

// Bug names a bug.
type Bug string

// The bugs.
const (
	// CheckpointUnsynced: a checkpoint counts as durable before it is synced.
	CheckpointUnsynced Bug = "checkpoint is not synced"
	// WatermarkAhead: the high watermark follows the leader alone. Planted in
	// the simulation's model of Raft, since Raft itself is not ours.
	WatermarkAhead Bug = "high watermark ahead of the quorum"
	// ProducersDropped: snapshots and checkpoints lack the producers.
	ProducersDropped Bug = "producer state dropped from the checkpoint"
	// OffsetReuse: a log that was emptied begins again at 0 after a restart.
	OffsetReuse Bug = "offset reuse after truncation"
	// LostWakeUp: an append between a reader's look and its registration wakes
	// nobody.
	LostWakeUp Bug = "lost wake-up of a waiting fetch"
	// RetryNewOffset: a duplicate is answered with the next offset.
	RetryNewOffset Bug = "retry answered with a new offset"
	// ErrorAsSuccess: a refused batch is answered as written.
	ErrorAsSuccess Bug = "error mapped to success"
	// DuplicateAppended: a repeated batch of an idempotent producer is appended
	// again.
	DuplicateAppended Bug = "duplicate appended again"
	// CommitForgotten: an offset commit is answered, and what was committed before
	// is kept.
	CommitForgotten Bug = "offset commit forgotten"
	// AfterLost: an entry applies although the one before it was lost (R1).
	AfterLost Bug = "entry accepted after a lost one"
	// UnlinkEarly: files go when records are trimmed, before a checkpoint says
	// so (R10).
	UnlinkEarly Bug = "file unlinked before its checkpoint"
	// HollowVoter: a state taken from another replica is not made durable,
	// although Raft has acknowledged it (R16).
	HollowVoter Bug = "hollow voter"
)

// The bugs of transactions.
const (
	// MarkerAgain: a marker ends whatever is open, be it late or repeated (R22).
	MarkerAgain Bug = "marker judged without its number"
	// EndAnsweredEarly: the end of a transaction is answered before the log has it.
	EndAnsweredEarly Bug = "end of transaction answered before it is decided"
	// CompleteEarly: a transaction counts as ended when its first marker is written.
	CompleteEarly Bug = "transaction complete before its last marker"
	// DecisionReversed: a new coordinator aborts what was about to be committed.
	DecisionReversed Bug = "new coordinator aborts a decided commit"
	// StableAhead: the last stable offset passes over open transactions.
	StableAhead Bug = "last stable offset too far"
	// AbortedMissed: readers are not told of aborted transactions that began before the offset
	// from which they read.
	AbortedMissed Bug = "aborted transaction missed that began earlier"
	// ForgottenRead: a replica takes it for granted that it has no records of the aborted
	// transactions that the leader has had forgotten.
	ForgottenRead Bug = "records of forgotten transactions read"
	// PendingDropped: a new coordinator of a group forgets offsets of open transactions.
	PendingDropped Bug = "pending offsets dropped"
	// OffsetsBehind: offsets are read before the group knows how their transaction has ended.
	OffsetsBehind Bug = "offsets read before their marker is known"
)
