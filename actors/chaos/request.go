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

// Request says what to break. Durations travel as text, such as "5s"; empty ones
// mean the default.
type Request struct {
	// Target is an actor's path or a pattern of paths, or another part of the
	// node, see the package.
	Target string `json:"target"`
	// Fault is one of the names below.
	Fault string `json:"fault"`
	// For is how long the fault lasts. Default 10 s, at most 1 hour.
	For Duration `json:"for,omitempty"`
	// Delay is the length of one delay, slow message or slow fsync. Default 100 ms, at most 1 minute.
	Delay Duration `json:"delay,omitempty"`
	// Probability is the chance of each strike, in (0, 1]. Default 1.
	Probability float64 `json:"probability,omitempty"`
	// Count ends the strikes after that many. Default: no limit, but 1 for kill,
	// restart, error, fsync-error and torn-write.
	Count uint64 `json:"count,omitempty"`
	// Seed makes the choices repeatable. Default: drawn at random, and reported.
	Seed uint64 `json:"seed,omitempty"`
	// Direction of a fault on a link as the node sees it: in, out or both, which is the default.
	Direction string `json:"direction,omitempty"`
	// Class is the class of the messages that a delay hits: local, the default, or reliable.
	Class string `json:"class,omitempty"`
	// Percent of the credits that a squeeze takes away. Default 100.
	Percent int `json:"percent,omitempty"`
	// By is how far a clock jumps, to the past if it is negative.
	By Duration `json:"by,omitempty"`
}

// The faults.
const (
	Kill        = "kill"         // an actor panics, a connection or the process ends
	Restart     = "restart"      // an actor's instance is replaced
	Stall       = "stall"        // nothing is handled until the fault ends
	Slow        = "slow"         // each message or request takes Delay
	WorkerStall = "worker-stall" // the worker that runs the actor is blocked
	Delay       = "delay"        // messages arrive Delay later
	Drop        = "drop"         // messages are lost
	Duplicate   = "duplicate"    // messages arrive twice
	Reorder     = "reorder"      // messages overtake each other
	Cut         = "cut"          // a link is cut, in one direction or both
	Squeeze     = "squeeze"      // a share of the credits is taken away
	SlowFsync   = "slow-fsync"   // making writes durable takes Delay
	Error       = "error"        // a write or fsync fails
	FsyncError  = "fsync-error"  // a write succeeds, and making it durable fails
	Full        = "full"         // the disk says that it has no room
	TornWrite   = "torn-write"   // a write fails when a part of it is done
	BitFlip     = "bit-flip"     // reading returns a wrong bit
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

// Refusal is why a request is not carried out; repeating it does not help.
type Refusal struct{ Reason string }

// Error returns the sentence.
func (r *Refusal) Error() string { return r.Reason }

func refuse(format string, a ...any) error { return &Refusal{fmt.Sprintf(format, a...)} }

// ErrNotFound is returned for a fault that is not active (any more).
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

// kind is the kind of a target: what its faults are carried out by.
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

// faultsOf says what each kind of target can suffer. A link is an actor and a wire.
var faultsOf = map[kind][]string{
	kindActor:      {Kill, Restart, Stall, Slow, Delay, WorkerStall},
	kindLink:       {Cut, Delay, Drop, Duplicate, Reorder},
	kindDisk:       {SlowFsync, Error, FsyncError, Full, TornWrite, BitFlip},
	kindConnection: {Kill, Stall, Slow},
	kindCredits:    {Squeeze},
	kindProcess:    {Kill, Pause, ClockJump},
}

// kindOf returns what carries out the request and the part of the target behind
// its kind.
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

// check refuses what makes no sense and what cannot happen, and fills in
// defaults.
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
