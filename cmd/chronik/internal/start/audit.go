package start

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
)

// defaultAudit turns the audit log on for a new secured node, and for a node that had it on before.
func (s *settings) defaultAudit(o *origins) error {
	if source, given := o.from["audit"]; given {
		if !s.node.Audit.Enabled && s.node.AuditLog != "" {
			return cli.Usagef("%s turns the audit log off, and --audit-log names a file for it: remove one of them", source)
		}
		return nil
	}
	_, identityErr := os.Stat(filepath.Join(s.node.DataDir, broker.IdentityFile))
	if dir, err := os.Stat(filepath.Join(s.node.DataDir, broker.AuditDir)); err == nil && dir.IsDir() {
		s.node.Audit.Enabled, o.from["audit"] = true, "the data directory"
	} else if errors.Is(identityErr, fs.ErrNotExist) && (s.secured() || len(s.superUsers) > 0) {
		s.node.Audit.Enabled, o.from["audit"] = true, "a new secured node"
	}
	return nil
}
