package engine

import (
	"context"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
	"chronik/protocol/text"
)

// The configurations that decide what retention deletes.
const (
	cleanupPolicyKey  = "cleanup.policy"
	retentionMsKey    = "retention.ms"
	retentionBytesKey = "retention.bytes"
)

// retentionCheck compares the records of a topic in a backup with the retention that they get.
type retentionCheck struct {
	limitMs, limitBytes int64 // negative: none

	oldestMs int64           // lowest timestamp
	largest  int64           // bytes of the largest partition
	exceeded map[string]bool // configurations that were reported
}

func newRetentionCheck(defaults, own map[string]string) *retentionCheck {
	configs := make(map[string]string)
	maps.Copy(configs, defaults)
	maps.Copy(configs, own)
	limit := func(key string) int64 {
		n, err := strconv.ParseInt(strings.TrimSpace(configs[key]), 10, 64)
		if err != nil || !strings.Contains(configs[cleanupPolicyKey], "delete") {
			return -1
		}
		return n
	}
	return &retentionCheck{
		limitMs: limit(retentionMsKey), limitBytes: limit(retentionBytesKey), oldestMs: math.MaxInt64, exceeded: make(map[string]bool),
	}
}

// noteBatch takes the age of a batch into account. Records without a timestamp age from the restore on.
func (c *retentionCheck) noteBatch(b batch.Batch) {
	ms := b.MaxTimestamp()
	if b.TimestampType() != batch.LogAppendTime && b.BaseTimestamp() > 0 {
		ms = min(ms, b.BaseTimestamp())
	}
	if ms > 0 {
		c.oldestMs = min(c.oldestMs, ms)
	}
}

func (c *retentionCheck) noteSize(partitionBytes int64) { c.largest = max(c.largest, partitionBytes) }

// findings describes the limits that the records exceed, each only once.
func (c *retentionCheck) findings(now time.Time) (found []string) {
	if c.limitMs >= 0 && c.oldestMs < now.UnixMilli()-c.limitMs && !c.exceeded[retentionMsKey] {
		c.exceeded[retentionMsKey] = true
		found = append(found, fmt.Sprintf("records from %s on are older than %s=%d",
			time.UnixMilli(c.oldestMs).UTC().Format(time.RFC3339), retentionMsKey, c.limitMs))
	}
	if c.limitBytes >= 0 && c.largest > c.limitBytes && !c.exceeded[retentionBytesKey] {
		c.exceeded[retentionBytesKey] = true
		found = append(found, fmt.Sprintf("a partition of %s is larger than %s=%d", cli.BytesText(c.largest), retentionBytesKey, c.limitBytes))
	}
	return found
}

// checkFiles verifies all files of the backup and warns of records that retention will delete.
func (r *restorer) checkFiles(ctx context.Context) error {
	r.retention = make(map[string]*retentionCheck)
	for i := range r.manifest.Topics {
		t := &r.manifest.Topics[i]
		check := newRetentionCheck(r.defaults, r.finalConfigs(t))
		r.retention[t.Name] = check
		for _, p := range t.Partitions {
			var size int64
			for _, file := range p.Files {
				if ctx.Err() != nil {
					return ctx.Err()
				}
				err := r.store.Scan(file, func(b batch.Batch) {
					if b.NextOffset() > p.Start {
						size += int64(len(b))
						check.noteBatch(b)
					}
				})
				if err != nil {
					return fmt.Errorf("%w; 'chronik backup --check' names the intact backups", err)
				}
			}
			check.noteSize(size)
		}
		r.warnOfRetention(t)
	}
	return nil
}

// warnOfRetention reports the retention limits that a topic's records exceed.
func (r *restorer) warnOfRetention(t *archive.Topic) {
	for _, finding := range r.retention[t.Name].findings(time.Now()) {
		if r.opts.KeepExpired {
			text.Fprintf(r.out, "topic %q: %s; --keep-expired sets it to -1\n", r.opts.Prefix+t.Name, finding)
			continue
		}
		text.Fprintf(r.out, "warning: topic %q: %s, so retention will delete restored records; restore with --keep-expired to keep them\n",
			r.opts.Prefix+t.Name, finding)
	}
}
