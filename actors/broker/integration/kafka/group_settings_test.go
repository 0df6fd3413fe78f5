//go:build integration

package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/wal/vfs"
)

// Goal: the settings of groups reach the coordinators, and are reported under Kafka's names.
func TestGroupSettingsReachTheCoordinators(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)), func(c *broker.Config) {
		c.OffsetsRetention, c.GroupMinSessionTimeout, c.GroupMaxSessionTimeout = 60*24*time.Hour, time.Second, time.Hour
	})
	defer brokertest.Stop(t, b)
	c := brokertest.Client(t, b)
	all, err := kadm.NewClient(c).DescribeBrokerConfigs(t.Context(), b.NodeID())
	require.NoError(t, err)
	static := map[string]string{}
	for _, config := range all[0].Configs {
		if config.Source == kmsg.ConfigSourceStaticBrokerConfig {
			static[config.Key] = config.MaybeValue()
		}
	}
	require.Subset(t, static, map[string]string{
		"offsets.retention.minutes": "86400", "group.min.session.timeout.ms": "1000", "group.max.session.timeout.ms": "3600000",
	})
	for session, want := range map[int32]*kerr.Error{
		999: kerr.InvalidSessionTimeout, 1000: kerr.MemberIDRequired, 3_600_000: kerr.MemberIDRequired, 3_600_001: kerr.InvalidSessionTimeout,
	} {
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.ProtocolType, join.SessionTimeoutMillis = "g", "consumer", session
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		resp, err := join.RequestWith(t.Context(), c)
		require.NoError(t, err)
		require.Equal(t, want.Code, resp.ErrorCode, "session of %d ms", session)
	}
}
