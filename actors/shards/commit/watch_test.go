package commit

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// watch returns the registration of a reader that has seen all of ends.
func watch(ends map[uint64]int64, wakes *int, partitions ...uint64) *Watch {
	w := &Watch{
		Partitions: partitions,
		Wake:       func() { *wakes++ },
		Current:    func(i int) int64 { return ends[partitions[i]] },
	}
	for _, p := range partitions {
		w.Seen = append(w.Seen, ends[p])
	}
	return w
}

// TestWatchLosesNoWakeUp shows that a change between the look and the
// registration wakes the reader at once.
func TestWatchLosesNoWakeUp(t *testing.T) {
	var ws watchers
	ws.init()
	ends, wakes := map[uint64]int64{1: 10, 2: 20}, 0
	w := watch(ends, &wakes, 1, 2)
	ends[2]++ // appended before the registration arrives
	ws.add(w)
	require.Equal(t, 1, wakes)
	ws.changed(2)
	require.Equal(t, 1, wakes, "one wake per registration")
	require.Empty(t, ws.byPartition)
}

func TestWatchWakesOncePerRegistration(t *testing.T) {
	var ws watchers
	ws.init()
	ends, wakes := map[uint64]int64{}, 0
	w := watch(ends, &wakes, 1, 2, 2)
	ws.add(w)
	ws.changed(3)
	require.Zero(t, wakes)
	ws.changed(2)
	ws.changed(1)
	ws.wakeAll()
	require.Equal(t, 1, wakes)
	ws.add(w)
	ws.wakeAll()
	require.Equal(t, 2, wakes, "a new registration is woken again")
	ws.add(w)
	ws.remove(w)
	ws.remove(w)
	ws.changed(1)
	require.Equal(t, 2, wakes, "a withdrawn one is not")
	require.Empty(t, ws.byPartition)
}

// TestWatchProperties compares the watchers with a plain list of registrations.
func TestWatchProperties(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var ws watchers
		ws.init()
		ends := map[uint64]int64{}
		type reader struct {
			w          *Watch
			registered bool
			due, wakes int
		}
		readers := make([]*reader, 6) // the last two are wide
		for i := range readers {
			r := &reader{}
			var partitions []uint64
			for p := range uint64(3) {
				if i&(1<<p) != 0 || p == uint64(i)%3 {
					partitions = append(partitions, p)
				}
			}
			for p := uint64(3); i >= 4 && p < 3+wideFrom; p++ {
				partitions = append(partitions, p)
			}
			r.w = watch(ends, &r.wakes, partitions...)
			r.w.Ascending = i >= 4
			readers[i] = r
		}
		change := func(p uint64) {
			for _, r := range readers {
				for _, q := range r.w.Partitions {
					if r.registered && q == p {
						r.registered = false
						r.due++
					}
				}
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"register": func(rt *rapid.T) {
				r := rapid.SampledFrom(readers).Draw(rt, "reader")
				if r.registered {
					return
				}
				for i, p := range r.w.Partitions {
					r.w.Seen[i] = ends[p]
				}
				if rapid.Bool().Draw(rt, "late") { // an append overtakes the registration
					p := rapid.SampledFrom(r.w.Partitions).Draw(rt, "partition")
					ends[p]++
					change(p)
					ws.changed(p)
					r.due++
				} else {
					r.registered = true
				}
				ws.add(r.w)
			},
			"append": func(rt *rapid.T) {
				p := rapid.Uint64Range(0, 4).Draw(rt, "partition")
				ends[p]++
				change(p)
				ws.changed(p)
			},
			"withdraw": func(rt *rapid.T) {
				r := rapid.SampledFrom(readers).Draw(rt, "reader")
				ws.remove(r.w)
				r.registered = false
			},
			"": func(rt *rapid.T) {
				for _, r := range readers {
					require.Equal(rt, r.due, r.wakes)
				}
			},
		})
	})
}

// BenchmarkWaiting is a reader whose time is over and that waits again, beside others of the same
// partition.
func BenchmarkWaiting(b *testing.B) {
	for _, n := range []int{10, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var ws watchers
			ws.init()
			all := make([]*Watch, n)
			for i := range all {
				all[i] = watch(nil, new(int), 1)
				ws.add(all[i])
			}
			for i := 0; b.Loop(); i++ {
				ws.remove(all[i%n])
				ws.add(all[i%n])
			}
		})
	}
}
