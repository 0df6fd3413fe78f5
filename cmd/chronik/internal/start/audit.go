package start

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
)

// auditSettings are the flags of the audit log.
type auditSettings struct {
	enabled             bool
	file                string
	maxBytes, fileBytes cli.ByteSize
}

func (a *auditSettings) add(f *pflag.FlagSet) {
	f.BoolVar(&a.enabled, "audit", false,
		"write an audit log to audit/audit.log in --data-dir; later starts keep it on unless they give --audit=false (default: on for a new secured node)")
	f.StringVar(&a.file, "audit-log", "", "write the audit log of changes, authentications and denials to this `file` or pipe instead of the data directory")
	f.Var(&a.maxBytes, "audit-max-bytes", "`size` bound of the audit log with its rotated files (default: 256MiB; the file of --audit-log is not rotated without it)")
	f.Var(&a.fileBytes, "audit-file-bytes", "`size` at which the audit log is rotated (default: a sixteenth of --audit-max-bytes)")
}

func (a *auditSettings) config() broker.Audit {
	return broker.Audit{Enabled: a.enabled, MaxBytes: int64(a.maxBytes), FileBytes: int64(a.fileBytes)}
}

// defaultAudit turns the audit log on for a new secured node, and for a node that had it on before.
func (s *Settings) defaultAudit(o *origins) error {
	if source, given := o.from["audit"]; given {
		if !s.audit.enabled && s.audit.file != "" {
			return cli.Usagef("%s turns the audit log off, and --audit-log names a file for it: remove one of them", source)
		}
		return nil
	}
	_, identityErr := os.Stat(filepath.Join(s.DataDir, broker.IdentityFile))
	if dir, err := os.Stat(filepath.Join(s.DataDir, broker.AuditDir)); err == nil && dir.IsDir() {
		s.audit.enabled, o.from["audit"] = true, "the data directory"
	} else if errors.Is(identityErr, fs.ErrNotExist) && (s.locked() || len(s.superUsers) > 0) {
		s.audit.enabled, o.from["audit"] = true, "a new secured node"
	}
	return nil
}
