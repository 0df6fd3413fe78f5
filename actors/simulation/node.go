package simulation

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	whole "chronik/actors/node"
	"chronik/actors/node/core"
	"chronik/actors/node/lifecycle"
	"chronik/actors/runtime"
	"chronik/cluster/placement"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// dataDir is that of each node, on a disk of its own.
const dataDir = "/data"

// node is a machine of the cluster, and the process that runs on it.
type node struct {
	w     *world
	index int
	name  string // display name
	up    bool
	life  int // incremented at each start and exit; events of earlier incarnations are ignored

	member bool // of the cluster, or about to be
	expect int  // initial cluster size, 0 for a node that joins

	// The machine.
	address int // number of address changes
	clock   *runtime.SimClock
	powered time.Time     // boot time of the machine
	slow    time.Duration // extra fsync latency
	full    bool          // the disk is full or nearly full
	lagging bool          // its cleaner gets no time to run

	drive
	*process
}

// process is the state that a crash destroys.
type process struct {
	*whole.Node
	cut       bool // power was lost in the middle of a job
	listening bool // for clients
	stopping  bool // graceful shutdown
	ending    bool // exiting on its own

	mount
	neighbours
	engine
	borrowed
}

func newNode(w *world, index int, seed uint64) *node {
	return &node{
		w: w, index: index, name: fmt.Sprintf("n%d", index+1), member: true,
		clock: w.sim.NewClock(), powered: w.sim.Now(), drive: drive{mem: vfs.NewMem(seed)},
	}
}

// after runs call after d, unless the node's process has ended by then.
func (n *node) after(d time.Duration, name string, call func()) {
	life := n.life
	n.w.sim.After(d, n.name+"/"+name, func() {
		if n.life == life && n.w.err == nil {
			n.w.guarded(n, call)
		}
	})
}

// serves reports whether the node accepts client requests.
func (n *node) serves() bool { return n.up && n.listening }

// boot starts the node's process.
func (n *node) boot() {
	if n.up || !n.member || n.w.err != nil || n.w.over {
		return
	}
	n.up = true
	n.life++
	n.process = &process{borrowed: newBorrowed(n.w.weather.tight)}
	n.mountDisk()
	n.Node = whole.New(n.ports(), n.settings())
	n.Options.OnDamage = n.damaged
	n.w.begin(n, "start", 0, func() {
		if err := n.start(); err != nil {
			n.ended(err)
		}
	})
}

func (n *node) start() error {
	if err := n.Open(); err != nil {
		return err
	}
	n.System = n.w.sim.NewSystemOn(n.name+"."+strconv.Itoa(n.life), n.Clock)
	n.beginGossip()
	if err := n.Start(context.Background()); err != nil {
		return err
	}
	n.listening, n.served = true, true
	n.Serve()
	return nil
}

// damaged handles a report of corrupt partition files. Apart from injected corruption, the only
// valid cause is a power loss during a snapshot install: logs that were reset do not match the
// checkpoint until the snapshot is installed again.
func (n *node) damaged(partition uint64, damage *partlog.CorruptionError) {
	for id, s := range n.journal.replicas {
		if n.rotten != nil || s.image != nil && strings.HasPrefix(damage.Path, replica.Dir(n.Dir.Replicas(), id.ShardID, id.ReplicaID)+"/") {
			n.Integrity.Damaged(partition, damage)
			return
		}
	}
	n.w.failf("%s: partition %d: %v", n.name, partition, damage)
}

// ended handles a fatal error of the node. Like a real process, the node keeps running for a
// moment. An expected restart request or the node's removal is not a violation; no simulated fault
// justifies any other fatal error.
func (n *node) ended(err error) {
	w := n.w
	why := lifecycle.RestartReason(err)
	switch {
	case n.cut:
		panic(errAbandoned) // a replica would block until the process exits
	case n.ending:
		return // later errors are irrelevant
	case errors.Is(err, core.ErrRemoved) && n == w.operator.removing:
		n.member = false
	case why == "":
		w.failf("%s exited: %v", n.name, err)
		panic(errAbandoned)
	case !errors.Is(err, lifecycle.ErrSuperseded) && n != w.operator.mending:
		w.failf("%s requests a restart although it lost no state: %s", n.name, why)
	default:
		w.happens("node starts again", n, why)
	}
	n.ending, n.served = true, false
	n.after(w.delay(20*time.Millisecond), "exit", func() {
		n.exit()
		n.boot()
	})
}

// stop shuts the node down gracefully, as a signal does, and then calls then.
func (n *node) stop(then func()) {
	n.stopping, n.released = true, n.w.opts.Nodes < 3 && placement.Releases(n.Image.Load())
	step := func(name string, do func()) []whole.Step {
		return []whole.Step{{Name: name, Do: func(context.Context) error { do(); return nil }}}
	}
	n.w.begin(n, "stop", 0, func() {
		err := n.Stop(context.Background(), whole.Steps{
			Clients: step("listeners", func() { n.listening = false }), Leave: step("network", n.leaveGossip), Last: step("raft", n.closeRaft),
		})
		if n.cut {
			return
		}
		if err != nil {
			n.w.failf("%s did not shut down cleanly: %v", n.name, err)
		}
		n.checkReturned()
		n.after(0, "exit", func() {
			n.exit()
			then()
		})
	})
}

// exit ends the process; the machine keeps what was written.
func (n *node) exit() {
	n.vanish()
	n.mem.Kill()
}

// crash ends the node as a power cut does.
func (n *node) crash() {
	n.vanish()
	n.mem.CrashTorn()
	n.powered = n.w.sim.Now()
}

func (n *node) vanish() {
	n.up = false
	n.life++
	n.w.clients.crashed(n)
	if n.Node != nil && n.System != nil {
		n.w.sim.Crash(n.System)
	}
	for _, p := range n.running() {
		p.crash()
	}
	n.process = nil
}
