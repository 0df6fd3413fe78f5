package handlers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// A client may say that it wants all keys by null or by an empty list.
func TestNoNamesMeanAllConfigurations(t *testing.T) {
	image := metafsm.New().Image()
	for _, names := range [][]string{nil, {}} {
		require.Len(t, describeTopicConfig(image.Defaults(), new(metafsm.Topic), names), len(topicconfig.Keys()))
		require.Len(t, new(Handler).describeBrokerConfig(image, names), len(topicconfig.BrokerKeys()))
	}
	require.Len(t, describeTopicConfig(image.Defaults(), new(metafsm.Topic), []string{"retention.ms"}), 1)
}
