package metafsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Goal: values beyond Chronik's limits are rejected while a node that misreads them may be in
// the cluster, and are stored as given afterwards (R5, R19).
func TestR19UnmetSettingsNeedALevel(t *testing.T) {
	t.Parallel()
	for _, o := range []Override{
		{"max.message.bytes", "104857600"}, {"min.insync.replicas", "3"}, {"unclean.leader.election.enable", "true"},
	} {
		r := formed(t, 3)
		r.must(topic("t", 1, 3))
		create := topic("x", 2, 3)
		create.Overrides = []Override{o}
		commands := []Command{create, &SetTopicConfig{Topic: "t", Set: []Override{o}}}
		for level := uint32(1); level < unmetLevel; level++ {
			r.must(&SetLevel{Level: level})
			for _, c := range commands {
				res := Decide(r.m.Image(), c)
				require.Equal(t, kerr.InvalidConfig.Code, res.Code, "%v at level %d", o, level)
				require.Contains(t, res.Message, "features upgrade")
			}
		}
		r.must(&SetLevel{Level: unmetLevel})
		for _, c := range commands {
			res := Decide(r.m.Image(), c)
			require.Zero(t, res.Code, res.Message)
			require.Equal(t, []Override{o}, res.Topic.Overrides)
		}
	}
}
