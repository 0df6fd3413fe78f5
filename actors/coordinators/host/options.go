package host

import (
	"cmp"
	"fmt"
	"time"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
)

// Options configure the coordinator of one partition, whatever its kind.
type Options struct {
	// Partition is the coordinator's partition. Partitions is the size of the topic, which never
	// changes.
	Partition, Partitions int32
	// Instance counts the coordinators that this partition has had on this node, from 0.
	Instance int
	// Log is the partition's log.
	Log statelog.Port
	// Latest returns the time used to stamp state. It is never before the wall clock, against
	// which state expires. nil means the wall clock.
	Latest func() time.Time
	// Settled reports whether the wall clock is reliable enough to expire state. nil means always.
	Settled func() bool
	// MaxWaiting limits the requests that a coordinator holds. Further ones fail with
	// COORDINATOR_NOT_AVAILABLE. Default 100,000; connection credits limit them much earlier.
	MaxWaiting int
}

// Props validates the options and returns what to spawn for the partition.
func (o *Options) Props(class string, newActor func() runtime.Actor) (runtime.Props, error) {
	name := fmt.Sprintf("%s/%d", class, o.Partition)
	switch {
	case o.Partition < 0 || o.Partition >= o.Partitions:
		return runtime.Props{}, fmt.Errorf("%s: partition is out of range: the topic has %d", name, o.Partitions)
	case o.Log == nil:
		return runtime.Props{}, fmt.Errorf("%s: option Log is not set", name)
	case o.Instance > 0:
		name = fmt.Sprintf("%s.%d", name, o.Instance)
	}
	return runtime.Props{Name: name, Class: class, New: newActor}, nil
}

func (o *Options) maxWaiting() int { return cmp.Or(o.MaxWaiting, 100_000) }
