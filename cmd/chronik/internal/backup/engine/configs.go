package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// The cluster's defaults and the configurations of groups are optional, like ACLs. No record depends
// on them: see inherited.go.

func groupResource(name string) cli.ConfigResource {
	return cli.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: name}
}

// copyConfigs adds the cluster's defaults and the configurations of groups to the backup.
func (c *copier) copyConfigs(ctx context.Context) error {
	err := retry(ctx, func() (err error) {
		c.manifest.Defaults, err = cli.OwnConfig(ctx, c.client, cli.ClusterDefaults)
		return err
	})
	if errors.Is(err, kerr.InvalidRequest) { // The release has no defaults.
		return nil
	}
	if err == nil {
		err = retry(ctx, func() error { return c.copyGroupConfigs(ctx) })
	}
	return c.skipIfUnavailable("cluster defaults and group configurations", err)
}

func (c *copier) copyGroupConfigs(ctx context.Context) error {
	names, err := cli.ListConfigResources(ctx, c.client, kmsg.ConfigResourceTypeGroupConfig)
	if errors.Is(err, kerr.UnsupportedVersion) {
		return nil
	}
	c.manifest.GroupConfigs = make(map[string]map[string]string)
	for _, name := range names {
		switch own, err := cli.OwnConfig(ctx, c.client, groupResource(name)); {
		case errors.Is(err, kerr.GroupAuthorizationFailed):
			text.Fprintf(c.out, "without the configuration of %s\n", cli.ErrorLine(err))
		case err != nil:
			return err
		case len(own) > 0:
			c.manifest.GroupConfigs[name] = own
		}
	}
	return err
}

// planConfigs removes from the manifest the defaults and group configurations that cannot or must
// not be restored, and reports them.
func (r *restorer) planConfigs(ctx context.Context) error {
	m := r.manifest
	if len(m.Defaults)+len(m.GroupConfigs) == 0 {
		return nil
	}
	var there map[string]string
	var topics, groups []string
	err := retry(ctx, func() (err error) {
		if err = r.requireConfigLevel(ctx); err != nil {
			return err
		}
		if there, err = cli.OwnConfig(ctx, r.client, cli.ClusterDefaults); err != nil {
			return err
		}
		if groups, err = cli.ListConfigResources(ctx, r.client, kmsg.ConfigResourceTypeGroupConfig); err != nil {
			return err
		}
		topics, err = cli.ListConfigResources(ctx, r.client, kmsg.ConfigResourceTypeTopic)
		return err
	})
	if err != nil {
		m.Defaults, m.GroupConfigs = nil, nil
		return r.skipIfUnavailable("cluster defaults and group configurations", err)
	}
	for _, name := range groups {
		delete(m.GroupConfigs, name)
	}
	inUse, inherited := r.hasOtherTopics(topics), topicconfig.Inherited(maps.All(there))
	skipped := make(map[string]string)
	for name, value := range m.Defaults {
		k, _ := topicconfig.LookupBroker(name)
		_, inOtherUnit := inherited[k.Topic]
		if present, has := there[name]; has || inOtherUnit || inUse {
			if delete(m.Defaults, name); !has || present != value {
				skipped[name] = value
			}
		}
	}
	if len(skipped) > 0 {
		why := "the cluster has its own"
		if inUse {
			why = "they would apply to the cluster's other topics"
		}
		text.Fprintf(r.out, "without cluster defaults, because %s; to set them, run 'chronik config set %s'\n", why, pairsText(skipped))
	}
	return nil
}

// requireConfigLevel fails unless the cluster is a Chronik cluster that stores configurations. In
// Kafka, a broker's own settings can override a default without a trace in DescribeConfigs.
func (c *cluster) requireConfigLevel(ctx context.Context) error {
	versions, err := cli.APIVersions(ctx, c.client)
	if err != nil {
		return err
	}
	for _, f := range versions.FinalizedFeatures {
		if f.Name == "chronik.level" && f.MaxVersionLevel >= metafsm.ConfigLevel {
			return nil
		}
	}
	return cli.KafkaError(kerr.UnsupportedVersion, fmt.Sprintf("they need a Chronik cluster at feature level %d; see 'chronik cluster features upgrade'", metafsm.ConfigLevel))
}

// hasOtherTopics reports whether any of the topics is neither internal nor created by this restore.
func (r *restorer) hasOtherTopics(topics []string) bool {
	return slices.ContainsFunc(topics, func(name string) bool {
		return name != "__consumer_offsets" && name != "__transaction_state" && !r.created(archive.Topic{Name: name})
	})
}

// addConfigs sets the defaults and group configurations that remain in the manifest. It skips
// those that the cluster rejects, such as keys of Kafka that Chronik does not have.
func (r *restorer) addConfigs(ctx context.Context) error {
	if len(r.manifest.Defaults) > 0 { // A topic may have been created while the records were written.
		if err := r.refreshOwn(ctx); err != nil {
			return err
		}
		if err := r.planConfigs(ctx); err != nil {
			return err
		}
	}
	added := make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(r.manifest.Defaults)) {
		value := r.manifest.Defaults[name]
		ok, err := r.setConfig(ctx, cli.ClusterDefaults, map[string]string{name: value})
		if err != nil {
			return err
		}
		if ok {
			added[name] = value
		}
	}
	r.addedDefaults = len(added)
	r.inherit(added)
	for _, name := range slices.Sorted(maps.Keys(r.manifest.GroupConfigs)) {
		ok, err := r.setConfig(ctx, groupResource(name), r.manifest.GroupConfigs[name])
		if err != nil {
			return err
		}
		if ok {
			r.addedGroupConfigs++
		}
	}
	return nil
}

// setConfig sets values and reports whether the cluster has accepted them.
func (r *restorer) setConfig(ctx context.Context, of cli.ConfigResource, values map[string]string) (bool, error) {
	var ops []topicconfig.Op
	for name, value := range values {
		ops = append(ops, topicconfig.Op{Key: name, Value: &value})
	}
	err := retry(ctx, func() error { return cli.AlterConfig(ctx, r.client, of, ops, false) })
	for _, rejected := range []error{kerr.InvalidConfig, kerr.InvalidRequest, kerr.PolicyViolation, kerr.ClusterAuthorizationFailed, kerr.GroupAuthorizationFailed} {
		if errors.Is(err, rejected) {
			text.Fprintf(r.out, "without %s: %s\n", pairsText(values), cli.ErrorLine(err))
			return false, nil
		}
	}
	return err == nil, err
}

// pairsText returns KEY=VALUE for each key, sorted and separated by spaces.
func pairsText(values map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, name+"="+values[name])
	}
	return strings.Join(pairs, " ")
}
