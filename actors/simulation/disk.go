package simulation

import (
	"syscall"

	"chronik/wal/vfs"
)

// writing runs a step of a job that writes files. Now and then its disk refuses some of that or takes a part
// of it, or the power goes between two of its operations.
func (n *node) writing(job func()) {
	w := n.w
	if w.calm || !w.weather.writes || w.rng.IntN(8) > 0 {
		job()
		return
	}
	rule := vfs.Rule{Ops: vfs.OpCreate | vfs.OpWrite, Nth: 1 + w.rng.IntN(6), Torn: true}
	what := "disk full"
	switch dice := w.rng.IntN(4); {
	case dice == 0:
		what, rule.Err, rule.Times = "write refused", syscall.EIO, 1
	case dice == 1 && w.weather.crash:
		what = "power cut in a job"
		rule = vfs.Rule{Ops: vfs.OpMutating, Nth: 1 + w.rng.IntN(20), Err: vfs.ErrCrashed, Sleep: func() { n.cut = true }}
	default:
		rule.Err = syscall.ENOSPC
	}
	n.fs.Reseed(w.rng.Uint64())
	fault := n.fs.Inject(rule)
	job()
	if fault.Remove(); fault.Fired() > 0 {
		w.counts[what]++
	}
	if n.cut {
		w.powerCut(n)
	}
}
