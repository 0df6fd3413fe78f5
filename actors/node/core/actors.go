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

// Actor is one of the node's actors, or none yet.
type Actor struct{ ref atomic.Pointer[runtime.Ref] }

// Send sends it a message if it is there.
func (a *Actor) Send(msg any) {
	if ref := a.ref.Load(); ref != nil {
		ref.Send(msg)
	}
}

// Runs tells if it is there.
func (a *Actor) Runs() bool { return a.ref.Load() != nil }

// Spawn starts an actor of the node's. What it must know is told by brief to each instance,
// and once more when the news reach it, for what changed in between.
func (s *Actors) Spawn(a *Actor, name string, producer func() runtime.Actor, brief func(*runtime.Ref)) error {
	ref, err := s.System.Spawn(runtime.Props{Name: name, New: producer})
	if err != nil {
		return err
	}
	if a != nil {
		a.ref.Store(ref)
	}
	if brief != nil {
		brief(ref)
	}
	return nil
}
