package simulation

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
)

var search = flag.Bool("search", false, "go on with other seeds until one fails: a mend was taken out")

// searchedSeeds is among how many seeds one has to show a fault.
const searchedSeeds = 2000

// Goal: what was mended stays mended. Method: for each fault that clusters have had, a seed that shows
// it without its mend; chaos/planted takes those out. What a seed does changes with the code, so that
// others of the same weather are searched then, and the one that is found belongs here.
func TestMendsHold(t *testing.T) {
	t.Parallel()
	memory := func(x weather) bool { return x.memory }
	writes := func(x weather) bool { return x.writes && x.crash }
	tight := func(x weather) bool { return x.writes && x.tight && (x.crash || x.stops) }
	reborn := func(x weather) bool { return x.transactions }
	operated := func(x weather) bool { return x.operate }
	siege := func(kind int) func(weather) bool { return func(x weather) bool { return x.siege == kind } }
	for _, c := range []struct {
		fault string
		seed  uint64
		fits  func(weather) bool
	}{
		{"lost-log", 1, memory},
		{"restored-backup", 1, memory},
		{"new-disk", 1, memory},
		{"missing-checkpoint", 1, memory},
		{"rot", 1, memory},
		{"drained-then-killed", 1, func(x weather) bool { return x.operate && x.crash }},
		{"endless-rebalance", 1, operated},
		{"dead-node", 1, siege(deadNode)},
		{"clock-ahead", 1, func(x weather) bool { return x.clocks || x.siege == wrongClock }},
		{"recreated-topic", 1, reborn},
		{"connected-consumer", 1, reborn},
		{"slow-disk", 1, siege(slowDisk)},
		{"cut-link", 1, siege(cutLink)},
		{"full-disk", 1, siege(fullDisks)},
		{"refused-checkpoint", 1, writes},
		{"spill-short-write", 1, tight},
		{"replaced-log", 1, func(x weather) bool { return x.crash && x.tight }},
		{"window-not-returned", 1, func(weather) bool { return true }},
		{"tail-not-returned", 1, func(weather) bool { return true }},
	} {
		t.Run(c.fault, func(t *testing.T) {
			t.Parallel()
			_, err := Run(c.seed, Options{})
			for seed := uint64(1); *search && err == nil && seed <= searchedSeeds; seed++ {
				if c.fits(weatherOf(seed)) {
					_, err = Run(seed, Options{})
				}
			}
			require.NoError(t, err)
		})
	}
}
