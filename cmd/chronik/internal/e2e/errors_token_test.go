package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
)

func TestUsageErrorsQuoteNoInvitationToken(t *testing.T) {
	t.Parallel()
	const token = "chronik-invite-first_second-third"
	for _, args := range [][]string{{"start", "--check", "--secure", token}, {"start", "--check", "--secure=" + token}} {
		r := chronik(t, "", args...)
		require.Equal(t, cli.ExitUsage, r.code)
		require.Contains(t, r.err, "chronik-invite-(hidden)")
		require.NotRegexp(t, "first|second|third", r.err)
	}
}
