package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/control/controller"
	"chronik/actors/control/formation"
	"chronik/actors/control/membership"
	"chronik/actors/control/metadata"
	"chronik/actors/core"
	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/retention"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// params is how many shards the cluster has: few, so that partitions share them.
var params = placement.Params{DataShardsPerNode: 1, CoordinationShards: 1}

// Metrics are counted, and read by nobody.
var (
	commitMetrics     = commit.NewMetrics(prometheus.NewRegistry())
	checkpointMetrics = checkpointer.NewMetrics(prometheus.NewRegistry())
	retentionMetrics  = retention.NewMetrics(prometheus.NewRegistry())
)

// node is one broker without its sockets.
type node struct {
	w     *world
	index int
	name  string
	up    bool
	life  int // counts boots and crashes: events of older lives are void
	slow  int // of the disk: how many times as long

	member bool // of the cluster, or about to be
	expect int  // founders, 0 for a node that joins

	// On the disk.
	mem        *vfs.Mem
	disks      map[replicaKey]*stored
	id         int32
	place      *formation.Membership // nil while it is new
	superseded bool                  // the metadata have gone on without its replica
	boots      uint64

	*process
}

// replicaKey names a replica.
type replicaKey struct{ shard, replica uint64 }

// process is what a crash ends.
type process struct {
	core.Node
	fs   *vfs.Fault
	cut  bool              // its disk has lost its power in the middle of a job
	news []raft.LeaderInfo // that Raft has yet to tell
}

func newNode(w *world, index int, seed uint64) *node {
	return &node{
		w: w, index: index, name: fmt.Sprintf("n%d", index+1), mem: vfs.NewMem(seed), disks: make(map[replicaKey]*stored),
	}
}

func (n *node) stored(shard, replica uint64) *stored {
	key := replicaKey{shard, replica}
	d := n.disks[key]
	if d == nil {
		d = &stored{}
		n.disks[key] = d
	}
	return d
}

// after runs something of the node's later, if it still lives.
func (n *node) after(d time.Duration, name string, call func()) {
	life := n.life
	n.w.sim.After(d, n.name+"/"+name, func() {
		if n.life == life && n.w.err == nil {
			n.w.guarded(n, call)
		}
	})
}

func (n *node) diskDelay() time.Duration {
	return time.Duration(1+n.slow) * n.w.delay(2*time.Millisecond)
}

// peer returns the node's newest replica of a shard, nil if it has none.
func (n *node) peer(shard uint64) *peer {
	if g := n.w.groups[shard]; g != nil {
		for _, p := range slices.Backward(g.replicas) {
			if p.n == n && !p.gone {
				return p
			}
		}
	}
	return nil
}

// fatal is what ends a real node: no fault of these simulations is a reason.
func (n *node) fatal(err error) {
	if n.cut {
		panic(errAbandoned)
	}
	n.w.failf("%s: fatal: %v", n.name, err)
	panic(err)
}

// crash ends the node as a power cut does.
func (n *node) crash() {
	n.up = false
	n.life++
	n.w.clients.crashed(n)
	n.w.sim.Crash(n.System)
	n.process = nil
	n.mem.CrashTorn()
	for _, g := range n.w.sortedGroups() {
		for _, p := range g.replicas {
			if p.n == n && !p.gone {
				p.reset()
			}
		}
	}
}

// boot starts the node, as actors/broker does.
func (n *node) boot() {
	if n.up || !n.member || n.w.err != nil {
		return
	}
	n.up = true
	n.life++
	n.boots++
	self := core.Self{Name: n.name, BootEpoch: n.boots, MaxLevel: metafsm.MaxLevel, Listeners: []metafsm.Listener{{Name: "PLAINTEXT", Host: n.name, Port: 9092}}}
	n.process = &process{Node: core.Node{Ports: n.ports(), Self: self}, fs: vfs.NewFault(n.mem.Boot())}
	n.Place.Store(n.place)
	switch {
	case n.place == nil:
		n.w.guarded(n, n.form)
	case n.superseded:
		n.w.begin(n, "join", 0, n.rejoin)
	default:
		n.start()
	}
}

// start starts what a member of a cluster runs.
func (n *node) start() {
	n.w.guarded(n, func() {
		if err := n.Start(n.options()); err != nil {
			panic(err)
		}
		if n.id != 0 && n.stored(metaShard, n.place.MetaReplica).last() > 0 {
			n.host()
		}
		n.w.begin(n, "join", 0, n.register)
	})
}

func (n *node) host() {
	n.ID = n.id
	if err := n.Host(); err != nil {
		panic(err)
	}
}

// options are how a simulated node does its work: in smaller pieces, and sooner.
func (n *node) options() *core.Options {
	log := n.w.opts.Logger
	return &core.Options{
		Placement:    params,
		Checkpointer: checkpointer.Options{Interval: n.w.weather.checkpoint, Metrics: checkpointMetrics},
		Metadata:     metadata.Options{Origin: n.w.rng.Uint64(), Leaderless: func() {}},
		Controller:   controller.Options{FenceAfter: 2 * time.Second},
		Membership:   membership.Options{Settle: 500 * time.Millisecond},
		Mover:        mover.Options{ChunkBytes: 2 << 10},
		Retention:    retention.Options{Interval: 300 * time.Millisecond, ForgetAborted: 1, Metrics: retentionMetrics},
		Cleaner:      retention.CleanerOptions{Interval: 300 * time.Millisecond, Logger: log},
		Queue:        commit.Options{Metrics: commitMetrics, EntryBytes: 600, WindowBytes: 3000, WindowEntries: 5, Eager: 2},

		OffsetsPartitions: offsetsPartitions, TransactionsPartitions: txnPartitions,
		Meta: replica.MetaOptions{FS: n.fs, Dir: "/data", Log: nodeLog{n}, CheckpointEntries: 20, Logger: log},
		Data: func(uint64, uint64) replica.DataOptions {
			return replica.DataOptions{
				FS: n.fs, Dir: "/data", Log: nodeLog{n}, CheckpointBytes: 8 << 10, Logger: log,
				Partlog: partlog.Options{
					SegmentBytes: n.w.weather.segments, SpillBytes: 256, SyncBytes: 4 << 10, ChunkBytes: 4 << 10,
					OnDamage: func(p uint64, d *partlog.CorruptionError) { n.fatal(fmt.Errorf("partition %d: %w", p, d)) },
				},
			}
		},
		Remove: n.remove, Reached: n.reached, OnImage: func(_, _ *metafsm.Image) {}, OnRole: func() {},
	}
}

// remove takes a replica off the node which the cluster has taken out of its shard.
func (n *node) remove(id raft.Stored) {
	p := n.w.groups[id.ShardID].replica(id.ReplicaID)
	if p.gone {
		return // the node had lost its power before its metadata were on the disk, and removes it again
	}
	n.w.counts["replica removed"]++
	if p.running {
		p.leave()
	}
	p.gone = true
	if p.sm != nil {
		if err := p.sm.Close(); err != nil {
			panic(err)
		}
	}
	if err := n.fs.RemoveAll(replica.Dir("/data", id.ShardID, id.ReplicaID)); err != nil {
		panic(err)
	}
	delete(n.disks, replicaKey{id.ShardID, id.ReplicaID})
}

// leaderChanged is what Raft tells of a shard's leader, beside itself and in order.
func (n *node) leaderChanged(i raft.LeaderInfo) {
	if !n.up {
		return
	}
	n.news = append(n.news, i)
	n.after(0, "listener", func() {
		next := n.news[0]
		n.news = n.news[1:]
		n.LeaderChanged(next)
	})
}

// reached tells a controller what the links know.
func (n *node) reached(controllerRef *runtime.Ref) {
	for _, m := range n.w.nodes {
		if m.boots > 0 {
			controllerRef.Send(controller.PeerChanged{Name: m.name, BootEpoch: m.boots, Up: m == n || n.w.connected(n, m)})
		}
	}
}
