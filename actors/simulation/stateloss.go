package simulation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/wal/vfs"
)

// mend restarts a node with lost or corrupt state and waits until it has rejoined without operator
// help. Only one of three replicas may be lost at a time.
func (o *operator) mend(n *node) {
	w := o.w
	if !n.serves() || n.stopping || !w.redundant() || slices.Contains(w.states(n), "replica opening") {
		return
	}
	o.mending = n
	w.meets("loss of memory", n)
	switch dice := w.rng.IntN(6); {
	case dice > 3 || w.weather.rot:
		n.crash()
		n.rot()
	case dice == 0:
		w.happens("new disk", n, "")
		n.crash()
		n.drive = drive{mem: vfs.NewMem(w.rng.Uint64())}
		n.expect = min(n.expect, len(w.nodes)*w.rng.IntN(2)) // with its original flags, or as a joining node
	case dice == 1:
		w.happens("log lost", n, "")
		n.crash()
		n.lose(logFile)
	case dice == 2:
		p := n.running()[w.rng.IntN(len(n.shards))]
		w.happens("checkpoints lost", n, fmt.Sprint("of shard ", p.g.id))
		n.crash()
		n.lose(path.Join(replica.Dir(path.Join(dataDir, "replicas"), p.g.id, p.id), "checkpoint"))
	default:
		o.restore(n)
	}
	w.sleep(w.delay(time.Second))
	n.boot()
	w.waiting = n.name + " has not fully rejoined yet"
	if n.rotten != nil && w.rng.IntN(4) > 0 {
		n.goWithoutHelp()
	}
	whole := func() bool {
		return n.serves() && n.Dir.Identity().Former == nil && len(n.Integrity.Offline()) == 0 && w.redundant()
	}
	for life := -1; life != n.life || !whole(); {
		w.await(context.Background(), time.Hour, whole)
		if life = n.life; n.rotten != nil {
			w.sleep(1200 * time.Millisecond) // time for the scrubber to read all files
		}
	}
	o.mending, n.restored = nil, false
	n.mended()
}

// restore resets a node's disk to a recent copy, possibly from before its last start.
func (o *operator) restore(n *node) {
	w := o.w
	old := n.copy()
	w.happens("copy made", n, "")
	w.sleep(w.delay(500 * time.Millisecond))
	if w.rng.IntN(2) == 0 && n.up {
		w.powerCut(n)
		w.await(context.Background(), time.Hour, n.serves)
	}
	w.happens("old copy", n, "")
	if n.up {
		n.crash()
	}
	// Only peers can detect an outdated copy. If the node returned while the peer with which it had
	// formed a quorum is down, two of three replicas would lack committed data. A real restore
	// takes longer than that.
	n.member = false
	w.sleep(400 * time.Millisecond)
	for _, g := range w.sortedGroups() {
		w.await(context.Background(), time.Hour, func() bool { return g.holdsWithout(n) })
	}
	n.drive, n.member = old, true
}

// holdsWithout reports whether all voters on other nodes hold everything that is committed.
func (g *group) holdsWithout(n *node) bool {
	l := g.w.leaderOf(g.id)
	if l == nil {
		return g.w.image() != nil && g.w.image().Shard(g.id) == nil // it was retired
	}
	lead := l.peer(g.id)
	return lead.disk.termAt(lead.commit) == lead.disk.term && !slices.ContainsFunc(g.replicas, func(p *peer) bool {
		return p.n != n && lead.members.votes(p.id) && (p.disk.term != lead.disk.term || min(p.verified, p.disk.synced) < lead.commit)
	})
}

// lose deletes a path from the disk of a stopped node.
func (n *node) lose(name string) {
	err := n.mem.RemoveAll(name)
	if err == nil {
		err = n.mem.SyncDir(path.Dir(name))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		panic(err)
	}
}

// redundant reports whether each shard has three voters on registered members and no replica is
// leaving.
func (w *world) redundant() bool {
	image, all := w.image(), w.members()
	if image == nil || len(all) < 3 || w.strangers(image) != "" {
		return false
	}
	for _, s := range image.Shards() {
		l := w.leaderOf(s.ID)
		if l == nil || s.Voters() < 3 {
			return false
		}
		for _, r := range s.Replicas {
			p := w.groups[s.ID].replica(r.ReplicaID)
			if r.Role == metafsm.Leaving || r.Role == metafsm.Voter && (p == nil || !l.peer(s.ID).members.votes(r.ReplicaID) || !p.speaks(l.peer(s.ID))) {
				return false
			}
		}
	}
	return true
}

// strangers returns how the brokers in the metadata differ from the actual nodes, or "". Each node
// must be listed once, with its name and current address.
func (w *world) strangers(image *metafsm.Image) string {
	all := w.members()
	for _, n := range all {
		if !n.serves() {
			return n.name + " does not serve" + n.excuse()
		}
		b := image.BrokerByName(n.Name)
		switch {
		case b == nil || b.Fenced:
			return n.name + " is fenced or not registered"
		case !slices.Equal(b.Listeners, []metafsm.Listener{n.listener()}):
			return fmt.Sprintf("clients are sent to %v for %s, which is at %v", b.Listeners, n.name, n.listener())
		case image.HasLabels() && b.Label != n.name:
			return fmt.Sprintf("%s is called %q", n.name, b.Label)
		}
	}
	if len(image.Brokers()) != len(all) {
		return fmt.Sprintf("the metadata lists %d nodes, but the cluster has %d", len(image.Brokers()), len(all))
	}
	return ""
}

// excuse returns the node's startup status as a message suffix.
func (n *node) excuse() string {
	if !n.up || n.Status() == "" {
		return ""
	}
	return ": " + n.Status()
}
