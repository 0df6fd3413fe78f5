package simulation

import (
	"syscall"
	"time"

	"chronik/wal/vfs"
)

// writes says what a job's writes may meet, beside a power cut.
type writes uint8

const (
	mustBeTaken  writes = 1 + iota // an error would end the node
	mayBeRefused                   // it is tried again
)

// writers are the jobs that write files.
var writers = map[string]writes{
	"checkpoint": mayBeRefused, "cleaner": mayBeRefused, "promises": mayBeRefused, "clock": mayBeRefused,
	"start": mustBeTaken, "stop": mustBeTaken, "succeed": mustBeTaken, "recall": mustBeTaken, "forgot": mustBeTaken, "replicas": mustBeTaken,
}

func (n *node) diskDelay() time.Duration {
	return n.w.delay(2*time.Millisecond) + n.slow/2 + n.w.delay(n.slow)
}

// disturbed draws if the next step of a job that writes files meets a fault.
func (w *world) disturbed() bool { return !w.calm && w.weather.writes && w.rng.IntN(8) == 0 }

// writing runs a step of a job that writes files. Now and then its disk refuses some of that or takes a part
// of it, or the power goes between two of its operations.
func (n *node) writing(job func()) {
	w := n.w
	if !w.disturbed() {
		job()
		return
	}
	rule := vfs.Rule{Ops: vfs.OpCreate | vfs.OpWrite, Nth: 1 + w.rng.IntN(6), Torn: true}
	switch dice := w.rng.IntN(4); {
	case dice == 0:
		rule.Err, rule.Times = syscall.EIO, 1
		n.meeting("write refused", rule, job)
	case dice == 1 && w.weather.crash:
		n.losingPower(job)
	default:
		rule.Err = syscall.ENOSPC
		n.meeting("disk full", rule, job)
	}
}

// powerMayFail runs a step of a job that writes files. Now and then the power goes between two of
// its operations.
func (n *node) powerMayFail(job func()) {
	if n.w.weather.crash && n.w.disturbed() {
		n.losingPower(func() { n.w.guarded(n, job) })
	} else {
		n.w.guarded(n, job)
	}
}

func (n *node) losingPower(job func()) {
	p := n.process
	n.meeting("power cut in a job", vfs.Rule{Ops: vfs.OpMutating, Nth: 1 + n.w.rng.IntN(20), Err: vfs.ErrCrashed, Sleep: func() { p.cut = true }}, job)
	if p.cut {
		n.w.powerCut(n)
	}
}

// meeting runs a job under a rule.
func (n *node) meeting(what string, rule vfs.Rule, job func()) {
	n.fs.Reseed(n.w.rng.Uint64())
	fault := n.fs.Inject(rule)
	job()
	if fault.Remove(); fault.Fired() > 0 {
		n.w.happens(what, n, "")
	}
}

// setFull has the disk of the log be nearly full, or not any more.
func (n *node) setFull(full bool) {
	n.full = full
	for _, m := range n.w.nodes {
		if m.up {
			m.RoomChanged()
		}
	}
}
