package grouplog

import (
	"chronik/actors/coordinators/groups"
	"chronik/actors/runtime"
)

// Port is the coordinators' view of the actor.
type Port struct{ ref *runtime.Ref }

var _ groups.Log = Port{}

// NewPort returns the port of a running Log.
func NewPort(ref *runtime.Ref) Port { return Port{ref: ref} }

// Attach implements coordinator.Log.
func (p Port) Attach(to *runtime.Ref, partition int32) {
	p.ref.Send(&attach{to: to, index: partition})
}

// Append implements coordinator.Log.
func (p Port) Append(to *runtime.Ref, a groups.Append) { p.ref.Send(&appendAsked{to: to, a: a}) }

// Confirm implements coordinator.Log.
func (p Port) Confirm(to *runtime.Ref, partition, epoch int32, token uint64) {
	p.ref.Send(&confirmAsked{to: to, index: partition, epoch: epoch, token: token})
}
