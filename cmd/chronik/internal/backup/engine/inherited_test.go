package engine

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/backup/archive"
)

func values(pairs string) map[string]string {
	m := make(map[string]string)
	for pair := range strings.FieldsSeq(pairs) {
		name, value, _ := strings.Cut(pair, "=")
		m[name] = value
	}
	return m
}

func TestPinnedValues(t *testing.T) {
	t.Parallel()
	const week = "retention.ms=604800000"
	for name, c := range map[string]struct{ own, inherited, target, want string }{
		"the same defaults":      {"", "retention.ms=-1", "retention.ms=-1", ""},
		"a lost default":         {"", "retention.ms=-1 max.message.bytes=9", "", "max.message.bytes=9 retention.ms=-1"},
		"its own value":          {"retention.ms=5", "", "retention.ms=1", ""},
		"a shorter default":      {"", "", "retention.ms=1 retention.bytes=0", "retention.bytes=-1 " + week},
		"a longer default":       {"", "", "retention.ms=-1 cleanup.policy=", ""},
		"a compacting cluster":   {"", "", "cleanup.policy=compact", "cleanup.policy=delete"},
		"a key the target lacks": {"", "new.key=1", "", ""},
		"unknown defaults":       {"retention.bytes=5", "segment.ms=7", "?", "cleanup.policy=delete " + week + " segment.ms=7"},
		"an earlier backup":      {"", "?", "", "cleanup.policy=compact"},
		"a topic that keeps all": {"", "cleanup.policy=", "", "cleanup.policy="},
	} {
		topic, target := &archive.Topic{Configs: values(c.own), Inherited: values(c.inherited)}, values(c.target)
		if c.inherited == "?" {
			topic.Inherited, topic.Compacted = nil, true
		}
		defaults := make(map[string]string)
		for _, k := range topicconfig.Keys() {
			defaults[k.Name] = k.Default
		}
		if maps.Copy(defaults, target); c.target == "?" {
			defaults = nil
		}
		require.Equal(t, c.want, pairsText(pinned(topic, defaults)), name)
	}
}
