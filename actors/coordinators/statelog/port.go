package statelog

import "chronik/actors/runtime"

// Port is a coordinator's access to its partition. The methods do not block; results arrive as
// messages to the coordinator.
type Port interface {
	// Attach is called whenever a coordinator starts or restarts. The log sends a Restart, then
	// every batch as Applied, and BecomeLeader if the replica leads. BecomeLeader.Start is past
	// every append that the log accepted earlier, because the new instance does not know them.
	Attach(to *runtime.Ref, partition int32)
	// Append appends a batch. Exactly one *Appended follows, unless the leadership ends first.
	// A batch that was reported as failed either never applies or precedes all later appends,
	// so a late commit cannot overwrite a newer one.
	Append(to *runtime.Ref, a Append)
	// Confirm checks that this node still leads the partition in an epoch (R7). One *Confirmed
	// follows, unless the leadership ends first.
	Confirm(to *runtime.Ref, partition, epoch int32, token uint64)
}

type port struct{ ref *runtime.Ref }

// NewPort returns the port of a running [Log].
func NewPort(ref *runtime.Ref) Port { return port{ref: ref} }

// Attach implements Port.
func (p port) Attach(to *runtime.Ref, partition int32) {
	p.ref.Send(&attach{to: to, index: partition})
}

// Append implements Port.
func (p port) Append(to *runtime.Ref, a Append) { p.ref.Send(&appendRequest{to: to, a: a}) }

// Confirm implements Port.
func (p port) Confirm(to *runtime.Ref, partition, epoch int32, token uint64) {
	p.ref.Send(&confirmRequest{to: to, index: partition, epoch: epoch, token: token})
}
