// Package placement decides which shards must exist for the live nodes, which nodes host their
// replicas, and which shard holds a new partition.
//
// Every plan is a pure function of a metadata image and parameters. It does not depend on a clock,
// randomness, I/O or map iteration order, so two nodes compute the same plan from the same image.
// Plans consist of commands for package metafsm; the proposer plans again if one is rejected as
// stale. All functions are safe for concurrent use; a Planner is not.
package placement
