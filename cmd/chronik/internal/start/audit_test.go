package start

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
)

// Goal: the audit log is on for new secured nodes and stays on, and existing nodes keep their setting.
func TestAuditDefault(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args              []string
		existing, had, on bool
	}{
		{},
		{args: []string{"--secure"}, on: true},
		{args: []string{"--secure-bundle=b"}, on: true},
		{args: []string{"--secure-token=t"}, on: true},
		{args: []string{"--super-users=User:a"}, on: true},
		{args: []string{"--secure", "--audit=false"}},
		{args: []string{"--secure"}, existing: true},
		{args: []string{"--audit"}, existing: true, on: true},
		{existing: true, had: true, on: true},
		{args: []string{"--audit=false"}, existing: true, had: true},
	} {
		dir := t.TempDir()
		if c.existing {
			require.NoError(t, os.WriteFile(filepath.Join(dir, broker.IdentityFile), nil, 0o600))
		}
		if c.had {
			require.NoError(t, os.Mkdir(filepath.Join(dir, broker.AuditDir), 0o700))
		}
		var s settings
		flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
		s.add(flags)
		require.NoError(t, flags.Parse(append(c.args, "--data-dir", dir)))
		from, err := load(flags, nil)
		require.NoError(t, err)
		require.NoError(t, s.defaultAudit(from))
		require.Equal(t, c.on, s.node.Audit.Enabled, "%+v", c)
	}
}
