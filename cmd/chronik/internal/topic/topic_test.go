package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
)

func TestJoinInts(t *testing.T) {
	for want, in := range map[string][]int32{
		"-": nil, "5": {5}, "1,2": {2, 1}, "0-2": {0, 1, 2}, "0-3,7,9,10": {9, 0, 1, 2, 3, 7, 10},
	} {
		require.Equal(t, want, cli.JoinInts(in))
	}
}
