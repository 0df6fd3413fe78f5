//go:build integration

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	embedded "chronik"
	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
)

// Before the feature level is raised, each command that needs it names the next step, and backups work.
func TestCommandsNameTheFeatureUpgrade(t *testing.T) {
	t.Parallel()
	addr := embedded.StartTest(t, embedded.Config(func(cfg *broker.Config) {
		cfg.MaxLevel, cfg.SuperUsers = 1, []string{"User:ANONYMOUS"}
	})).Addr()
	run := func(line string) result {
		return chronik(t, "a-long-password\n", append(strings.Fields(line), "--bootstrap", addr)...)
	}
	run("produce orders").ok(t)
	for _, line := range []string{
		"produce orders --transactional-id first",
		"txn list",
		"txn describe first",
		"txn abort first --yes",
		"user create ann --password-file -",
		"acl add ann read topic:orders",
		"topic create kept --config cleanup.policy=",
	} {
		got := run(line)
		require.Equal(t, cli.ExitFailure, got.code, "%s: %s", line, got.err)
		require.Contains(t, got.err, "chronik cluster features upgrade", line)
	}
	dir := t.TempDir()
	chronik(t, "", "backup", dir, "--bootstrap", addr).ok(t)
	chronik(t, "", "restore", dir, "--prefix", "r-", "--bootstrap", addr).ok(t)
}
