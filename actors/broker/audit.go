package broker

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"chronik/actors/node/datadir"
	"chronik/actors/serve/audit"
	"chronik/cluster/authz"
	"chronik/wal/vfs"
)

// AuditDir is the directory of the audit log in a data directory. It exists once a node has
// started with [Audit.Enabled].
const AuditDir = datadir.AuditDir

const (
	auditFile = "audit.log"
	// auditMaxBytes is the default size bound of the audit log in the data directory.
	auditMaxBytes = 256 << 20
	// auditLeastBytes is the smallest size bound, and auditLeastFileBytes the smallest file.
	auditLeastBytes     = 1 << 20
	auditLeastFileBytes = 64 << 10
)

// Audit configures the audit log, together with Config.AuditLog.
type Audit struct {
	// Enabled writes the log to audit/audit.log in the data directory, unless Config.AuditLog
	// names another file.
	Enabled bool
	// MaxBytes bounds the log with its rotated files. Default: 256 MiB in the data directory;
	// the file that Config.AuditLog names is not rotated.
	MaxBytes int64
	// FileBytes is the size at which the log is rotated. Default: a sixteenth of MaxBytes.
	FileBytes int64
}

// auditOptions returns the file and the limits of the audit log. The path is empty if it is off.
func (c *Config) auditOptions() audit.Options {
	opts := audit.Options{Path: c.AuditLog, MaxBytes: c.Audit.MaxBytes, FileBytes: c.Audit.FileBytes}
	if opts.Path == "" && c.Audit.Enabled {
		opts.Path, opts.MaxBytes = filepath.Join(c.DataDir, AuditDir, auditFile), cmp.Or(opts.MaxBytes, auditMaxBytes)
	}
	return opts
}

func (c *Config) validateAudit() error {
	switch o := c.auditOptions(); {
	case o.MaxBytes != 0 && o.MaxBytes < auditLeastBytes:
		return fmt.Errorf("audit-max-bytes is %d: give at least 1MiB", o.MaxBytes)
	case o.FileBytes == 0 || o.Path == "":
	case o.MaxBytes == 0:
		return errors.New("audit-file-bytes has no effect on the file of audit-log without audit-max-bytes: give both")
	case o.FileBytes < auditLeastFileBytes || o.FileBytes > o.MaxBytes/4:
		return fmt.Errorf("audit-file-bytes is %d: give at least 64KiB and at most a quarter of audit-max-bytes (%d)", o.FileBytes, o.MaxBytes)
	}
	return nil
}

// makeAuditDir creates the directory that keeps the audit log on at later starts. It runs before a
// new node gets its identity, so that no crash leaves an existing node without the setting.
func (b *Broker) makeAuditDir() error {
	dir := filepath.Join(b.cfg.DataDir, AuditDir)
	if _, err := os.Stat(dir); err == nil || !b.cfg.Audit.Enabled {
		return nil
	}
	err := vfs.MkdirAllDurable(vfs.OS(), b.cfg.DataDir)
	if err == nil {
		err = os.Mkdir(dir, 0o700)
	}
	if err == nil {
		err = vfs.OS().SyncDir(b.cfg.DataDir)
	}
	if err != nil {
		return fmt.Errorf("cannot create the directory of the audit log in --data-dir: %w", err)
	}
	return nil
}

// openAudit opens the audit log, if it is on.
func (b *Broker) openAudit() (err error) {
	opts := b.cfg.auditOptions()
	b.markAuditUnused(opts.Path)
	if opts.Path == "" {
		return nil
	}
	opts.Logger, opts.Registerer = b.log, b.registry
	opts.TopicName = func(id [16]byte) string {
		if t := b.node.Image.Load().TopicByID(id); t != nil {
			return t.Name
		}
		return ""
	}
	if b.audit, err = audit.Open(opts); err != nil {
		return fmt.Errorf("audit-log: %w", err)
	}
	return nil
}

// auditChange records a change that no client of this node requested.
func (b *Broker) auditChange(name string, what ...string) {
	b.audit.Note(audit.Event{Request: name, What: what, Result: audit.OK})
}

// auditPolicy records the access policy that the node applies from now on. Flags change it too.
func (b *Broker) auditPolicy(p *authz.Policy) {
	what := []string{fmt.Sprint("enforced=", p.Enforced), fmt.Sprint("allow-everyone-if-no-acl-found=", p.AllowIfNoACL)}
	for _, principal := range p.SuperUsers {
		what = append(what, "super user "+principal)
	}
	b.auditChange("ApplyAccessPolicy", what...)
}

// markAuditUnused records in the data directory's audit log, if there is one, that this run does
// not write to it. used is the file that it writes to instead, if any.
func (b *Broker) markAuditUnused(used string) {
	path := filepath.Join(b.cfg.DataDir, AuditDir, auditFile)
	own, err := os.Stat(path)
	if err != nil {
		return
	}
	what := "the node runs without an audit log until the next start record"
	if used != "" {
		if other, err := os.Stat(used); err == nil && os.SameFile(own, other) {
			return
		}
		what = "the node writes its audit log to " + used + " until the next start record"
	}
	l, err := audit.Open(audit.Options{Path: path, Logger: b.log})
	if err != nil {
		b.log.Warn().Err(err).Msg("cannot record in the audit log of the data directory that it is not in use")
		return
	}
	l.Note(audit.Event{Kind: audit.KindLog, Request: audit.Disabled, What: []string{what}, Result: audit.OK})
	l.Close()
}
