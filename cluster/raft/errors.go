package raft

import "errors"

var (
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("raft: host is closed")
	// ErrNotReady is returned when a shard cannot take the request now:
	// unknown here, still starting, or overloaded. Nothing was proposed.
	ErrNotReady = errors.New("raft: shard is not ready")
	// ErrTooLarge is returned for a command over the shard's byte limit.
	// Nothing was proposed.
	ErrTooLarge = errors.New("raft: command is too large")
	// ErrStopped is returned by a state machine that was told to stop.
	ErrStopped = errors.New("raft: the replica is being stopped")
	// ErrUnknownOutcome means that a membership change may still be applied later.
	ErrUnknownOutcome = errors.New("raft: outcome of the change is unknown")
)
