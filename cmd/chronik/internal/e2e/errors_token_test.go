package e2e

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/root"
)

func TestUsageErrorsQuoteNoInvitationToken(t *testing.T) {
	t.Parallel()
	const token = "chronik-invite-first_second-third"
	for _, args := range [][]string{{"start", "--check", "--secure", token}, {"start", "--check", "--secure=" + token}} {
		var stderr strings.Builder
		require.Equal(t, cli.ExitUsage, root.Run(t.Context(), args, strings.NewReader(""), io.Discard, &stderr))
		require.Contains(t, stderr.String(), "chronik-invite-(hidden)")
		require.NotRegexp(t, "first|second|third", stderr.String())
	}
}
