package link

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/cluster/raft"
)

// flowOf runs frames through a rule on a virtual clock and returns what came out.
func flowOf(f *Faults, clock *runtime.VirtualClock, frames int, k kind) []byte {
	n := &Network{clock: clock}
	key := faultKey{"n2", raft.LaneLog, Out}
	var out []byte
	deliver := func(it item) { out = append(out, it.bufs[0][0]) }
	for i := range frames {
		it := item{kind: k, bufs: [][]byte{{byte(i)}}}
		if !f.holds(key, it, n, deliver) {
			deliver(it)
		}
	}
	return out
}

func numbers(n int) []byte {
	out := make([]byte, n)
	for i := range out {
		out[i] = byte(i)
	}
	return out
}

func TestFaults(t *testing.T) {
	set := func(fault Fault) (*Faults, *runtime.VirtualClock) {
		f := NewFaults(7)
		require.True(t, f.unused())
		f.Set("n2", raft.LaneLog, Out, fault)
		require.False(t, f.unused())
		return f, runtime.NewVirtualClock(time.Unix(0, 0))
	}
	f, clock := set(Fault{Drop: 0.5})
	out := flowOf(f, clock, 100, kindData)
	require.Less(t, len(out), 80)
	require.Greater(t, len(out), 20)
	require.IsIncreasing(t, out)
	require.EqualValues(t, 100-len(out), f.Injected()["drop"])
	require.Equal(t, numbers(10), flowOf(NewFaults(7), clock, 10, kindData))

	f, clock = set(Fault{Duplicate: 0.5})
	require.Greater(t, len(flowOf(f, clock, 100, kindData)), 120)
	require.Equal(t, numbers(100), flowOf(f, clock, 100, kindCall), "a connection repeats no call")

	f, clock = set(Fault{Reorder: 0.3})
	out = flowOf(f, clock, 100, kindData)
	require.NotEqual(t, numbers(100), out)
	require.Equal(t, numbers(100), flowOf(f, clock, 100, kindReply)[:100])
	f.Clear()
	clock.Advance(reorderHold)
	require.True(t, f.unused())

	f, clock = set(Fault{Delay: time.Second})
	n := &Network{clock: clock}
	out = nil
	for i := range 20 {
		f.holds(faultKey{"n2", raft.LaneLog, Out}, item{kind: kindData, bufs: [][]byte{{byte(i)}}}, n, func(it item) {
			out = append(out, it.bufs[0][0])
		})
		clock.Advance(100 * time.Millisecond)
	}
	require.Equal(t, numbers(11), out)
	f.Clear()
	require.False(t, f.unused(), "some are still on their way")
	clock.Advance(time.Second)
	require.Equal(t, numbers(20), out)
	require.True(t, f.unused())

	f, clock = set(Fault{Cut: true})
	require.Empty(t, flowOf(f, clock, 10, kindPing))
	require.True(t, f.cut("n2", raft.LaneLog, Out))
	require.False(t, f.cut("n2", raft.LaneLog, In))
	f.Isolate("n2", true, false)
	require.True(t, f.cut("n2", raft.LaneUrgent, In))
	require.False(t, f.cut("n2", raft.LaneLog, Out))
	f.Isolate("n2", false, false)
	require.True(t, f.unused())
	require.False(t, f.cut("n2", raft.LaneLog, In))
}

// A frame that is sent while a delayed one is being delivered must not overtake it.
func TestDelayKeepsOrder(t *testing.T) {
	t.Parallel()
	f, clock := NewFaults(7), runtime.NewVirtualClock(time.Unix(0, 0))
	f.Set("n2", raft.LaneLog, Out, Fault{Delay: time.Second})
	var out []string
	send := func(name string, beforeDelivery func()) {
		deliver := func(item) {
			beforeDelivery()
			out = append(out, name)
		}
		if !f.holds(faultKey{"n2", raft.LaneLog, Out}, item{kind: kindCall}, &Network{clock: clock}, deliver) {
			deliver(item{})
		}
	}
	send("first", func() { send("second", func() {}) })
	f.Clear()
	clock.Advance(2 * time.Second)
	require.Equal(t, []string{"first", "second"}, out)
	require.True(t, f.unused())
}

// TestOneWayCut cuts one direction between two nodes: both notice, and both
// come back.
func TestOneWayCut(t *testing.T) {
	for _, dir := range []Direction{In, Out} {
		w := newTown()
		faults := NewFaults(1)
		const silence = 500 * time.Millisecond
		a := w.node(t, "n1", func(o *Options) { o.Faults, o.Timing.SilenceMax = faults, silence })
		b := w.node(t, "n2", func(o *Options) { o.Timing.SilenceMax = silence })
		a.net.SetPeers([]string{"n2"})
		await(t, a.states, "n2 true")
		await(t, b.states, "n1 true")
		faults.Isolate("n2", dir == In, dir == Out)
		await(t, a.states, "n2 false")
		if dir == In {
			// What a sends still arrives, but its answers do not come back.
			await(t, b.states, "n1 false")
		}
		faults.Clear()
		a.reach(b)
		b.reach(a)
	}
}

// reach posts to another node until something arrives.
func (n *testNode) reach(other *testNode) {
	n.t.Helper()
	require.Eventually(n.t, func() bool {
		n.net.Post(other.name, raft.Frame{Lane: raft.LaneLog, Bufs: [][]byte{[]byte("healed")}})
		return len(other.frames) > 0
	}, patience, time.Millisecond)
}

// TestFaultyFrames loses, delays, repeats and reorders frames; links stay up.
func TestFaultyFrames(t *testing.T) {
	w := newTown()
	faults := NewFaults(3)
	a := w.node(t, "n1", func(o *Options) { o.Faults = faults })
	b := w.node(t, "n2", nil)
	a.post("n2", raft.LaneLog, "first")
	for _, dir := range []Direction{In, Out} {
		faults.SetLanes("n2", dir, Fault{Drop: 0.1, Duplicate: 0.1, Reorder: 0.1})
	}
	for range 200 {
		a.post("n2", raft.LaneLog, "data")
		b.post("n1", raft.LaneLog, "data")
	}
	faults.SetLanes("n2", Out, Fault{Delay: time.Millisecond})
	a.post("n2", raft.LaneLog, "late")
	faults.Clear()
	a.post("n2", raft.LaneLog, "last")
	await(t, b.frames, "n1:late")
	await(t, b.frames, "n1:last")
	b.post("n1", raft.LaneLog, "last")
	await(t, a.frames, "n2:last")
	_, err := a.net.Call(t.Context(), "n2", "x", nil)
	require.NoError(t, err)
	for _, what := range []string{"drop", "duplicate", "reorder", "delay"} {
		require.Positive(t, faults.Injected()[what], what)
	}
}

// Goal: a rule for all peers is in force for those without one of their own, also
// for ones that are met later, and what it does is counted apart.
func TestFaultsForAllPeers(t *testing.T) {
	f, clock := NewFaults(7), runtime.NewVirtualClock(time.Unix(0, 0))
	f.SetLanes(AllPeers, Out, Fault{Cut: true})
	require.Empty(t, flowOf(f, clock, 10, kindData))
	require.True(t, f.cut("n9", raft.LaneUrgent, Out))
	require.False(t, f.cut("n9", raft.LaneUrgent, In))
	require.EqualValues(t, 11, f.Struck(AllPeers, "cut"))
	f.Set("n2", raft.LaneLog, Out, Fault{Duplicate: 1})
	require.Len(t, flowOf(f, clock, 10, kindData), 20)
	require.EqualValues(t, 10, f.Struck("n2", "duplicate"))
	require.EqualValues(t, 11, f.Struck(AllPeers, "cut"))
	f.Clear()
	require.Equal(t, numbers(10), flowOf(f, clock, 10, kindData))
}
