// Package controller reconciles the cluster's metadata with the state of its nodes. Every node runs
// the actor, but only the one on the leader of the metadata shard acts. It fences unreachable
// brokers, unfences them when they return, creates missing shards and adds missing replicas.
//
// The actor is level-triggered: each pass compares the image with the desired state and proposes
// one command, until nothing is left to do. The state machine rejects a command that was planned on
// an outdated image, and the actor plans it again. Its only state is how long each condition, such
// as an unreachable broker, has lasted.
package controller
