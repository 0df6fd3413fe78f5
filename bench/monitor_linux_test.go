package bench

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/machine"
)

// Goal: what a process took stays counted when it is gone.
func TestProcessorsOfProcessesThatEnd(t *testing.T) {
	own := []int{os.Getpid()}
	for machine.CPU(own) == 0 { // until the first clock tick
	}
	var p processors
	before := p.used(own)
	require.Positive(t, before)
	require.Equal(t, before, p.used([]int{1 << 30}))
	require.GreaterOrEqual(t, p.used(own), before)
}
