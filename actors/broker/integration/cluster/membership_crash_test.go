package cluster_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
	"chronik/wal/vfs"
)

// moment is what all disks of a cluster held at once, and what clients had been told by then.
type moment struct {
	victim int // the node whose disk was about to change
	change adminapi.Change
	gone   int // a node that does not run any more, -1 if there is none
	disks  []*vfs.Mem
	acked  brokertest.Acked
}

// film takes moments of a cluster: before each change of the victim's disk, while no other
// disk changes.
type film struct {
	disks  []*vfs.Mem
	still  sync.RWMutex
	victim atomic.Int32 // -1: nobody looks

	mu     sync.Mutex // guards the rest
	now    moment
	acked  brokertest.Acked
	shots  []moment // of the present change
	writes int
	ends   []moment // of all changes
	during []moment
	rng    *rand.Rand
}

// roll makes node i's disk one that is filmed.
func (f *film) roll(i int) vfs.FS {
	disk := vfs.NewFault(f.disks[i])
	disk.Inject(vfs.Rule{Ops: vfs.OpMutating, Sleep: func() {
		if int(f.victim.Load()) == i {
			f.shoot()
			return
		}
		f.still.RLock()
		f.still.RUnlock() //nolint:staticcheck // a disk that stands still is waited for
	}})
	return disk
}

// shotsMax is how many moments are kept of one change: there is no time for more, and their
// disks take memory.
const shotsMax = 2

// shoot keeps a fair sample of all moments.
func (f *film) shoot() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes++
	at := len(f.shots)
	if at >= shotsMax {
		if at = f.rng.IntN(f.writes); at >= shotsMax {
			return
		}
	} else {
		f.shots = append(f.shots, moment{})
	}
	f.shots[at] = f.take()
}

// take copies all disks. f.mu is held.
func (f *film) take() moment {
	m := f.now
	m.acked = maps.Clone(f.acked)
	f.still.Lock()
	defer f.still.Unlock()
	for _, d := range f.disks {
		m.disks = append(m.disks, d.Clone())
	}
	return m
}

// watch films a node during a change, and its end.
func (f *film) watch(victim int, change adminapi.Change, gone int, do func()) {
	f.mu.Lock()
	f.now, f.shots, f.writes = moment{victim: victim, change: change, gone: gone}, nil, 0
	f.mu.Unlock()
	f.victim.Store(int32(victim))
	do()
	f.victim.Store(-1)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ends = append(f.ends, f.take())
	f.during = append(f.during, f.shots...)
}

func (f *film) ack(r *kgo.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.acked[brokertest.PositionOf(r)] = string(r.Value)
}

// Goal: whatever the moment in which a node loses its power while nodes join, are drained,
// get replicas back and are removed, it starts again, the change can be completed, and nothing
// that was acknowledged is lost. Method: the disks of four nodes are copied before each change of
// one of them. The copies of some of these moments crash, and a cluster is started on them.
func TestNodesStartWhereverAChangeBroke(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	seed := rand.Uint64()
	t.Log("seed", seed)
	f := &film{acked: make(brokertest.Acked), rng: rand.New(rand.NewPCG(seed, 0))}
	f.victim.Store(-1)
	var cfgs []broker.Config
	first := brokertest.FreeAddr(t)
	for i := range 4 {
		f.disks = append(f.disks, vfs.NewMem(seed+uint64(i)))
		cfg := brokertest.Config(t, brokertest.Small)
		cfg.DataDir, cfg.FS, cfg.Join = "/data", f.roll(i), []string{first}
		switch i {
		case 0:
			cfg.GossipAddr = first
			fallthrough
		case 1, 2:
			cfg.Expect = 3
		}
		cfgs = append(cfgs, cfg)
	}
	c := brokertest.NewCluster(t, cfgs...)
	filmChanges(t, f, c)
	f.rng.Shuffle(len(f.during), func(i, j int) { f.during[i], f.during[j] = f.during[j], f.during[i] })
	moments, ends := slices.Concat(f.ends, f.during), len(f.ends)
	f.ends, f.during = nil, nil // their disks take gigabytes
	began := time.Now()
	for i := range moments {
		if i >= ends && time.Since(began) > 15*time.Second {
			t.Logf("%d of %d moments", i, len(moments))
			break
		}
		relive(t, c, &moments[i], f.rng)
		clear(moments[i : i+1])
	}
}

func filmChanges(t *testing.T, f *film, c *brokertest.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	defer c.StopAll()
	c.Start(0, 1, 2)
	cl, err := brokertest.NewClient(c.Seeds(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	brokertest.MustCreateTopic(ctx, t, cl, 4, 3, "t")
	work, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() {
		for i := 0; work.Err() == nil; i++ {
			r := &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "v%d", i)}
			if cl.ProduceSync(work, r).FirstErr() == nil {
				f.ack(r)
			}
		}
	})
	film := func(victim int, change adminapi.Change, gone int) {
		f.watch(victim, change, gone, func() { brokertest.ApplyChange(ctx, t, c.Nodes[0], change) })
		t.Logf("%+v: node %d wrote %d times", change, victim, f.writes)
	}
	joins := adminapi.Change{Action: adminapi.ActionRebalance}
	f.watch(3, joins, -1, func() { c.Start(3) })
	drain := adminapi.Change{Action: adminapi.ActionDrain, Node: fmt.Sprint(c.Nodes[1].NodeID())}
	film(1, drain, -1)
	brokertest.ApplyChange(ctx, t, c.Nodes[0], adminapi.Change{Action: adminapi.ActionUndrain, Node: drain.Node})
	film(1, joins, -1)
	remove := adminapi.Change{Action: adminapi.ActionRemove, Node: fmt.Sprint(c.Nodes[2].NodeID())}
	c.Stop(2)
	brokertest.Eventually(t, func() bool {
		for _, n := range brokertest.Status(ctx, t, c.Nodes[0]).Nodes {
			if fmt.Sprint(n.ID) == remove.Node {
				return n.Fenced
			}
		}
		return false
	})
	film(3, remove, 2)
}

// relive starts a cluster on the disks of a moment, in which the victim, or everybody, loses
// what was not synced, and completes the change.
func relive(t *testing.T, c *brokertest.Cluster, m *moment, rng *rand.Rand) {
	// Without the one that is gone and the victim, the metadata may have no majority.
	all, late := rng.IntN(2) == 0, m.gone < 0 && rng.IntN(2) == 0
	t.Logf("node %d loses its power during %+v; all others as well: %v; it starts after them: %v", m.victim, m.change, all, late)
	ctx := brokertest.Context(t)
	var others []int
	for i, disk := range m.disks {
		switch {
		case i != m.victim && !all:
			disk.Kill()
		case rng.IntN(2) == 0:
			disk.Crash()
		default:
			disk.CrashTorn()
		}
		c.Configs[i].FS = disk
		if i != m.victim && i != m.gone {
			others = append(others, i)
		}
	}
	defer c.StopAll()
	if late {
		c.Start(others...)
		c.Start(m.victim)
	} else {
		c.Start(append(others, m.victim)...)
	}
	brokertest.ApplyChange(ctx, t, c.Nodes[0], m.change)
	brokertest.ReadAtLeast(ctx, t, c.Seeds(), m.acked)
}
