package handlers

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

type (
	configEntry   = kmsg.DescribeConfigsResponseResourceConfig
	configSynonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
)

func synonym(name, value string, source kmsg.ConfigSource) configSynonym {
	s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
	s.Name, s.Value, s.Source = name, new(value), source
	return s
}

// newConfigEntry describes a key by all values that it has, in order of precedence. Operators delete
// a key at the level that a synonym names, so each must be true. Without any, the value is null.
func newConfigEntry(name string, t topicconfig.Type, doc string, values []configSynonym) configEntry {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.ConfigType, c.Documentation, c.ConfigSynonyms = name, kmsg.ConfigType(t), new(doc), values
	c.Source = kmsg.ConfigSourceDefaultConfig
	if len(values) > 0 {
		c.Value, c.Source = values[0].Value, values[0].Source
	}
	c.IsDefault = c.Source == kmsg.ConfigSourceDefaultConfig
	return c
}

// isRequested reports whether a request names a key. No names mean all, as in Kafka.
func isRequested(names []string, name string) bool {
	return len(names) == 0 || slices.Contains(names, name)
}

// overrideHolder is a topic, broker or group, or the cluster's defaults.
type overrideHolder interface {
	Override(key string) (string, bool)
}

// appendSet appends the value of a key, if the holder has one.
func appendSet(values []configSynonym, of overrideHolder, key string, source kmsg.ConfigSource) []configSynonym {
	if v, ok := of.Override(key); ok {
		return append(values, synonym(key, v, source))
	}
	return values
}

// describeTopicDefault describes a topic key as topics inherit it, under the given name. The value
// is in the unit of the topic key, also if it is set in hours.
func describeTopicDefault(d *metafsm.Defaults, k *topicconfig.Key, name, doc string) configEntry {
	var values []configSynonym
	for _, broker := range k.Synonyms() {
		values = appendSet(values, d, broker, kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	}
	if k.Synonym != "" {
		values = append(values, synonym(k.Synonym, k.Default, kmsg.ConfigSourceDefaultConfig))
	}
	c := newConfigEntry(name, k.Type, doc, values)
	c.Value = new(k.Default)
	if v, ok := d.Inherited(nil, k.Name); ok {
		c.Value = &v
	}
	return c
}

// describeTopicConfig lists a topic's configuration.
func describeTopicConfig(d *metafsm.Defaults, t *metafsm.Topic, names []string) (out []configEntry) {
	if t.Internal {
		d = new(metafsm.Defaults)
	}
	for _, k := range topicconfig.Keys() {
		if !isRequested(names, k.Name) {
			continue
		}
		c := describeTopicDefault(d, &k, k.Name, k.Doc)
		if own := appendSet(nil, t, k.Name, kmsg.ConfigSourceDynamicTopicConfig); own != nil {
			c = newConfigEntry(k.Name, k.Type, k.Doc, append(own, c.ConfigSynonyms...))
		}
		out = append(out, c)
	}
	return out
}

// brokerValues returns the values of a key on this broker, in order of precedence.
func (h *Handler) brokerValues(image *metafsm.Image, k *topicconfig.BrokerKey) (values []configSynonym) {
	if b := image.Broker(h.opts.Config.BrokerID); b != nil && k.Scope == topicconfig.PerBroker {
		values = appendSet(values, b, k.Name, kmsg.ConfigSourceDynamicBrokerConfig)
	}
	if k.Scope != topicconfig.Static {
		values = appendSet(values, image.Defaults(), k.Name, kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	}
	if v, ok := h.brokerSetting(image, k.Name); ok && v != k.Default {
		values = append(values, synonym(k.Name, v, kmsg.ConfigSourceStaticBrokerConfig))
	}
	if k.Default != "" || k.Topic == "" { // log.retention.minutes has no default
		values = append(values, synonym(k.Name, k.Default, kmsg.ConfigSourceDefaultConfig))
	}
	return values
}

// describeBrokerConfig lists this broker's configuration.
func (h *Handler) describeBrokerConfig(image *metafsm.Image, names []string) []configEntry {
	out := h.describeExemptListeners(names)
	for _, k := range topicconfig.BrokerKeys() {
		if !isRequested(names, k.Name) {
			continue
		}
		c := newConfigEntry(k.Name, k.Type, k.Doc, h.brokerValues(image, &k))
		if topic, _ := topicconfig.Lookup(k.Topic); topic.Synonym == k.Name {
			c = describeTopicDefault(image.Defaults(), &topic, k.Name, k.Doc)
		}
		c.ReadOnly = k.Scope == topicconfig.Static
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b configEntry) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// describeDefaults lists the keys that are set for the cluster, and no others, as Kafka does.
func describeDefaults(d *metafsm.Defaults, names []string) (out []configEntry) {
	for _, o := range d.Overrides {
		if k, _ := topicconfig.LookupBroker(o.Key); isRequested(names, o.Key) {
			out = append(out, newConfigEntry(o.Key, k.Type, k.Doc, appendSet(nil, d, o.Key, kmsg.ConfigSourceDynamicDefaultBrokerConfig)))
		}
	}
	return out
}

// describeGroupConfig lists a group's configuration. The group need not exist.
func (h *Handler) describeGroupConfig(image *metafsm.Image, group string, names []string) (out []configEntry) {
	for _, k := range topicconfig.GroupKeys() {
		if broker, _ := topicconfig.LookupBroker(k.Synonym()); isRequested(names, k.Name) {
			own := appendSet(nil, image.GroupConfig(group), k.Name, kmsg.ConfigSourceGroupConfig)
			out = append(out, newConfigEntry(k.Name, topicconfig.Int, k.Doc, append(own, h.brokerValues(image, &broker)...)))
		}
	}
	return out
}
