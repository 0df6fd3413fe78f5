package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

type restoreFlags struct {
	cli.ClientFlags
	name   string
	topics []string
	prefix string
	dryRun bool

	keepExpired bool
}

// RestoreCommand returns the restore command.
func RestoreCommand() *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use: "restore DIR", Short: "Restore topics and groups from a backup", GroupID: cli.GroupClient,
		Long: `Restore the latest backup in a directory, or an earlier one: topics with their
configurations and records, and the offsets of consumer groups. All files are
verified first; nothing is written if one is corrupt.

A restore of all topics includes users and ACLs (see 'chronik acl'). Existing users
keep their passwords, and ACLs are added to the existing ones. Other users need a
cluster that was started with the bundle of the original one.

The topics must not exist. They get new IDs and the cluster's default replication
factor. Records keep their order, keys, headers and timestamps, but are numbered
from 0 without gaps; groups resume at the same records. Applications that store
offsets elsewhere must look them up again, by timestamp for example. Do not use
the topics before the command exits. Run it again to resume after an interruption.

Records keep their timestamps, so retention deletes old ones soon after a restore.
The command warns before it writes if retention.ms or retention.bytes will delete
records. --keep-expired sets those limits to -1 in the affected topics.

--json prints an object with name, topics, partitions, groups, records, bytes, users
and rules, and renumbered, the partitions in which records have other offsets than
before.`,
		Example: `  chronik restore /backup/chronik
  chronik restore /backup/chronik --topic orders --prefix restored-   beside the one that is there
  chronik restore /backup/chronik --copy 2026-12-24T02-00-00Z         an earlier one
  chronik restore /backup/chronik --keep-expired                      also records beyond retention
  chronik restore /backup/chronik --dry-run`,
		Args: cli.OneArg("directory"),
		RunE: func(cmd *cobra.Command, a []string) error { return f.run(cmd, a[0]) },
	}
	f.Add(cmd, "print what was restored as JSON")
	fl := cmd.Flags()
	fl.StringVar(&f.name, "copy", "", "which copy, as 'chronik backup DIR --list' names it (default: the latest)")
	fl.StringSliceVarP(&f.topics, "topic", "t", nil, "only these topics")
	fl.StringVar(&f.prefix, "prefix", "", "put this before the names of topics and groups")
	fl.BoolVar(&f.dryRun, "dry-run", false, "restore nothing, only show what would be")
	fl.BoolVar(&f.keepExpired, "keep-expired", false, "turn retention off in topics where it would delete restored records")
	return cmd
}

// Restored is what a restore has brought back, in JSON output.
type Restored struct {
	Name       string `json:"name"`
	Topics     int    `json:"topics"`
	Partitions int    `json:"partitions"`
	Groups     int    `json:"groups"`
	Records    int64  `json:"records"`
	Bytes      int64  `json:"bytes"`
	Renumbered int    `json:"renumbered"`
	Users      int    `json:"users"`
	Rules      int    `json:"rules"`
}

// choose returns the copy to restore, with the topics that are asked for.
func (f *restoreFlags) choose(dir string) (*archive.Archive, string, *archive.Copy, error) {
	store, names, err := Copies(dir)
	if err != nil {
		return nil, "", nil, err
	}
	name := names[len(names)-1]
	if f.name != "" {
		if name = f.name; !slices.Contains(names, name) {
			return nil, "", nil, cli.Usagef("%s has no copy %q; it has %s", dir, name, strings.Join(names, ", "))
		}
	}
	c, err := store.Load(name)
	if err != nil {
		return nil, "", nil, fmt.Errorf("%w; --copy names an earlier one", err)
	}
	var all []string
	for _, t := range c.Topics {
		all = append(all, t.Name)
	}
	for _, t := range f.topics {
		if !slices.Contains(all, t) {
			err := fmt.Errorf("copy %s has no topic %q", name, t)
			if near := text.Nearest(t, all); near != "" {
				err = fmt.Errorf("%w, did you mean %q?", err, near)
			}
			return nil, "", nil, err
		}
	}
	c.Topics = slices.DeleteFunc(c.Topics, func(t archive.Topic) bool { return !isSelected(f.topics, t.Name) })
	for i := range c.Groups {
		g := &c.Groups[i]
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o archive.Offset) bool { return !isSelected(f.topics, o.Topic) })
	}
	c.Groups = slices.DeleteFunc(c.Groups, func(g archive.Group) bool { return len(g.Offsets) == 0 })
	if len(f.topics) > 0 || f.prefix != "" {
		c.Users, c.Rules = nil, nil // they are of a whole cluster
	}
	return store, name, c, nil
}

func (f *restoreFlags) run(cmd *cobra.Command, dir string) error {
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	store, name, c, err := f.choose(dir)
	if err != nil {
		return err
	}
	client, err := f.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	r := &Restorer{
		Partitions: NewPartitions(client, cmd.ErrOrStderr()), store: store, Copy: c, Prefix: f.prefix, Marker: "chronik-restore-" + name,
		groups: make(map[string]kadm.Offsets), keepExpired: f.keepExpired,
	}
	s := summaryOf(name, c)
	if err := r.prepare(ctx); err != nil {
		return r.explain(ctx, err)
	}
	if f.dryRun {
		if f.JSON {
			would := Restored{Name: name, Topics: s.Topics, Partitions: s.Partitions, Groups: s.Groups, Records: s.Records, Bytes: s.Bytes, Users: s.Users, Rules: s.Rules}
			return cli.PrintJSON(cmd.OutOrStdout(), would)
		}
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "copy %s is sound and would bring back %s\n", name, s.contents())
		return err
	}
	if err := r.run(ctx); err != nil {
		return r.explain(ctx, err)
	}
	result := Restored{name, s.Topics, s.Partitions, s.Groups, r.records, s.Bytes, r.renumbered, r.addedUsers, r.addedRules}
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), result)
	}
	s.Records, s.Users, s.Rules = r.records, r.addedUsers, r.addedRules
	fmt.Fprintf(cmd.OutOrStdout(), "restored from copy %s: %s\n", name, s.contents())
	if r.renumbered > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "in %s records have other offsets than before; the groups go on at the same records\n", cli.Count(r.renumbered, "partition"))
	}
	return nil
}

// Restorer brings one copy back.
type Restorer struct {
	*Partitions
	store  *archive.Archive
	Copy   *archive.Copy
	Prefix string
	// Marker is a group that has committed offset 0 for each topic that this copy's restore has
	// made: so one that was broken off knows its own.
	Marker   string
	own      kadm.OffsetResponses
	producer kmsg.InitProducerIDResponse
	copied

	keepExpired bool
	retention   map[string]*retentionCheck // by the topic's name in the backup

	result     sync.Mutex              // guards the rest
	groups     map[string]kadm.Offsets // what they commit
	records    int64
	renumbered int

	addedUsers, addedRules int
}

func (r *Restorer) explain(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	return err
}

// prepare finds everything that would stop the restore later. It changes nothing.
func (r *Restorer) prepare(ctx context.Context) error {
	topics, err := r.admin.ListTopics(ctx)
	if err != nil {
		return cli.KafkaError(err, "")
	}
	if r.own, err = r.admin.FetchOffsets(ctx, r.Marker); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return cli.GroupError(r.Marker, cli.Denied(err, cli.OnGroup(cli.ToRead, r.Marker)))
	}
	var taken []string
	for _, t := range r.Copy.Topics {
		if topics.Has(r.Prefix+t.Name) && !r.made(t) {
			taken = append(taken, r.Prefix+t.Name)
		}
	}
	if len(taken) > 0 {
		return fmt.Errorf("%s there already: %s; delete them, choose others with --topic, or restore beside them with --prefix",
			verb(len(taken), "topic is", "topics are"), strings.Join(taken, ", "))
	}
	for _, g := range r.Copy.Groups {
		if _, err := cli.OffsetsBefore(ctx, r.admin, r.Prefix+g.Name); err != nil {
			return err
		}
	}
	return r.checkFiles(ctx)
}

// made tells if an earlier run of the same restore has made a topic.
func (r *Restorer) made(t archive.Topic) bool {
	o, ok := r.own.Lookup(r.Prefix+t.Name, 0)
	return ok && o.At >= 0
}

func (r *Restorer) run(ctx context.Context) error {
	answer, err := r.client.Request(ctx, kmsg.NewPtrInitProducerIDRequest())
	if err == nil {
		r.producer = *answer.(*kmsg.InitProducerIDResponse)
		err = kerr.ErrorForCode(r.producer.ErrorCode)
	}
	if err != nil {
		return cli.KafkaError(cli.Denied(err, cli.OnCluster(kmsg.ACLOperationIdempotentWrite)), "")
	}
	var jobs []*filling
	for i := range r.Copy.Topics {
		t := &r.Copy.Topics[i]
		if err := r.Create(ctx, t); err != nil {
			return err
		}
		for p := range t.Partitions {
			jobs = append(jobs, &filling{Restorer: r, topic: t, partition: int32(p)})
			r.all += t.Partitions[p].End - t.Partitions[p].Start
		}
	}
	end := r.report(r.notes)
	err = eachOf(ctx, jobs, func(ctx context.Context, f *filling) error { return f.run(ctx) })
	end()
	if err != nil {
		return err
	}
	for i := range r.Copy.Topics {
		if err := r.configure(ctx, &r.Copy.Topics[i]); err != nil {
			return err
		}
	}
	for _, g := range r.Copy.Groups {
		if err := r.commit(ctx, r.Prefix+g.Name, r.groups[g.Name]); err != nil {
			return err
		}
	}
	if err := r.secure(ctx); err != nil {
		return err
	}
	err = persist(ctx, func() error {
		_, err := r.admin.DeleteGroup(ctx, r.Marker)
		return err
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return cli.GroupError(r.Marker, cli.Denied(err, cli.OnGroup(cli.ToDelete, r.Marker)))
	}
	return nil
}

// meanwhile returns the configurations that a topic has while it is filled: nothing expires, all
// times are taken as they are, and the largest batch fits.
func meanwhile(t *archive.Topic) map[string]string {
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
		// What is compressed again may get somewhat larger.
		"max.message.bytes": strconv.FormatInt(min(max(2*usual, largest+largest/2), 64<<20), 10),
	}
	return configs
}

// Create makes a topic, unless an earlier run has.
func (r *Restorer) Create(ctx context.Context, t *archive.Topic) error {
	if r.made(*t) {
		return nil
	}
	configs := make(map[string]*string)
	for k, v := range t.Configs {
		configs[k] = &v
	}
	for k, v := range meanwhile(t) {
		configs[k] = &v
	}
	name := r.Prefix + t.Name
	made, err := r.admin.CreateTopic(ctx, int32(len(t.Partitions)), -1, configs, name)
	if err != nil {
		return cli.TopicError(name, cli.Denied(err, cli.OnTopic(cli.ToCreate, name)), made.ErrMessage)
	}
	mark := make(kadm.Offsets)
	mark.AddOffset(name, 0, 0, -1)
	return r.commit(ctx, r.Marker, mark)
}

// commit commits offsets of restored topics. It retries retriable error codes, because the group's
// coordinator may not know a new topic yet.
func (r *Restorer) commit(ctx context.Context, group string, offsets kadm.Offsets) error {
	return persist(ctx, func() error {
		err := cli.CommitAll(ctx, r.admin, group, offsets)
		if _, coded := errors.AsType[*kerr.Error](err); err != nil && !coded {
			return finalError{err}
		}
		return err
	})
}

// configure gives a topic that is filled its own configurations.
func (r *Restorer) configure(ctx context.Context, t *archive.Topic) error {
	r.warnOfRetention(t) // Records may have expired while the topic was filled.
	var ops []kadm.AlterConfig
	for k := range meanwhile(t) {
		op := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k}
		if v, ok := t.Configs[k]; ok {
			op.Op, op.Value = kadm.SetConfig, &v
		}
		if r.keepExpired && r.retention[t.Name].exceeded[k] {
			continue // It stays at -1.
		}
		ops = append(ops, op)
	}
	name := r.Prefix + t.Name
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
