package experiment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/chaos/history"
	"chronik/chaos/workload"
)

// backups backs up the keyed and transactional topics while clients write, restores each backup
// beside them, and compares the result with the history. All backups share a directory, so all but
// the first are incremental. One runs at a time.
type backups struct {
	keyed   *keyed
	txns    *transactions // nil without
	binary  string
	dir     string
	flags   []string // that reach the cluster
	env     []string
	limit   time.Duration // of one backup with its restore and check
	logf    func(string, ...any)
	started int
	cancel  context.CancelFunc // of the latest one
	done    chan struct{}      // closed when the latest one has ended
}

// backupTries is how often the final backup is tried. On a busy machine an election can fail one.
const backupTries = 3

// startBackup starts a backup in the background. Faults may make it fail, but not make it wrong.
func (r *runner) startBackup() error {
	if r.backups == nil {
		flags, env := r.access.Command()
		r.backups = &backups{
			keyed: r.keyed, txns: r.txns, binary: r.opts.Binary, dir: filepath.Join(r.opts.Dir, "backups"),
			flags: append(flags, "--bootstrap", strings.Join(r.target.Seeds, ",")), env: env,
			limit: time.Duration(r.s.Limits.Recover), logf: r.opts.Logf,
		}
	} else if !closed(r.backups.done) {
		return skipped{errors.New("the previous backup is still being checked")}
	}
	b, done := r.backups, make(chan struct{})
	ctx, cancel := context.WithCancel(r.ctx)
	b.cancel, b.done = cancel, done
	go func() {
		defer close(done)
		defer cancel()
		if err := b.run(ctx); err != nil && ctx.Err() == nil {
			b.logf("backup %d was not checked: %v", b.started, err)
		}
	}()
	return nil
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// finalBackup requires that a backup of the healed cluster succeeds while the clients still write.
func (r *runner) finalBackup(ctx context.Context) {
	if r.backups == nil || r.stuck() {
		return
	}
	<-r.backups.done
	var err error
	for range backupTries {
		if err = r.backups.run(ctx); err == nil || ctx.Err() != nil {
			return
		}
		r.opts.Logf("backup %d was not checked: %v", r.backups.started, err)
	}
	r.violate(history.Stuck, "backup and restore failed %d times on the healed cluster: %v", backupTries, err)
}

func (b *backups) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.limit)
	defer cancel()
	b.started++
	topics := b.keyed.target.Names()
	if b.txns != nil {
		topics = slices.Concat(topics, b.txns.input.Names(), b.txns.copies.Names())
	}
	backup := history.Backup{Began: b.keyed.h.Now()}
	if err := b.command(ctx, "backup", "--keep", "2", "--topic", strings.Join(topics, ",")); err != nil {
		return err
	}
	backup.Ended = b.keyed.h.Now()
	cl, err := b.keyed.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	prefix := fmt.Sprintf("restored-%d-", b.started)
	defer b.remove(ctx, cl, prefix, topics)
	if err := b.command(ctx, "restore", "--prefix", prefix); err != nil {
		return err
	}
	violations, err := confirmed(func() ([]history.Violation, error) { return b.check(ctx, cl, prefix, backup) })
	b.keyed.found.add(fmt.Sprintf("backup %d", b.started), violations)
	if err == nil {
		b.logf("backup %d was restored and checked", b.started)
	}
	return err
}

// command runs 'chronik backup' or 'chronik restore'.
func (b *backups) command(ctx context.Context, name string, flags ...string) error {
	cmd := exec.CommandContext(ctx, b.binary, slices.Concat([]string{name, b.dir}, flags, b.flags)...)
	cmd.Env = append(os.Environ(), b.env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("chronik %s: %w: %s", name, err, ends(string(out)))
	}
	return nil
}

// check compares the restored topics and the restored group with the history.
func (b *backups) check(ctx context.Context, cl *kgo.Client, prefix string, backup history.Backup) ([]history.Violation, error) {
	logs, err := readRestored(ctx, cl, prefix, b.keyed.target)
	if err != nil {
		return nil, err
	}
	backup.Records = make(map[history.Partition][]history.Record)
	for p, records := range logs {
		backup.Records[p] = keyedRecords(records)
	}
	violations := b.keyed.h.CheckBackup(backup)
	if b.txns == nil {
		return violations, nil
	}
	ahead, err := b.checkProgress(ctx, cl, prefix)
	return append(ahead, violations...), err
}

// checkProgress checks that the copiers' restored offsets are not ahead of their restored output.
func (b *backups) checkProgress(ctx context.Context, cl *kgo.Client, prefix string) ([]history.Violation, error) {
	input, err := readRestoredValues(ctx, cl, prefix, b.txns.input)
	if err != nil {
		return nil, err
	}
	copies, err := readRestoredValues(ctx, cl, prefix, b.txns.copies)
	if err != nil {
		return nil, err
	}
	fetched, err := kadm.NewClient(cl).FetchOffsets(ctx, prefix+b.txns.group)
	if err = errors.Join(err, fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, err
	}
	if len(fetched) == 0 { // the copiers commit before the first fault
		return []history.Violation{{Kind: history.CommitBack, Detail: "the offsets of group " + b.txns.group + " were not restored"}}, nil
	}
	offsets := make(map[history.Partition]int64)
	fetched.Each(func(o kadm.OffsetResponse) {
		offsets[history.Partition{Topic: strings.TrimPrefix(o.Topic, prefix), Index: o.Partition}] = o.At
	})
	return history.CheckProgress(input, copies, offsets), nil
}

// readRestored reads the restored topics of a target from their leaders. The result has the original names.
func readRestored(ctx context.Context, cl *kgo.Client, prefix string, t *workload.Target) (map[history.Partition][]*kgo.Record, error) {
	logs := make(map[history.Partition][]*kgo.Record)
	for _, name := range t.Names() {
		err := eachReplica(ctx, cl, prefix+name, func(r *workload.Replica) error {
			if !r.Leader {
				return nil
			}
			log, err := r.AsLeader().Read(ctx, cl)
			logs[history.Partition{Topic: name, Index: r.Index}] = log.Records
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return logs, nil
}

func readRestoredValues(ctx context.Context, cl *kgo.Client, prefix string, t *workload.Target) (map[history.Partition][]history.Entry, error) {
	logs, err := readRestored(ctx, cl, prefix, t)
	if err != nil {
		return nil, err
	}
	out := make(map[history.Partition][]history.Entry)
	for p, records := range logs {
		out[p] = nil
		for _, rec := range records {
			v, err := history.ParseValue(string(rec.Value))
			if err != nil {
				return nil, fmt.Errorf("%s%v offset %d: %w", prefix, p, rec.Offset, err)
			}
			out[p] = append(out[p], history.Entry{Offset: rec.Offset, Value: v})
		}
	}
	return out, nil
}

// remove deletes the restored topics. Those that a fault leaves behind only take disk space.
func (b *backups) remove(ctx context.Context, cl *kgo.Client, prefix string, topics []string) {
	var restored []string
	for _, name := range topics {
		restored = append(restored, prefix+name)
	}
	if _, err := kadm.NewClient(cl).DeleteTopics(ctx, restored...); err != nil {
		b.keyed.refused.add(err)
	}
}
