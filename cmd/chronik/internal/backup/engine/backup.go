package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/wal/vfs"
)

// BackupOptions configure [Backup].
type BackupOptions struct {
	Topics   []string  // empty: all topics, with users and ACLs
	Keep     int       // number of backups to keep in the directory; 0 keeps all
	Progress io.Writer // receives progress lines and warnings
}

// Backup adds a backup of a cluster to a directory.
func Backup(ctx context.Context, client *kgo.Client, dir string, o BackupOptions) (s Summary, err error) {
	store, err := archive.OpenToWrite(vfs.OS(), dir)
	if err != nil {
		return s, err
	}
	defer store.Close() //nolint:errcheck // it only releases the lock
	c := &copier{cluster: newCluster(client, o.Progress), store: store, only: o.Topics}
	if err := c.run(ctx); err != nil {
		if vfs.IsFull(err) {
			return s, fmt.Errorf("the disk of %s is full: %w; earlier backups are intact; free disk space and run the command again to resume", dir, err)
		}
		return s, err
	}
	removed, err := store.Trim(o.Keep)
	if err != nil {
		return s, fmt.Errorf("the backup is complete, but removing obsolete files failed: %w", err)
	}
	s = summaryOf(c.name, c.manifest)
	s.Removed = removed
	for file := range c.manifest.Files() {
		if strings.HasPrefix(file.Path, c.name) {
			s.NewBytes += file.Bytes
		}
	}
	return s, nil
}

// checkpointInterval is the minimum time between two saves of the unfinished manifest.
const checkpointInterval = 5 * time.Second

// isSelected reports whether list contains name. An empty list selects everything.
func isSelected(list []string, name string) bool {
	return len(list) == 0 || slices.Contains(list, name)
}

// restartError makes a backup list the topics again and find a new cut. What was copied is kept.
type restartError struct{ cause error }

func (e *restartError) Error() string { return e.cause.Error() }
func (e *restartError) Unwrap() error { return e.cause }

// copier makes one backup.
//
// It first copies each partition up to its last stable offset, which takes most of the time. Then it
// reads the group offsets, finds a [cut], and copies the remainder. In this order the cut includes all
// output of the input that groups have consumed, and compaction has little time to pass the cut.
type copier struct {
	*cluster
	store *archive.Archive
	only  []string // topics; all if empty

	name     string // of the backup
	previous *archive.Manifest
	jobs     []*job // one for each partition, in the order of manifest.Topics

	mu       sync.Mutex
	manifest *archive.Manifest // guarded by mu while partitions are copied
	last     time.Time         // when the unfinished manifest was saved
}

func (c *copier) run(ctx context.Context) (err error) {
	if c.previous, err = c.store.Latest(); err != nil {
		return err
	}
	c.manifest = &archive.Manifest{Began: time.Now().UTC().Truncate(time.Second)}
	if err := c.findTopics(ctx); err != nil {
		return err
	}
	if len(c.only) == 0 {
		if err := c.copyAccess(ctx); err != nil {
			return err
		}
		if err := c.copyQuotas(ctx); err != nil {
			return err
		}
		if err := c.copyConfigs(ctx); err != nil {
			return err
		}
		if err := c.warnOfHiddenTopics(ctx); err != nil {
			return err
		}
	}
	if c.name, err = c.store.Begin(c.manifest.Began); err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		err = c.attempt(ctx)
		if _, restart := errors.AsType[*restartError](err); !restart || attempt == copyAttempts {
			break
		}
		if err = runtime.Sleep(ctx, cli.RetryPause); err == nil {
			err = c.findTopics(ctx)
		}
		if err != nil {
			break
		}
	}
	if err != nil {
		return errors.Join(err, c.store.Checkpoint(c.name, c.manifest))
	}
	c.manifest.Ended = time.Now().UTC().Truncate(time.Second)
	return c.store.Finish(c.name, c.manifest)
}

func (c *copier) attempt(ctx context.Context) error {
	if err := c.copyStable(ctx); err != nil {
		return err
	}
	cutter := newCutter(c, c.out)
	if err := cutter.awaitCommits(ctx); err != nil { // Their group offsets are pending until then.
		return err
	}
	var groups []archive.Group
	if err := retry(ctx, func() (err error) { groups, err = c.groups(ctx); return err }); err != nil {
		return err
	}
	if err := c.findTopics(ctx); err != nil { // Transactions may have written to new partitions.
		return err
	}
	starts, err := c.offsetsOfAll(ctx, earliestOffset, fetchUncommitted)
	if err != nil {
		return err
	}
	found, err := cutter.find(ctx)
	if err != nil {
		return err
	}
	err = c.each(ctx, found.ends, func(ctx context.Context, j *job) error {
		if j.next == j.start {
			j.advance(starts[j.key])
		}
		return j.copyRest(ctx, found)
	})
	if err != nil {
		return err
	}
	for _, t := range c.manifest.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.End = max(p.End, found.ends[cli.PartitionKey{Topic: t.Name, Partition: int32(i)}])
		}
	}
	c.manifest.Groups = c.within(groups)
	return nil
}

// copyStable copies all partitions up to their last stable offsets.
func (c *copier) copyStable(ctx context.Context) error {
	stable, err := c.offsetsOfAll(ctx, latestOffset, fetchCommitted)
	if err != nil {
		return err
	}
	starts, err := c.offsetsOfAll(ctx, earliestOffset, fetchUncommitted)
	if err != nil {
		return err
	}
	for _, j := range c.jobs {
		j.advance(starts[j.key])
	}
	return c.each(ctx, stable, func(ctx context.Context, j *job) error { return j.copyStable(ctx, stable[j.key]) })
}

// each runs do for all jobs, those of compacted topics first, and reports the progress towards ends.
func (c *copier) each(ctx context.Context, ends offsetMap, do func(context.Context, *job) error) error {
	var done progress
	var compacted, others []*job
	for _, j := range c.jobs {
		j.backup, j.progress = c.name, &done
		done.all += max(0, ends[j.key]-j.next)
		if j.compacted {
			compacted = append(compacted, j)
		} else {
			others = append(others, j)
		}
	}
	defer done.report(c.out)()
	return eachOf(ctx, append(compacted, others...), do)
}

// publish records the files of a job in the manifest.
func (c *copier) publish(j *job, p *archive.Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*p = j.manifest()
	if time.Since(c.last) > checkpointInterval {
		c.last = time.Now()
		c.store.Checkpoint(c.name, c.manifest) //nolint:errcheck // It only saves time after a crash, and the next file finds a failing disk.
	}
}

// groups returns all groups with their committed offsets.
func (c *copier) groups(ctx context.Context) ([]archive.Group, error) {
	listed, err := c.admin.ListGroups(ctx)
	if err != nil {
		return nil, fmt.Errorf("groups: %w", cli.KafkaError(err, ""))
	}
	groups := []archive.Group{}
	for _, name := range listed.Groups() {
		offsets, err := c.admin.FetchOffsets(ctx, name)
		if errors.Is(err, kerr.GroupIDNotFound) {
			continue // It was deleted after the listing.
		}
		if err != nil {
			return nil, cli.GroupError(name, cli.Denied(err, cli.OnGroup(cli.ToDescribe, name)))
		}
		g := archive.Group{Name: name}
		for _, o := range offsets.Sorted() {
			if o.Err != nil {
				return nil, cli.GroupError(name, cli.Denied(o.Err, cli.OnGroup(cli.ToDescribe, name)))
			}
			if o.At >= 0 {
				g.Offsets = append(g.Offsets, archive.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.At, Metadata: o.Metadata})
			}
		}
		groups = append(groups, g)
	}
	return groups, nil
}

// within limits the offsets of groups to the topics and the end offsets of the backup.
func (c *copier) within(groups []archive.Group) []archive.Group {
	topics := make(map[string]*archive.Topic)
	for i := range c.manifest.Topics {
		topics[c.manifest.Topics[i].Name] = &c.manifest.Topics[i]
	}
	kept := []archive.Group{}
	for _, g := range groups {
		offsets := []archive.Offset{}
		for _, o := range g.Offsets {
			if t := topics[o.Topic]; t != nil && int(o.Partition) < len(t.Partitions) {
				o.Offset = min(o.Offset, t.Partitions[o.Partition].End)
				offsets = append(offsets, o)
			}
		}
		if g.Offsets = offsets; len(offsets) > 0 {
			kept = append(kept, g)
		}
	}
	return kept
}

// findTopics lists the topics with their configurations and gives each partition a job. Partitions
// that had one keep it.
func (c *copier) findTopics(ctx context.Context) error {
	var topics []archive.Topic
	if err := retry(ctx, func() (err error) { topics, err = c.describeTopics(ctx); return err }); err != nil {
		return err
	}
	if len(topics) == 0 {
		return errors.New("there is no topic to back up, or none that the user may describe")
	}
	before := make(map[cli.PartitionKey]*job, len(c.jobs))
	for _, j := range c.jobs {
		before[j.key] = j
	}
	first := c.jobs == nil
	c.manifest.Topics, c.jobs = topics, nil
	for i := range topics {
		t := &topics[i]
		for index := range t.Partitions {
			key, p := cli.PartitionKey{Topic: t.Name, Partition: int32(index)}, &t.Partitions[index]
			j := before[key]
			if j == nil || j.topicID != t.ID {
				j = &job{key: key, topicID: t.ID, store: c.store, out: c.out}
			}
			if first {
				j.inherit(previousFiles(c.previous, t, index))
			}
			j.compacted, j.publish = t.Compacted, func() { c.publish(j, p) }
			j.fetch = c.fetcher(key, t.ID, t.Compacted)
			*p, c.jobs = j.manifest(), append(c.jobs, j)
		}
	}
	return nil
}

// previousFiles returns the files of a partition in the previous backup. Compacted topics are copied
// in full, so that their backups do not keep values that the cluster has removed.
func previousFiles(previous *archive.Manifest, t *archive.Topic, partition int) []archive.File {
	if previous == nil || t.Compacted {
		return nil
	}
	for _, f := range previous.Topics {
		if f.Name == t.Name && f.ID == t.ID && !f.Compacted && partition < len(f.Partitions) {
			return f.Partitions[partition].Files
		}
	}
	return nil
}

// describeTopics returns the topics to copy, sorted by name and with empty partitions.
func (c *copier) describeTopics(ctx context.Context) (topics []archive.Topic, err error) {
	meta, err := c.metadata(ctx, c.only...)
	if err != nil {
		return nil, cli.KafkaError(err, "")
	}
	if meta.ClusterID != nil {
		c.manifest.ClusterID = *meta.ClusterID
	}
	var names []string
	for _, t := range meta.Topics {
		if t.Topic == nil || t.IsInternal {
			continue
		}
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			return nil, finalError{cli.TopicError(*t.Topic, err, "")}
		case err != nil:
			return nil, cli.TopicError(*t.Topic, cli.Denied(err, cli.OnTopic(cli.ToRead, *t.Topic)), "")
		}
		names = append(names, *t.Topic)
		topics = append(topics, archive.Topic{
			Name: *t.Topic, ID: cli.TopicID(t.TopicID), Partitions: make([]archive.Partition, len(t.Partitions)),
			Configs: make(map[string]string), Inherited: make(map[string]string),
		})
	}
	slices.SortFunc(topics, func(a, b archive.Topic) int { return strings.Compare(a.Name, b.Name) })
	configs, err := c.admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, c.configsError(ctx, names, err)
	}
	for i := range topics {
		t := &topics[i]
		described, err := configs.On(t.Name, nil)
		if err = errors.Join(err, described.Err); err != nil {
			return nil, cli.TopicError(t.Name, cli.Denied(err, cli.OnTopic(cli.ToDescribeConfigs, t.Name)), "")
		}
		for _, kv := range described.Configs {
			if kv.Source == kmsg.ConfigSourceDynamicTopicConfig && kv.Value != nil {
				t.Configs[kv.Key] = *kv.Value
			} else if kv.Value != nil && isInherited(kv.Key, *kv.Value) {
				t.Inherited[kv.Key] = *kv.Value
			}
			t.Compacted = t.Compacted || kv.Key == "cleanup.policy" && strings.Contains(kv.MaybeValue(), "compact")
		}
	}
	return topics, nil
}

// configsError explains a failure to describe the configurations of topics. The client library
// does not report which topic was denied, so they are requested again one by one.
func (c *copier) configsError(ctx context.Context, names []string, err error) error {
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return cli.KafkaError(err, "")
	}
	for _, name := range names {
		if _, err := c.admin.DescribeTopicConfigs(ctx, name); errors.Is(err, kerr.TopicAuthorizationFailed) {
			return cli.Denied(err, cli.OnTopic(cli.ToDescribeConfigs, name))
		}
	}
	return cli.Denied(err, cli.OnTopic(cli.ToDescribeConfigs))
}
