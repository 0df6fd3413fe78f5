// Package lifecycle manages a node's cluster membership: bootstrap, join, detection of lost or
// outdated local state, rejoining in place of the previous incarnation, cleanup of removed
// replicas, and releasing votes at shutdown.
//
// Each step works from the current state, so a start can follow a crash at any point.
package lifecycle
