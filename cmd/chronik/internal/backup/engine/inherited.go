package engine

import (
	"context"
	"maps"
	"slices"

	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/protocol/text"
)

// A topic inherits values from its cluster, and the target of a restore may give it others. A backup
// therefore holds the inherited values, and a restore sets them on the topic where they would differ.

// isInherited reports whether a value that is not set on a topic belongs in the backup. The value
// decides, not its source: Kafka reports a retention from log.retention.hours as the built-in default.
func isInherited(name, value string) bool {
	k, _ := topicconfig.Lookup(name)
	broker, _ := topicconfig.LookupBroker(k.Synonym)
	return broker.Scope == topicconfig.ClusterWide && value != k.Default
}

// probeDefaults returns the configuration of a new topic in the target cluster, or nil if the
// cluster does not report it to this user.
func (r *restorer) probeDefaults(ctx context.Context) (defaults map[string]string) {
	name := r.marker // if an earlier run has created all topics
	if at := slices.IndexFunc(r.manifest.Topics, func(t archive.Topic) bool { return !r.created(t) }); at >= 0 {
		name = r.manifest.Topics[at].Name
	}
	would, err := r.admin.ValidateCreateTopics(ctx, 1, -1, nil, r.opts.Prefix+name)
	if configs := would[r.opts.Prefix+name].Configs; err == nil && len(configs) > 0 {
		defaults = make(map[string]string)
		for key, c := range configs {
			defaults[key] = c.MaybeValue()
		}
	}
	return defaults
}

// inherit updates what new topics get, for cluster defaults that the restore sets.
func (r *restorer) inherit(added map[string]string) {
	if r.defaults != nil {
		maps.Copy(r.defaults, topicconfig.Inherited(maps.All(added)))
	}
}

// pinned returns the values that a topic had inherited and must now have as its own, in a cluster
// that gives new topics the defaults. Nil defaults are unknown. A built-in value is pinned only if
// the cluster's would remove more records.
func pinned(t *archive.Topic, defaults map[string]string) map[string]string {
	pins := make(map[string]string)
	had, gets := topicconfig.Default(), topicconfig.Resolve(maps.All(defaults))
	for name, removesMore := range map[string]bool{
		cleanupPolicyKey:  gets.Compacts(),
		retentionMsKey:    topicconfig.Shorter(gets.RetentionMs, had.RetentionMs),
		retentionBytesKey: topicconfig.Shorter(gets.RetentionBytes, had.RetentionBytes),
	} {
		if k, _ := topicconfig.Lookup(name); removesMore || defaults == nil {
			pins[name] = k.Default
		}
	}
	if t.Compacted { // Backups of earlier releases have only this flag.
		pins[cleanupPolicyKey] = "compact"
	}
	maps.Copy(pins, t.Inherited)
	maps.DeleteFunc(pins, func(name, value string) bool {
		_, own := t.Configs[name]
		there, known := defaults[name]
		return own || defaults != nil && (!known || there == value)
	})
	return pins
}

// finalConfigs returns the values that are set on a topic when the restore ends.
func (r *restorer) finalConfigs(t *archive.Topic) map[string]string {
	configs := pinned(t, r.defaults)
	maps.Copy(configs, t.Configs)
	return configs
}

// reportPinned names the values that [pinned] adds to a topic.
func (r *restorer) reportPinned(t *archive.Topic) {
	if pins := pinned(t, r.defaults); len(pins) > 0 {
		text.Fprintf(r.out, "topic %q gets the values that it had inherited as its own: %s\n", r.opts.Prefix+t.Name, pairsText(pins))
	}
}
