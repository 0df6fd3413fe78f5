// Package membership reconciles the Raft membership of the shards that this node leads with the
// metadata, and returns leadership to the preferred replica.
//
// The metadata decides and Raft follows. A new replica is listed as a non-voter, added to the Raft
// group, promoted in Raft once it has caught up, and then listed as a voter. A departing replica is
// listed as leaving, removed from Raft, and then removed from the metadata. Each step is idempotent
// and is derived by comparing the two memberships, so a new leader continues where the previous one
// stopped.
//
// The actor runs one job at a time on a separate goroutine, because a Raft membership change waits
// for a quorum.
package membership
