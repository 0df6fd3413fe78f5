package handlers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// A client may say that it wants all keys by null or by an empty list.
func TestNoNamesMeanAllConfigurations(t *testing.T) {
	for _, names := range [][]string{nil, {}} {
		require.Len(t, describeTopicConfig(new(metafsm.Topic), names), len(topicconfig.Keys()))
		require.Len(t, new(Handler).describeBrokerConfig(nil, names), len(topicconfig.BrokerKeys()))
	}
	require.Len(t, describeTopicConfig(new(metafsm.Topic), []string{"retention.ms"}), 1)
}
