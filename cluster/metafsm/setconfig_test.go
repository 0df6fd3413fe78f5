package metafsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/topicconfig"
)

// configured returns a cluster at ConfigLevel with the topics "plain", "own" and "internal".
func configured(t testing.TB) *rig {
	t.Helper()
	r := formed(t, 3)
	r.must(&SetLevel{Level: ConfigLevel - 1})
	require.NotZero(t, r.apply(setDefault("num.partitions", "2")).Code)
	r.must(&SetLevel{Level: ConfigLevel})
	own, internal := topic("own", 2, 3), topic("internal", 3, 2)
	own.Overrides, internal.Internal = []Override{{"retention.ms", "77"}}, true
	for _, c := range []Command{topic("plain", 1, 3), own, internal} {
		r.must(c)
	}
	return r
}

func setDefault(key, value string) *SetConfig {
	return &SetConfig{Resource: ClusterDefaults, Set: []Override{{key, value}}}
}

func setGroup(name, value string) *SetConfig {
	return &SetConfig{Resource: GroupResource, Name: name, Set: []Override{{"consumer.session.timeout.ms", value}}}
}

// Random commands have the effect that they have on maps, across snapshots, and topics follow the
// defaults in the same apply.
func TestConfigsEqualAModel(t *testing.T) {
	t.Parallel()
	r, rng := configured(t), rand.New(rand.NewPCG(1, 58))
	keys := []string{"log.retention.hours", "log.retention.minutes", "log.retention.ms", "consumer.session.timeout.ms"}
	model := map[string]map[string]int64{"": {}, "a": {}, "b": {}}
	for step := range 400 {
		c := &SetConfig{Resource: GroupResource, Name: []string{"", "", "a", "b"}[rng.IntN(4)], Replace: rng.IntN(8) == 0}
		if c.Name == "" {
			c.Resource = ClusterDefaults
		}
		values, key, n := model[c.Name], keys[rng.IntN(len(keys))], rng.Int64N(3)
		if c.Replace {
			clear(values)
		}
		if values[key], c.Set = n, []Override{{key, fmt.Sprint(n)}}; n == 0 {
			delete(values, key)
			c.Set, c.Unset = nil, []string{key}
		}
		r.must(c)
		if step%5 == 0 {
			require.NoError(t, r.m.Restore(r.m.Image().AppendSnapshot(nil)))
		}
		image, want, groups := r.m.Image(), defaultConfig.RetentionMs, 0
		for at, unit := range []int64{3_600_000, 60_000, 1} {
			if n, ok := model[""][keys[at]]; ok {
				want = n * unit
			}
		}
		require.Equal(t, want, image.Topic("plain").Config.RetentionMs)
		require.EqualValues(t, 77, image.Topic("own").Config.RetentionMs)
		require.Equal(t, defaultConfig, *image.Topic("internal").Config)
		for _, name := range []string{"a", "b"} {
			require.Len(t, maps.Collect(Pairs(image.GroupConfig(name).Overrides)), len(model[name]))
			require.Equal(t, model[name][keys[3]], image.GroupConfig(name).Values.SessionTimeout.Value.Milliseconds())
			groups += min(len(model[name]), 1)
		}
		require.Len(t, image.GroupConfigs(), groups)
	}
}

// No change of the default policy makes an existing topic remove records in a new way.
func TestTopicsKeepTheirCleanupPolicy(t *testing.T) {
	t.Parallel()
	policies := []string{"", "delete", "compact", "compact,delete"}
	for _, from := range policies {
		for _, to := range policies {
			r := configured(t)
			r.must(setDefault(topicconfig.DefaultCleanupPolicy, from))
			before := r.must(topic("t", 9, 3)).Topic.Config.Cleanup
			r.must(setDefault(topicconfig.DefaultCleanupPolicy, to))
			require.Zero(t, r.m.Image().Topic("t").Config.Cleanup&^before, "%q to %q", from, to)
			require.Equal(t, strings.Contains(to, "compact"), r.must(topic("new", 10, 3)).Topic.Config.Compacts())
			r.must(&SetConfig{Resource: ClusterDefaults, Replace: true})
			require.Zero(t, r.m.Image().Topic("t").Config.Cleanup&^before, "%q to %q to none", from, to)
		}
	}
}

func TestGroupConfigsAreBounded(t *testing.T) {
	t.Parallel()
	r := configured(t)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(setGroup(strings.Repeat("g", maxGroupNameBytes+1), "1")).Code)
	for n := range MaxGroupConfigs {
		r.m.Image().putGroupConfig(&GroupConfig{Name: fmt.Sprint(n), Overrides: setGroup("", "1").Set})
	}
	require.Equal(t, kerr.PolicyViolation.Code, Decide(r.m.Image(), setGroup("new", "1")).Code)
	require.Zero(t, Decide(r.m.Image(), setGroup("0", "2")).Code)
	require.Zero(t, Decide(r.m.Image(), &SetConfig{Resource: GroupResource, Name: "new", Replace: true}).Code)
}

// Whatever a command sets, a snapshot restores the same topics.
func FuzzSetConfig(f *testing.F) {
	f.Add(uint8(ClusterDefaults), "", "log.retention.hours", "2147483647")
	f.Add(uint8(ClusterDefaults), "", "log.cleanup.policy", "compact")
	f.Add(uint8(ClusterDefaults), "", "message.max.bytes", "from a newer version")
	f.Add(uint8(ClusterDefaults), "g", "", "")
	f.Add(uint8(GroupResource), "g", "consumer.session.timeout.ms", "9000")
	snap := configured(f).m.Image().AppendSnapshot(nil)
	f.Fuzz(func(t *testing.T, resource uint8, name, key, value string) {
		b, err := Encode(&SetConfig{Resource: ConfigResource(resource), Name: name, Set: []Override{{key, value}}})
		if err != nil {
			return
		}
		m, again := New(), New()
		require.NoError(t, m.Restore(snap))
		m.Apply(m.Image().Version()+1, b)
		require.NoError(t, again.Restore(m.Image().AppendSnapshot(nil)))
		require.Equal(t, m.Image().SortedTopics(), again.Image().SortedTopics())
		require.Equal(t, m.Image().GroupConfigs(), again.Image().GroupConfigs())
	})
}
