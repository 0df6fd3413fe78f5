package simulation

import (
	"syscall"
	"time"

	"chronik/actors/node/datadir"
	"chronik/wal/vfs"
)

// writes is the kind of write errors that a job tolerates, apart from a power loss.
type writes uint8

const (
	mustBeTaken  writes = 1 + iota // a write error would stop the node
	mayBeRefused                   // failed writes are retried
)

// writers are the jobs that write files.
var writers = map[string]writes{
	"checkpoint": mayBeRefused, "cleaner": mayBeRefused, "promises": mayBeRefused, "clock": mayBeRefused, "repair": mayBeRefused,
	"start": mustBeTaken, "stop": mustBeTaken, "succeed": mustBeTaken, "recall": mustBeTaken, "forgot": mustBeTaken, "replicas": mustBeTaken,
}

// mount is a process's view of its disk.
type mount struct {
	fs *vfs.Fault
	// Persistent faults; nil for none.
	unread  *vfs.Injected // see [damage]
	cramped *vfs.Injected // no space for a new node.json until Raft starts
	sticky  *vfs.Injected // directories of replicas cannot be removed until faults end

	troubled bool     // see audit.go
	audited  []uint64 // shards audited since the last disk fault
}

func (n *node) mountDisk() {
	w := n.w
	n.mem.SetClock(w.sim.Now)
	n.fs = vfs.NewFault(n.mem.Boot())
	n.refuseReads()
	// A node that must write its identity cannot start on a full disk, and reports that. A node of
	// a two-node cluster must, because it gets a new metadata replica after a stop.
	if n.served && n != w.operator.mending && !n.released && (n.full || w.weather.full && !w.calm && w.rng.IntN(4) == 0) {
		err := []error{syscall.ENOSPC, syscall.EDQUOT}[w.rng.IntN(2)]
		w.happens("start without room", n, err.Error())
		n.cramped = n.fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate, vfs.OpWrite}[w.rng.IntN(2)], Path: datadir.IdentityFile + "*", Err: err})
		n.mayLosePower(600 * time.Millisecond)
	}
	if w.weather.sticky && !w.calm {
		n.sticky = n.fs.Inject(vfs.Rule{Ops: vfs.OpRemove, Path: "r[0-9]*", Err: syscall.ENOTEMPTY, Sleep: func() { w.counts["removal refused"]++ }})
	}
}

// healDisk ends all disk faults except corruption.
func (n *node) healDisk() {
	n.slow = 0
	if n.setFull(false); n.up && n.sticky != nil {
		n.sticky.Remove()
	}
}

func (n *node) diskDelay() time.Duration {
	return n.w.delay(2*time.Millisecond) + n.slow/2 + n.w.delay(n.slow)
}

// disturbed draws whether the next step of a writing job gets a fault. An exiting node gets none:
// it reports no further errors, so the job would wait for the exit.
func (n *node) disturbed() bool {
	return !n.ending && !n.w.calm && n.w.weather.writes && n.w.rng.IntN(8) == 0
}

// writing runs a step of a job that writes files. Sometimes a write fails or is torn, or power is
// lost between two operations.
func (n *node) writing(job func()) {
	w := n.w
	if !n.disturbed() {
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

// powerMayFail runs a step of a job that writes files. Sometimes power is lost between two
// operations.
func (n *node) powerMayFail(job func()) {
	if n.w.weather.crash && n.disturbed() {
		n.losingPower(func() { n.w.guarded(n, job) })
	} else {
		n.w.guarded(n, job)
	}
}

// mayLosePower sometimes schedules a power loss within the given time.
func (n *node) mayLosePower(within time.Duration) {
	if w := n.w; w.weather.crash && !w.calm && w.rng.IntN(3) == 0 {
		n.after(w.delay(within), "power", func() {
			if !w.calm { // the faults may have ended meanwhile
				w.powerCut(n)
			}
		})
	}
}

func (n *node) losingPower(job func()) {
	p := n.process
	n.meeting("power cut in a job", vfs.Rule{Ops: vfs.OpMutating, Nth: 1 + n.w.rng.IntN(20), Err: vfs.ErrCrashed, Sleep: func() { p.cut = true }}, job)
	if p.cut {
		n.w.powerCut(n)
	}
}

// meeting runs a job with a fault rule installed.
func (n *node) meeting(what string, rule vfs.Rule, job func()) {
	n.fs.Reseed(n.w.rng.Uint64())
	fault := n.fs.Inject(rule)
	job()
	if fault.Remove(); fault.Fired() > 0 {
		n.w.happens(what, n, "")
		n.shaken()
	}
}

// setFull sets whether the log's disk is nearly full.
func (n *node) setFull(full bool) {
	n.full = full
	for _, m := range n.w.nodes {
		if m.up {
			m.RoomChanged()
		}
	}
}
