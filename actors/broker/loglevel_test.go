package broker

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
)

// An embedder's sampler stays in force, and lines below the level do not count against it.
func TestLogLevelKeepsTheSampler(t *testing.T) {
	var out strings.Builder
	var level logLevel
	log := level.control(new(zerolog.New(&out).Level(zerolog.InfoLevel).Sample(&zerolog.BasicSampler{N: 2})))
	lines := func(of *zerolog.Logger) int {
		out.Reset()
		for range 4 {
			of.Debug().Send()
			of.Info().Send()
		}
		return strings.Count(out.String(), "\n")
	}
	unsampled := log.Sample(nil)
	require.Equal(t, []int{2, 4}, []int{lines(&log), lines(&unsampled)})
	level.Set(zerolog.DebugLevel)
	require.Equal(t, []int{4, 8}, []int{lines(&log), lines(&unsampled)})
	level.Set(zerolog.ErrorLevel)
	require.Zero(t, testing.AllocsPerRun(10, func() { log.Info().Int("n", 1).Send() }))
}
