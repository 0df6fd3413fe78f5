package start

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/clitest"
	"chronik/internal/tier"
)

// Goal: who writes a log line never waits for who reads it. What was dropped is counted, and
// the rest is whole and in order. Method: a pipe that is read late.
func TestRelayDropsWhatNobodyReads(t *testing.T) {
	tier.Integration(t)
	read, write := io.Pipe()
	r := NewRelay(write)
	r.onLoss(func(lost int) { fmt.Fprintf(r, "lost %d\n", lost) })
	const lines = 200_000 // more than fit
	for i := range lines {
		fmt.Fprintf(r, "line %d\n", i)
	}
	var next, lost int
	for lost == 0 {
		var line [64]byte
		n, err := read.Read(line[:])
		require.NoError(t, err)
		if _, err := fmt.Sscanf(string(line[:n]), "lost %d\n", &lost); err == nil {
			break
		}
		require.Equal(t, fmt.Sprintf("line %d\n", next), string(line[:n]))
		next++
	}
	require.Equal(t, lines, next+lost)
	fmt.Fprintln(r, "the end")
	go r.End()
	rest := make([]byte, 64)
	n, err := read.Read(rest)
	require.NoError(t, err)
	require.Equal(t, "the end\n", string(rest[:n]))
}

// Goal: all that was written is out when the process ends, if somebody reads it.
func TestRelayEndsWithTheLastLine(t *testing.T) {
	out := &clitest.SyncBuffer{}
	r := NewRelay(out)
	logger := zerolog.New(r)
	for range 100 {
		logger.Info().Msg("x")
	}
	r.End()
	require.Equal(t, 100, strings.Count(out.String(), "\n"))
	logger.Info().Msg("too late")
	require.Equal(t, 100, strings.Count(out.String(), "\n"))
}
