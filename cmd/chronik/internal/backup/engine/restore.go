package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// RestoreOptions configure [PlanRestore].
type RestoreOptions struct {
	Name        string    // of the backup; empty selects the latest
	Topics      []string  // empty: all topics
	Prefix      string    // is prepended to the names of topics and groups
	DryRun      bool      // verify only
	KeepExpired bool      // disable retention limits that would delete restored records
	Progress    io.Writer // receives progress lines and warnings
}

// Plan is the part of a backup that a restore writes.
type Plan struct {
	opts     RestoreOptions
	store    *archive.Archive
	manifest *archive.Manifest
}

// Restored is the result of a restore in JSON output.
type Restored struct {
	Name         string `json:"name"`
	Topics       int    `json:"topics"`
	Partitions   int    `json:"partitions"`
	Groups       int    `json:"groups"`
	Records      int64  `json:"records"`
	Bytes        int64  `json:"bytes"`
	Renumbered   int    `json:"renumbered"`
	Users        int    `json:"users"`
	ACLs         int    `json:"rules"`
	Quotas       int    `json:"quotas"`
	Defaults     int    `json:"defaults"`
	GroupConfigs int    `json:"group_configs"`
}

// PlanRestore selects a backup in a directory, and the topics to restore from it.
func PlanRestore(dir string, o RestoreOptions) (*Plan, error) {
	store, names, err := openArchive(dir)
	if err != nil {
		return nil, err
	}
	name := names[len(names)-1]
	if o.Name != "" {
		if name = o.Name; !slices.Contains(names, name) {
			return nil, cli.Usagef("%s has no backup %q; it has %s", dir, name, strings.Join(names, ", "))
		}
	}
	c, err := store.Load(name)
	if err != nil {
		return nil, fmt.Errorf("%w; select an earlier backup with --copy", err)
	}
	var all []string
	for _, t := range c.Topics {
		all = append(all, t.Name)
	}
	for _, t := range o.Topics {
		if !slices.Contains(all, t) {
			err := fmt.Errorf("backup %s has no topic %q", name, t)
			if near := text.Nearest(t, all); near != "" {
				err = fmt.Errorf("%w, did you mean %q?", err, near)
			}
			return nil, err
		}
	}
	c.Topics = slices.DeleteFunc(c.Topics, func(t archive.Topic) bool { return !isSelected(o.Topics, t.Name) })
	for i := range c.Groups {
		g := &c.Groups[i]
		g.Offsets = slices.DeleteFunc(g.Offsets, func(at archive.Offset) bool { return !isSelected(o.Topics, at.Topic) })
	}
	c.Groups = slices.DeleteFunc(c.Groups, func(g archive.Group) bool { return len(g.Offsets) == 0 })
	if len(o.Topics) > 0 || o.Prefix != "" {
		c.Quotas, c.Defaults, c.GroupConfigs = nil, nil, nil
		c.Users, c.ACLs = nil, nil // They belong to a restore of the whole cluster.
	}
	o.Name = name
	return &Plan{o, store, c}, nil
}

// Restore writes a backup to a cluster, or resumes an interrupted restore of the same backup.
func Restore(ctx context.Context, client *kgo.Client, p *Plan) (Restored, error) {
	r := &restorer{cluster: newCluster(client, p.opts.Progress), Plan: *p, marker: "chronik-restore-" + p.opts.Name, groups: make(map[string]kadm.Offsets)}
	if err := r.prepare(ctx); err != nil {
		return Restored{}, err
	}
	s := summaryOf(p.opts.Name, p.manifest)
	if p.opts.DryRun {
		r.inherit(p.manifest.Defaults)
		for i := range p.manifest.Topics {
			r.reportPinned(&p.manifest.Topics[i])
		}
		return Restored{s.Name, s.Topics, s.Partitions, s.Groups, s.Records, s.Bytes, 0, s.Users, s.ACLs, s.Quotas, s.Defaults, s.GroupConfigs}, nil
	}
	err := r.run(ctx)
	return Restored{
		s.Name, s.Topics, s.Partitions, s.Groups, r.records, s.Bytes, r.renumbered,
		r.addedUsers, r.addedACLs, r.addedQuotas, r.addedDefaults, r.addedGroupConfigs,
	}, err
}

// restorer restores one backup.
type restorer struct {
	*cluster
	Plan
	// marker is a group that commits offset 0 for each topic that the restore creates. A resumed
	// restore recognizes its own topics by it.
	marker   string
	own      kadm.OffsetResponses
	producer kmsg.InitProducerIDResponse
	progress

	defaults  map[string]string          // what a new topic gets in the cluster; nil if unknown
	retention map[string]*retentionCheck // by the topic's name in the backup

	result     sync.Mutex              // guards the rest
	groups     map[string]kadm.Offsets // offsets to commit, by group
	records    int64
	renumbered int

	addedUsers, addedACLs, addedQuotas, addedDefaults, addedGroupConfigs int
}

// prepare checks for conflicts and corrupt files. It changes nothing.
func (r *restorer) prepare(ctx context.Context) error {
	topics, err := r.admin.ListTopics(ctx)
	if err != nil {
		return cli.KafkaError(err, "")
	}
	if err := r.refreshOwn(ctx); err != nil {
		return err
	}
	var taken []string
	for _, t := range r.manifest.Topics {
		if topics.Has(r.opts.Prefix+t.Name) && !r.created(t) {
			taken = append(taken, r.opts.Prefix+t.Name)
		}
	}
	if len(taken) > 0 {
		return fmt.Errorf("%s: %s; delete them, select others with --topic, or restore under other names with --prefix",
			verb(len(taken), "topic already exists", "topics already exist"), strings.Join(taken, ", "))
	}
	for _, g := range r.manifest.Groups {
		if _, err := cli.OffsetsBefore(ctx, r.client, r.opts.Prefix+g.Name); err != nil {
			return err
		}
	}
	if err := r.planConfigs(ctx); err != nil {
		return err
	}
	r.defaults = r.probeDefaults(ctx)
	return r.checkFiles(ctx)
}

// refreshOwn reads which topics this restore has created.
func (r *restorer) refreshOwn(ctx context.Context) (err error) {
	if r.own, err = r.admin.FetchOffsets(ctx, r.marker); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return cli.GroupError(r.marker, cli.Denied(err, cli.OnGroup(cli.ToRead, r.marker)))
	}
	return nil
}

// created reports whether an earlier run of the same restore has created a topic.
func (r *restorer) created(t archive.Topic) bool {
	o, ok := r.own.Lookup(r.opts.Prefix+t.Name, 0)
	return ok && o.At >= 0
}

func (r *restorer) run(ctx context.Context) error {
	resp, err := r.client.Request(ctx, kmsg.NewPtrInitProducerIDRequest())
	if err == nil {
		r.producer = *resp.(*kmsg.InitProducerIDResponse)
		err = kerr.ErrorForCode(r.producer.ErrorCode)
	}
	if err != nil {
		return cli.RequestError(err, cli.OnCluster(kmsg.ACLOperationIdempotentWrite))
	}
	var jobs []*filler
	for i := range r.manifest.Topics {
		t := &r.manifest.Topics[i]
		if err := r.createTopic(ctx, t); err != nil {
			return err
		}
		for p := range t.Partitions {
			jobs = append(jobs, &filler{restorer: r, topic: t, partition: int32(p)})
			r.all += t.Partitions[p].End - t.Partitions[p].Start
		}
	}
	end := r.report(r.out)
	err = eachOf(ctx, jobs, func(ctx context.Context, f *filler) error { return f.run(ctx) })
	end()
	if err != nil {
		return err
	}
	if err := r.addConfigs(ctx); err != nil {
		return err
	}
	for i := range r.manifest.Topics {
		if err := r.configure(ctx, &r.manifest.Topics[i]); err != nil {
			return err
		}
	}
	for _, g := range r.manifest.Groups {
		if err := r.commit(ctx, r.opts.Prefix+g.Name, r.groups[g.Name]); err != nil {
			return err
		}
	}
	if err := r.restoreQuotas(ctx); err != nil {
		return err
	}
	if err := r.restoreAccess(ctx); err != nil {
		return err
	}
	err = retry(ctx, func() error {
		_, err := r.admin.DeleteGroup(ctx, r.marker)
		return err
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return cli.GroupError(r.marker, cli.Denied(err, cli.OnGroup(cli.ToDelete, r.marker)))
	}
	return nil
}

// restoreConfigs returns the configs of a topic while it is being restored: nothing expires, all
// timestamps are accepted unchanged, and the largest batch fits.
func restoreConfigs(t *archive.Topic) map[string]string {
	const usual = 1 << 20
	largest := int64(0)
	for _, p := range t.Partitions {
		for _, f := range p.Files {
			largest = max(largest, f.Largest)
		}
	}
	configs := map[string]string{
		"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "message.timestamp.type": "CreateTime",
		"message.timestamp.before.max.ms": strconv.Itoa(math.MaxInt64), "message.timestamp.after.max.ms": strconv.Itoa(math.MaxInt64),
		// A recompressed batch can be somewhat larger.
		"max.message.bytes": strconv.FormatInt(min(max(2*usual, largest+largest/2), 64<<20), 10),
	}
	return configs
}

// createTopic creates and marks a topic, unless an earlier run has done so.
func (r *restorer) createTopic(ctx context.Context, t *archive.Topic) error {
	if r.created(*t) {
		return nil
	}
	configs := make(map[string]*string)
	for k, v := range t.Configs {
		configs[k] = &v
	}
	for k, v := range restoreConfigs(t) {
		configs[k] = &v
	}
	name := r.opts.Prefix + t.Name
	made, err := r.admin.CreateTopic(ctx, int32(len(t.Partitions)), -1, configs, name)
	if err != nil {
		return cli.TopicError(name, cli.Denied(err, cli.OnTopic(cli.ToCreate, name)), made.ErrMessage)
	}
	mark := make(kadm.Offsets)
	mark.AddOffset(name, 0, 0, -1)
	return r.commit(ctx, r.marker, mark)
}

// commit commits offsets of restored topics. It retries retriable error codes, because the group's
// coordinator may not know a new topic yet.
func (r *restorer) commit(ctx context.Context, group string, offsets kadm.Offsets) error {
	return retry(ctx, func() error {
		err := cli.CommitAll(ctx, r.admin, group, offsets)
		if _, coded := errors.AsType[*kerr.Error](err); err != nil && !coded {
			return finalError{err}
		}
		return err
	})
}

// configure replaces the temporary configs of a restored topic with its own.
func (r *restorer) configure(ctx context.Context, t *archive.Topic) error {
	r.warnOfRetention(t) // Records may have expired while the topic was filled.
	r.reportPinned(t)
	var ops []kadm.AlterConfig
	final, keys := r.finalConfigs(t), restoreConfigs(t)
	maps.Copy(keys, pinned(t, r.defaults))
	for k := range keys {
		op := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k}
		if v, ok := final[k]; ok {
			op.Op, op.Value = kadm.SetConfig, &v
		}
		if r.opts.KeepExpired && r.retention[t.Name].exceeded[k] {
			continue // It stays at -1.
		}
		ops = append(ops, op)
	}
	name := r.opts.Prefix + t.Name
	answers, err := r.admin.AlterTopicConfigs(ctx, ops, name)
	if err != nil {
		return cli.TopicError(name, cli.Denied(err, cli.OnTopic(cli.ToAlterConfigs, name)), "")
	}
	for _, a := range answers {
		if a.Err != nil {
			return cli.TopicError(name, cli.Denied(a.Err, cli.OnTopic(cli.ToAlterConfigs, name)), a.ErrMessage)
		}
	}
	return nil
}

func verb(n int, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}
