package simulation

import (
	"cmp"
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

var (
	search  = flag.Bool("search", false, "go on with other seeds until one fails: a bug was planted")
	instead = flag.Uint64("seed", 0, "run this one instead of the named one")
)

// searchedSeeds is among how many seeds one has to show a bug.
const searchedSeeds = 2000

// The weathers in which bugs show.
func anyWeather(weather) bool       { return true }
func forgetful(x weather) bool      { return x.memory }
func rotting(x weather) bool        { return x.rot }
func operated(x weather) bool       { return x.operate }
func crashing(x weather) bool       { return x.crash }
func refusing(x weather) bool       { return x.writes && x.crash }
func cramped(x weather) bool        { return x.full && x.crash }
func transacting(x weather) bool    { return x.transactions && x.keyed == nil }
func withKeys(x weather) bool       { return x.keyed != nil }
func subscribed(x weather) bool     { return x.subscribers.members > 0 }
func mixed(x weather) bool          { return x.subscribers.classic > 0 }
func repairedLeader(x weather) bool { return x.drill.repairLeader }
func drilled(then drillStep) func(weather) bool {
	return func(x weather) bool { return x.drill.then == then }
}
func besieged(by int) func(weather) bool { return func(x weather) bool { return x.siege == by } }

// Goal: what was mended stays mended. Method: for each bug of chaos/planted, a seed that shows it. What
// a seed does changes with the code, so that others of the same weather are searched when the bug is
// planted; the one that is found belongs here.
func TestNamedSeeds(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	runNamed(t, Options{Nodes: 1}, []named{
		{"two-node-trial", 1, anyWeather},
		{"clock-put-right", 119, crashing},
	})
	runNamed(t, Options{}, []named{
		{"lost-log", 49, forgetful},
		{"restored-backup", 140, forgetful},
		{"new-disk", 21, forgetful},
		{"missing-checkpoint", 67, forgetful},
		{"rot", 3, rotting},
		{"drained-then-killed", 12, operated},
		{"dead-node", 155, besieged(deadNode)},
		{"clock-ahead", 1, besieged(wrongClock)},
		{"recreated-topic", 32, transacting},
		{"connected-consumer", 3, transacting},
		{"slow-disk", 6, besieged(slowDisk)},
		{"cut-link", 9, besieged(cutLink)},
		{"full-disk", 19, besieged(fullDisks)},
		{"refused-checkpoint", 1, refusing},
		{"refused-segment", 13, func(x weather) bool { return x.writes && x.keep }},
		{"short-spill", 433, func(x weather) bool { return x.writes }},
		{"spill-file-lost", 266, rotting},
		{"spill-directory", 254, rotting},
		{"mending-cut-short", 386, rotting},
		{"unreadable-file", 69, rotting},
		{"start-without-room", 7, cramped},
		{"quota", 7, cramped},
		{"start-unnoted", 167, cramped},
		{"transaction-reclaimed", 3, func(x weather) bool { return x.transactions && x.keep }},
		{"mended-comes-back", 60, rotting},
		{"window-kept", 1, anyWeather},
		{"tail-kept", 1, anyWeather},
		{"checkpoint-unsynced", 2, crashing},
		{"watermark-ahead", 2, crashing},
		{"producers-dropped", 1, crashing},
		{"offset-reused", 5, crashing},
		{"wake-up-lost", 7, anyWeather},
		{"retry-at-new-offset", 2, anyWeather},
		{"error-as-success", 7, anyWeather},
		{"entry-after-lost-one", 1, anyWeather},
		{"unlinked-early", 8, crashing},
		{"hollow-voter", 8, crashing},
		{"marker-again", 8, transacting},
		{"end-answered-early", 20, transacting},
		{"complete-early", 64, transacting},
		{"decision-reversed", 6, transacting},
		{"stable-ahead", 1, transacting},
		{"aborted-missed", 2, transacting},
		{"forgotten-read", 68, transacting},
		{"offsets-behind", 6, transacting},
		{"deleted-key-returns-by-move", 11, drilled(thenMove)},
		{"deleted-key-returns", 63, repairedLeader},
		{"rebuild-interrupted", 432, drilled(thenRepair)},
		{"trimmed-abort", 12, withKeys},
		{"revocation-skipped", 26, subscribed},
		{"commit-of-former-owner", 70, subscribed},
		{"revoking-partition-given", 26, subscribed},
		{"previous-epoch-fenced", 26, subscribed},
		{"session-lost-in-failover", 16, subscribed},
		{"deadline-lost-in-failover", 55, subscribed},
		{"conversion-in-two-batches", 16, mixed},
		{"stale-target-downgraded", 44, mixed},
		{"replaced-member-kept", 16, subscribed},
	})
}

type named struct {
	bug  string
	seed uint64
	fits func(weather) bool
}

func runNamed(t *testing.T, opts Options, cases []named) {
	for _, c := range cases {
		t.Run(c.bug, func(t *testing.T) {
			t.Parallel()
			_, err := Run(cmp.Or(*instead, c.seed), opts)
			for seed := uint64(1); *search && err == nil && seed <= searchedSeeds; seed++ {
				if c.fits(weatherOf(seed)) {
					_, err = Run(seed, opts)
				}
			}
			require.NoError(t, err)
		})
	}
}
