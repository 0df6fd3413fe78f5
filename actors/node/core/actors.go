package core

import (
	"sync/atomic"

	"chronik/actors/peers/wallclock"
	"chronik/actors/runtime"
)

// Actors is the node's actor system and the actors that receive events from other components.
type Actors struct {
	System *runtime.System
	// Clock is the wall clock of the actors and of record timestamps. [Node.Open] sets it.
	Clock *wallclock.Clock

	Checkpointer, Metadata, Controller, Replicas, Membership, Mover Actor
}

// Actor refers to one of the node's actors. The zero value refers to none.
type Actor struct{ Ref atomic.Pointer[runtime.Ref] }

// Send sends msg to the actor, if it has been spawned.
func (a *Actor) Send(msg any) {
	if ref := a.Ref.Load(); ref != nil {
		ref.Send(msg)
	}
}

// Runs reports whether the actor has been spawned.
func (a *Actor) Runs() bool { return a.Ref.Load() != nil }

// Spawn starts an actor and stores it in a, which may be nil. brief, if set, then sends the actor
// the current state, which covers events that it missed before it was stored.
func (s *Actors) Spawn(a *Actor, name string, producer func() runtime.Actor, brief func(*runtime.Ref)) error {
	ref, err := s.System.Spawn(runtime.Props{Name: name, New: producer})
	if err != nil {
		return err
	}
	if a != nil {
		a.Ref.Store(ref)
	}
	if brief != nil {
		brief(ref)
	}
	return nil
}
