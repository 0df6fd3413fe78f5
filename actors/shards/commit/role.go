package commit

import (
	"sync/atomic"
	"time"
)

// Role is what a shard's replica on this node may do. It is immutable.
type Role struct {
	// Term is the Raft term in which Leader was learnt.
	Term uint64
	// Leader is the leader's replica id, 0 if it is unknown.
	Leader uint64
	// Local is set if this node leads the shard.
	Local bool
	// Ready is set once the term's first fence has been applied, and with it everything that
	// earlier leaders committed (R7). Only a ready leader may serve.
	Ready bool
}

// RoleCell publishes a shard's role. All partitions of the shard point to the
// one cell, so that a change of leadership costs one store (R8).
type RoleCell struct {
	p      atomic.Pointer[Role]
	oldest atomic.Int64 // nanoseconds
}

// Oldest returns when the oldest unresolved entry was proposed, as a [runtime.Context.Elapsed]
// time, or 0 if there is none. The value may be 250 ms out of date.
func (c *RoleCell) Oldest() time.Duration { return time.Duration(c.oldest.Load()) }

// Load returns the current role, never nil.
func (c *RoleCell) Load() *Role {
	if r := c.p.Load(); r != nil {
		return r
	}
	return &noRole
}

func (c *RoleCell) store(r Role) { c.p.Store(&r) }

var noRole Role
