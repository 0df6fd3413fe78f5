package discovery_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/peers/discovery"
	"chronik/actors/runtime"
	"chronik/cluster/gossip"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// rig is one discovery actor in a simulation, with a gossip that does what the test says.
type rig struct {
	t       *testing.T
	sim     *runtime.Sim
	d       *discovery.Discovery
	mem     *vfs.Mem
	log     bytes.Buffer
	reg     *prometheus.Registry
	fatal   []error
	views   int
	self    gossip.Node
	seq     uint64
	members []gossip.Member
	joins   []joinCall
	join    func(addrs []string) (int, error)
}

type joinCall struct {
	at    time.Duration
	addrs []string
}

func newRig(t *testing.T, change func(*rig, *discovery.Options)) *rig {
	r := &rig{t: t, sim: runtime.NewSim(1, runtime.SimOptions{TimerRace: -1}), mem: vfs.NewMem(1), reg: prometheus.NewRegistry()}
	r.self = gossip.Node{Name: "me", BootEpoch: 3, RaftAddr: "me:9094"}
	r.join = func(addrs []string) (int, error) { return len(addrs), nil }
	opts := discovery.Options{
		Self: r.self, FS: r.mem, Path: "/peers", Logger: zerolog.New(&r.log), Registerer: r.reg,
		OnView: func(*discovery.View) { r.views++ }, OnFatal: func(err error) { r.fatal = append(r.fatal, err) },
		Go: r.sim.Go,
	}
	if change != nil {
		change(r, &opts)
	}
	r.self = opts.Self
	r.d = discovery.New(opts)
	require.NoError(t, r.d.Start(r.sim.System(), r))
	return r
}

func (r *rig) Addr() string                       { return "me:7946" }
func (r *rig) Self() gossip.Node                  { return r.self }
func (r *rig) Members() ([]gossip.Member, uint64) { return r.members, r.seq }
func (r *rig) Update(n gossip.Node) error         { r.self = n; return nil }
func (r *rig) run(d time.Duration)                { r.sim.RunFor(d, 1<<20) }
func (r *rig) post(make func(seq uint64) gossip.Event) {
	r.seq++
	r.d.Post(make(r.seq))
}

func (r *rig) Join(ctx context.Context, addrs []string) (int, error) {
	require.NoError(r.t, ctx.Err())
	r.joins = append(r.joins, joinCall{r.sim.Now().Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)), addrs})
	return r.join(addrs)
}

func member(name string, epoch uint64) gossip.Member {
	return gossip.Member{
		Node: gossip.Node{Name: name, BootEpoch: epoch, RaftAddr: fmt.Sprintf("%s-%d:9094", name, epoch)},
		Addr: name + ":7946",
	}
}

func (r *rig) see(m gossip.Member) {
	r.drop(m)
	r.members = append(r.members, m)
	r.post(func(s uint64) gossip.Event { return &gossip.Seen{Seq: s, Member: m} })
}

func (r *rig) lose(m gossip.Member) {
	r.drop(m)
	r.post(func(s uint64) gossip.Event { return &gossip.Gone{Seq: s, Member: m} })
}

func (r *rig) drop(m gossip.Member) {
	r.members = slices.DeleteFunc(r.members, func(o gossip.Member) bool { return o.Name == m.Name })
}

func (r *rig) state(name string) string {
	e, ok := r.d.View().Find(name)
	if !ok {
		return "unknown"
	}
	return fmt.Sprintf("%s/%d %s", e.Name, e.BootEpoch, e.State)
}

// TestSeedsAreTriedWithBackoff: unreachable addresses cost growing pauses up to
// the rejoin interval, one warning a minute each, and a count; never a crash.
func TestSeedsAreTriedWithBackoff(t *testing.T) {
	r := newRig(t, func(r *rig, o *discovery.Options) {
		o.Seeds = []string{"a:1", "b:1", "me:7946"}
		r.join = func(addrs []string) (int, error) {
			var e gossip.JoinError
			for _, a := range addrs {
				e.Failures = append(e.Failures, gossip.JoinFailure{Addr: a, Err: errors.New("connection refused")})
			}
			return 0, &e
		}
	})
	r.run(2*time.Minute - time.Second)
	require.Greater(t, len(r.joins), 10)
	require.Less(t, len(r.joins), 35)
	for i := 1; i < len(r.joins); i++ {
		require.LessOrEqual(t, r.joins[i].at-r.joins[i-1].at, 15*time.Second)
		require.ElementsMatch(t, []string{"a:1", "b:1"}, r.joins[i].addrs, "not ourselves")
	}
	require.Less(t, r.joins[1].at, time.Second)
	require.Equal(t, 4, strings.Count(r.log.String(), "gossip join failed"), "two addresses, twice in two minutes")
	require.Equal(t, float64(2*len(r.joins)), counter(t, r.reg, "chronik_discovery_joins_failed_total"))
}

func counter(t *testing.T, reg *prometheus.Registry, name string) float64 {
	families, err := reg.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// TestWithoutSeedsNobodyIsBothered.
func TestWithoutSeedsNobodyIsBothered(t *testing.T) {
	r := newRig(t, nil)
	r.run(10 * time.Minute)
	require.Empty(t, r.joins)
	require.Equal(t, 1, r.d.View().Alive())
}

// TestMissingNodesAreRejoined every 10 to 15 s until they are back, and from the
// moment they are lost; then the seeds are visited about once a minute.
func TestMissingNodesAreRejoined(t *testing.T) {
	r := newRig(t, func(_ *rig, o *discovery.Options) { o.Seeds = []string{"seed:1"} })
	a := member("a", 1)
	r.see(a)
	r.see(member("b", 1))
	r.run(3 * time.Minute)
	calm := len(r.joins)
	require.LessOrEqual(t, calm, 5)
	r.lose(a)
	r.run(61 * time.Second)
	addr, ok := r.d.Resolve("a")
	require.True(t, ok, "a gone node keeps its address")
	require.Equal(t, "a-1:9094", addr)
	missed := r.joins[calm:]
	require.GreaterOrEqual(t, len(missed), 3)
	for i, j := range missed {
		require.ElementsMatch(t, []string{"seed:1", "a:7946"}, j.addrs)
		if i > 0 {
			require.LessOrEqual(t, j.at-missed[i-1].at, 15*time.Second)
		}
	}
	r.see(member("a", 2))
	r.run(15 * time.Second)
	back := len(r.joins)
	r.run(3 * time.Minute)
	require.LessOrEqual(t, len(r.joins)-back, 4)

	gone := member("a", 2)
	gone.Health = gossip.HealthStopping
	r.lose(gone)
	r.run(3 * time.Minute)
	require.Equal(t, "a/2 left", r.state("a"))
	require.LessOrEqual(t, len(r.joins)-back, 8, "who said goodbye keeps nobody busy")
}

// TestNewsIsOrdered: late and repeated news, and news of an older life, change nothing.
func TestNewsIsOrdered(t *testing.T) {
	r := newRig(t, nil)
	r.d.Post(&gossip.Gone{Seq: 5, Member: member("a", 1)})
	r.run(time.Second)
	require.Equal(t, "a/1 gone", r.state("a"))
	r.d.Post(&gossip.Seen{Seq: 4, Member: member("a", 1)})
	r.run(time.Second)
	require.Equal(t, "a/1 gone", r.state("a"))
	r.d.Post(&gossip.Seen{Seq: 6, Member: member("a", 3)})
	r.d.Post(&gossip.Changed{Seq: 7, Member: member("a", 2)})
	r.d.Post(&gossip.Gone{Seq: 8, Member: member("a", 2)})
	r.run(time.Second)
	require.Equal(t, "a/3 alive", r.state("a"))
	r.d.Post(&gossip.Changed{Seq: 12, Member: member("a", 3)})
	r.d.Post(&gossip.Gone{Seq: 11, Member: member("a", 3)})
	r.run(time.Second)
	require.Equal(t, "a/3 alive", r.state("a"))
	r.d.Post(&gossip.Seen{Seq: 13, Member: member("me", 9)})
	r.d.Post(&gossip.Refused{Peer: "x", Addr: "x:1", Reason: "because"})
	r.run(time.Second)
	require.Equal(t, "me/3 alive", r.state("me"))
	require.Equal(t, 1.0, counter(t, r.reg, "chronik_discovery_refused_total"))
}

// TestOldNewsAfterAStart: what Members contains already does not count again.
func TestOldNewsAfterAStart(t *testing.T) {
	r := newRig(t, func(r *rig, _ *discovery.Options) { r.seq = 5 })
	r.d.Post(&gossip.Seen{Seq: 4, Member: member("a", 1)})
	r.d.Post(&gossip.Gone{Seq: 5, Member: member("b", 1)})
	r.run(time.Second)
	require.Equal(t, "unknown", r.state("a"))
	require.Equal(t, "unknown", r.state("b"))
}

// TestIdentitySeparates: once this node knows its cluster, others vanish, also
// from what is remembered, and it never changes again.
func TestIdentitySeparates(t *testing.T) {
	r := newRig(t, nil)
	r.run(time.Second)
	one, two := member("one", 1), member("two", 1)
	one.ClusterID, two.ClusterID = "ONE", "TWO"
	r.see(two)
	r.lose(two)
	r.see(one)
	r.see(member("none", 1))
	r.run(time.Second)
	require.Equal(t, "unknown", r.state("two"), "beside an alive node of another cluster")
	addr, ok := r.d.Resolve("two")
	require.True(t, ok, "a node without a cluster may have promised something to it")
	require.Equal(t, "two-1:9094", addr)
	r.d.SetIdentity("TWO", 7)
	r.d.SetHealth(gossip.HealthDegraded)
	r.run(5 * time.Second)
	require.Equal(t, "unknown", r.state("one"))
	_, ok = r.d.Resolve("one")
	require.False(t, ok)
	require.Equal(t, "two/1 gone", r.state("two"))
	require.Equal(t, "none/1 alive", r.state("none"))
	require.Equal(t, "TWO", r.self.ClusterID)
	require.Equal(t, int32(7), r.self.NodeID)
	require.Equal(t, gossip.HealthDegraded, r.d.View().Self().Health)
	r.d.SetIdentity("ONE", 7)
	r.run(time.Second)
	require.Equal(t, "TWO", r.d.View().Self().ClusterID)
	require.Contains(t, r.log.String(), "cannot change its cluster")
}

// TestPeersAreRemembered across a restart, forgotten on request and after a long time.
func TestPeersAreRemembered(t *testing.T) {
	r := newRig(t, nil)
	r.see(member("a", 1))
	r.see(member("b", 1))
	r.see(member("c", 1))
	r.run(5 * time.Second)
	r.mem.Crash()

	again := newRig(t, func(n *rig, o *discovery.Options) { n.mem, o.FS = r.mem, r.mem })
	require.Equal(t, "a/1 remembered", again.state("a"))
	addr, ok := again.d.Resolve("b")
	require.True(t, ok)
	require.Equal(t, "b-1:9094", addr)
	again.run(time.Second)
	require.NotEmpty(t, again.joins)
	require.ElementsMatch(t, []string{"a:7946", "b:7946", "c:7946"}, again.joins[0].addrs)
	again.see(member("b", 2))
	again.d.Forget("a")
	again.d.Forget("b")
	again.run(time.Second)
	require.Equal(t, "unknown", again.state("a"))
	require.Equal(t, "b/2 alive", again.state("b"), "who is there is not forgotten")
	again.run(73 * time.Hour)
	require.Equal(t, "unknown", again.state("c"))
	_, ok = again.d.Resolve("c")
	require.False(t, ok)

	other := newRig(t, func(n *rig, o *discovery.Options) {
		n.mem, o.FS = r.mem, r.mem
		o.Self.Name = "b" // whoever takes over a disk does not remember itself
	})
	require.Len(t, other.d.View().Nodes, 1)
}

// TestNewsOfTheLastMomentAreRemembered: what comes just before the file is written is
// in it, or in the next one.
func TestNewsOfTheLastMomentAreRemembered(t *testing.T) {
	for seed := range uint64(200) {
		r := newRig(t, func(r *rig, o *discovery.Options) {
			r.sim = runtime.NewSim(seed, runtime.SimOptions{TimerRace: 0.2})
			o.Go = r.sim.Go
		})
		r.see(member("b", 1))
		require.True(t, r.sim.RunUntil(1000, func() bool { return r.state("b") == "b/1 alive" }))
		r.sim.After(time.Second-time.Millisecond, "restart", func() { r.see(member("b", 2)) })
		for range 20 {
			r.run(time.Minute)
		}
		again := discovery.New(discovery.Options{Self: r.self, FS: r.mem, Path: "/peers"})
		b, _ := again.View().Find("b")
		require.EqualValues(t, 2, b.BootEpoch, "seed %d: %s", seed, r.log.String())
	}
}

// TestPeersAreRememberedAfterLongTimes: neither nodes that had been there unchanged for
// weeks nor an outage of the whole cluster make a start forget whom to join.
func TestPeersAreRememberedAfterLongTimes(t *testing.T) {
	r := newRig(t, nil)
	r.see(member("a", 1))
	r.see(member("b", 1))
	r.run(time.Second)
	r.lose(member("b", 1))
	r.run(5 * time.Second)
	r.mem.Crash()

	again := newRig(t, func(n *rig, o *discovery.Options) {
		n.mem, o.FS = r.mem, r.mem
		n.sim.SetClock(n.sim.System(), 1000*time.Hour)
	})
	again.run(time.Minute)
	require.NotEmpty(t, again.joins)
	require.ElementsMatch(t, []string{"a:7946", "b:7946"}, again.joins[0].addrs)
	again.run(73 * time.Hour)
	require.Equal(t, "unknown", again.state("a"))
}

// TestDamagedPeersFileIsAWarning, and so is a disk that cannot be written.
func TestDamagedPeersFileIsAWarning(t *testing.T) {
	mem := vfs.NewMem(1)
	f, err := mem.Create("/peers")
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("rubbish"), 0)
	require.NoError(t, err)
	disk := vfs.NewFault(mem)
	rule := disk.Inject(vfs.Rule{Ops: vfs.OpSync, Err: errors.New("no space")})
	r := newRig(t, func(_ *rig, o *discovery.Options) { o.FS = disk })
	require.Contains(t, r.log.String(), "cannot read the peers file")
	r.see(member("a", 1))
	r.run(10 * time.Second)
	require.Contains(t, r.log.String(), "writing the peers file failed")
	require.Equal(t, 1.0, counter(t, r.reg, "chronik_discovery_save_errors_total"))
	rule.Remove()
	r.run(time.Minute)
	mem.Crash()
	again := newRig(t, func(_ *rig, o *discovery.Options) { o.FS = mem })
	require.Equal(t, "a/1 remembered", again.state("a"))
}

// TestTakenNameEndsTheNode, once, however it is learned.
func TestTakenNameEndsTheNode(t *testing.T) {
	r := newRig(t, func(r *rig, o *discovery.Options) {
		o.Seeds = []string{"a:1"}
		r.join = func([]string) (int, error) { return 1, fmt.Errorf("%w: by x", gossip.ErrNameTaken) }
	})
	r.d.Post(&gossip.Conflict{Name: "me", Ours: "1", Theirs: "2"})
	r.run(100 * time.Millisecond)
	r.d.Post(&gossip.Conflict{Name: "me", Ours: "1", Theirs: "2", Fatal: true})
	r.run(time.Minute)
	require.Len(t, r.fatal, 1)
	require.ErrorIs(t, r.fatal[0], gossip.ErrNameTaken)
}

// TestBoundedMemory: whatever names come by, few are kept; who is there stays.
func TestBoundedMemory(t *testing.T) {
	r := newRig(t, func(_ *rig, o *discovery.Options) { o.PeersMax = 5 })
	r.see(member("here", 1))
	for i := range 50 {
		r.lose(member(fmt.Sprintf("x%d", i), 1))
		r.run(time.Second)
		require.LessOrEqual(t, len(r.d.View().Nodes), 6)
	}
	require.Equal(t, "here/1 alive", r.state("here"))
	require.Equal(t, "x49/1 gone", r.state("x49"))
	require.Equal(t, "unknown", r.state("x0"))
}

// real is a node of real gossip and real actors.
type real struct {
	d      *discovery.Discovery
	g      *gossip.Gossip
	sys    *runtime.System
	faults gossip.Faults
	closed sync.Once
}

func openReal(t *testing.T, name, dir string, epoch uint64, seeds ...string) *real {
	n := &real{}
	self := gossip.Node{Name: name, ClusterID: "C", BootEpoch: epoch, RaftAddr: fmt.Sprintf("%s:%d", name, epoch)}
	n.d = discovery.New(discovery.Options{
		Self: self, Seeds: seeds, FS: vfs.OS(), Path: filepath.Join(dir, name),
		RejoinMin: 300 * time.Millisecond, RejoinMax: 600 * time.Millisecond, BackoffMin: 50 * time.Millisecond,
	})
	p := gossip.Tuned()
	p.ReclaimAfter, p.SuspicionMult, p.SuspicionMaxMult = 200*time.Millisecond, 2, 2
	var err error
	n.g, err = gossip.Open(gossip.Options{BindAddr: "127.0.0.1:0", Self: self, Profile: p, Events: n.d.Post, Faults: &n.faults})
	require.NoError(t, err)
	n.sys = runtime.NewSystem(runtime.Options{Name: name, Workers: 1})
	require.NoError(t, n.d.Start(n.sys, n.g))
	t.Cleanup(func() { n.close(t) })
	return n
}

func (n *real) close(t *testing.T) {
	n.closed.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), tier.Timeout)
		defer cancel()
		require.NoError(t, n.d.Close(ctx))
		require.NoError(t, n.g.Shutdown())
		require.NoError(t, n.sys.Shutdown(ctx))
	})
}

func wholeReal(t *testing.T, alive int, nodes ...*real) {
	t.Helper()
	require.Eventually(t, func() bool {
		for _, n := range nodes {
			if n.d.View().Alive() != alive {
				return false
			}
		}
		return true
	}, tier.Timeout, 5*time.Millisecond)
}

// TestRealNodesFindEachOther over real gossip: they meet, are partitioned, find
// each other again by rejoining alone, and after a restart without any seed by
// what they remember.
func TestRealNodesFindEachOther(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	a := openReal(t, "a", dir, 1)
	b := openReal(t, "b", dir, 1, a.g.Addr())
	c := openReal(t, "c", dir, 1, a.g.Addr())
	wholeReal(t, 3, a, b, c)

	a.faults.Cut(c.g.Addr())
	b.faults.Cut(c.g.Addr())
	c.faults.Cut(a.g.Addr(), b.g.Addr())
	wholeReal(t, 2, a, b)
	wholeReal(t, 1, c)
	addr, ok := a.d.Resolve("c")
	require.True(t, ok)
	require.Equal(t, "c:1", addr)
	for _, n := range []*real{a, b, c} {
		n.faults.Heal()
	}
	wholeReal(t, 3, a, b, c)

	c.close(t)
	again := openReal(t, "c", dir, 2)
	_, ok = again.d.Resolve("a")
	require.True(t, ok, "remembered before anybody was met")
	wholeReal(t, 3, a, b, again)
	require.Eventually(t, func() bool {
		addr, _ := a.d.Resolve("c")
		return addr == "c:2"
	}, tier.Timeout, 5*time.Millisecond)
}
