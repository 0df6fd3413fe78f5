package chaos

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"
)

// Request describes a fault to inject. Durations are strings such as "5s". An omitted duration
// means the default.
type Request struct {
	// Target is an actor path or path pattern, such as partition/orders/0 or commit/*, or another
	// part of the node: link/2, disk, disk/wal, connection, credits/requests or process.
	Target string `json:"target"`
	// Fault is the name of the fault, such as kill, stall, cut, slow-fsync or clock-jump. The valid
	// names depend on the target.
	Fault string `json:"fault"`
	// For is how long the fault lasts. Default 10 s, at most 1 hour.
	For Duration `json:"for,omitempty"`
	// Delay is the length of one delay, slow message or slow fsync. Default 100 ms, at most 1 minute.
	Delay Duration `json:"delay,omitempty"`
	// Probability is the chance that the fault triggers at each opportunity, in (0, 1]. Default 1.
	Probability float64 `json:"probability,omitempty"`
	// Count limits how often the fault triggers. Default: 1 for kill, restart, error, fsync-error
	// and torn-write; otherwise no limit.
	Count uint64 `json:"count,omitempty"`
	// Seed makes the random choices repeatable. Default: a random seed, which the response
	// contains.
	Seed uint64 `json:"seed,omitempty"`
	// Direction is the traffic that a link fault affects, seen from this node: in, out or both
	// (default).
	Direction string `json:"direction,omitempty"`
	// Class is the class of actor messages that a delay affects: local (default) or reliable.
	Class string `json:"class,omitempty"`
	// Percent is the share of the credits that a squeeze removes. Default 100.
	Percent int `json:"percent,omitempty"`
	// By is the offset of a clock-jump. A negative value moves the clock back.
	By Duration `json:"by,omitempty"`
}

// Fault names.
const (
	Kill        = "kill"         // an actor panics, a connection or the process ends
	Restart     = "restart"      // an actor's instance is replaced
	Stall       = "stall"        // nothing is handled until the fault ends
	Slow        = "slow"         // each message or request takes Delay
	WorkerStall = "worker-stall" // the worker that runs the actor is blocked
	Delay       = "delay"        // messages arrive Delay later
	Drop        = "drop"         // messages are lost
	Duplicate   = "duplicate"    // messages arrive twice
	Reorder     = "reorder"      // messages arrive out of order
	Cut         = "cut"          // a link is cut, in one direction or both
	Squeeze     = "squeeze"      // a share of the credits is removed
	SlowFsync   = "slow-fsync"   // each fsync takes Delay
	Error       = "error"        // a write or fsync fails
	FsyncError  = "fsync-error"  // a write succeeds, but its fsync fails
	Full        = "full"         // the disk reports no free space
	TornWrite   = "torn-write"   // a write fails after writing part of the data
	BitFlip     = "bit-flip"     // a read returns data with a flipped bit
	Pause       = "pause"        // the process is stopped (SIGSTOP)
	ClockJump   = "clock-jump"   // the clock that actors and handlers read jumps
)

// Limits of a request.
const (
	durationDefault = 10 * time.Second
	durationMax     = time.Hour
	delayDefault    = 100 * time.Millisecond
	delayMax        = time.Minute
	activeMax       = 256
	jumpMax         = 10 * 365 * 24 * time.Hour
)

// Refusal is the error for a rejected request. Retrying does not help.
type Refusal struct{ Reason string }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }

func refuse(format string, a ...any) error { return &Refusal{fmt.Sprintf(format, a...)} }

// ErrNotFound is returned for a fault that is not active.
var ErrNotFound = errors.New("no active fault has this ID")

// Duration is a time.Duration that JSON holds as text.
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}

// kind is the kind of a target. It selects the injector.
type kind uint8

const (
	kindActor kind = iota
	kindLink
	kindDisk
	kindConnection
	kindCredits
	kindProcess
)

var kindNames = [...]string{"actor", "link", "disk", "connection", "credits", "process"}

// String returns the name that metrics use.
func (k kind) String() string { return kindNames[k] }

// faultsOf lists the valid faults for each kind of target. A link is also an actor, so actor faults
// apply to it too.
var faultsOf = map[kind][]string{
	kindActor:      {Kill, Restart, Stall, Slow, Delay, WorkerStall},
	kindLink:       {Cut, Delay, Drop, Duplicate, Reorder},
	kindDisk:       {SlowFsync, Error, FsyncError, Full, TornWrite, BitFlip},
	kindConnection: {Kill, Stall, Slow},
	kindCredits:    {Squeeze},
	kindProcess:    {Kill, Pause, ClockJump},
}

// kindOf returns the kind of the request's target and the rest of the target after that prefix.
func (r *Request) kindOf() (k kind, rest string) {
	first, rest, _ := strings.Cut(r.Target, "/")
	switch first {
	case "link":
		if slices.Contains(faultsOf[kindLink], r.Fault) {
			return kindLink, rest
		}
	case "disk":
		return kindDisk, rest
	case "connection":
		return kindConnection, rest
	case "credits":
		return kindCredits, rest
	case "process":
		return kindProcess, rest
	}
	return kindActor, r.Target
}

// check rejects invalid and impossible requests and fills in defaults.
func (r *Request) check() error {
	if r.Target == "" || r.Fault == "" {
		return refuse("a request needs a target and a fault")
	}
	if _, err := path.Match(r.Target, ""); err != nil {
		return refuse("target %q is not a valid pattern: %v", r.Target, err)
	}
	k, rest := r.kindOf()
	if err := r.checkFault(k); err != nil {
		return err
	}
	if k == kindProcess && rest != "" {
		return refuse("invalid target %q: the only process target is \"process\"", r.Target)
	}
	if err := r.checkNumbers(); err != nil {
		return err
	}
	r.fill()
	return nil
}

func (r *Request) checkFault(k kind) error {
	if slices.Contains(faultsOf[k], r.Fault) {
		return nil
	}
	known := slices.ContainsFunc(slices.Collect(mapValues(faultsOf)), func(f []string) bool { return slices.Contains(f, r.Fault) })
	switch {
	case !known:
		return refuse("there is no fault %q; valid faults for %s: %s", r.Fault, describe(k), strings.Join(faultsOf[k], ", "))
	case k == kindActor && slices.Contains([]string{Drop, Duplicate, Reorder}, r.Fault):
		return refuse("%s is forbidden for %s: messages between the actors of one node (classes local and reliable) "+
			"are never lost, repeated or reordered; target a network link instead, such as link/2", r.Fault, r.Target)
	}
	return refuse("fault %s does not apply to %s; valid faults: %s", r.Fault, describe(k), strings.Join(faultsOf[k], ", "))
}

func describe(k kind) string {
	switch k {
	case kindActor, kindLink:
		return "an actor"
	case kindDisk:
		return "a disk"
	case kindConnection:
		return "a connection"
	case kindCredits:
		return "credits"
	default:
		return "a process"
	}
}

func mapValues(m map[kind][]string) func(func([]string) bool) {
	return func(yield func([]string) bool) {
		for _, v := range m {
			if !yield(v) {
				return
			}
		}
	}
}

func (r *Request) checkNumbers() error {
	switch {
	case r.For < 0 || time.Duration(r.For) > durationMax:
		return refuse("duration (for) %v is outside the range 0 to %v", time.Duration(r.For), durationMax)
	case r.Delay < 0 || time.Duration(r.Delay) > delayMax:
		return refuse("delay %v is outside the range 0 to %v", time.Duration(r.Delay), delayMax)
	case r.Probability < 0 || r.Probability > 1 || math.IsNaN(r.Probability):
		return refuse("probability %v is outside the range 0 to 1", r.Probability)
	case r.Percent < 0 || r.Percent > 100:
		return refuse("percent %d is outside the range 0 to 100", r.Percent)
	case r.Direction != "" && !slices.Contains([]string{"in", "out", "both"}, r.Direction):
		return refuse("direction %q is not one of in, out, both", r.Direction)
	case r.Class != "" && !slices.Contains([]string{"local", "reliable"}, r.Class):
		return refuse("class %q is not one of local, reliable", r.Class)
	case r.Fault == ClockJump && r.By == 0:
		return refuse("clock-jump needs an offset (by), such as 1h or -5s")
	case time.Duration(r.By).Abs() > jumpMax:
		return refuse("clock offset (by) %v exceeds the limit of %v", time.Duration(r.By), jumpMax)
	}
	return nil
}

func (r *Request) fill() {
	if r.For == 0 {
		r.For = Duration(durationDefault)
	}
	if r.Delay == 0 {
		r.Delay = Duration(delayDefault)
	}
	if r.Probability == 0 {
		r.Probability = 1
	}
	if r.Count == 0 && slices.Contains([]string{Kill, Restart, Error, FsyncError, TornWrite}, r.Fault) {
		r.Count = 1
	}
	if r.Direction == "" {
		r.Direction = "both"
	}
	if r.Class == "" {
		r.Class = "local"
	}
	if r.Percent == 0 {
		r.Percent = 100
	}
}
