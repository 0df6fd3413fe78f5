package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	metering "chronik/actors/serve/quota"
	"chronik/cluster/quota"
)

// A quota has one finding however many clients it throttles, and brief throttling has none.
func TestThrottlingIsFound(t *testing.T) {
	t.Parallel()
	users, addresses := quota.Entity{quota.User: {Kind: quota.Default}}, quota.Entity{quota.IP: {Kind: quota.Default}}
	found := judge(&Facts{Throttled: []metering.Throttling{
		{User: "alice", ClientID: "a\n", Entity: users, Limit: 1e7, Share: 0.9},
		{User: "bob", Entity: users, Limit: 1e7, Share: 0.8},
		{Address: "::1", Key: quota.ConnectionCreationRate, Entity: addresses, Limit: 5, Share: 0.6},
		{User: "bob", Key: quota.ConsumerByteRate, Entity: users, Limit: 1, Share: 0.4},
	}})
	require.Len(t, found, 2)
	require.Equal(t, `client "a\n" of user "alice" was throttled for at least half of the last minute by producer_byte_rate=10000000 of user=<default>`, found[0].Problem)
	require.Contains(t, found[0].Advice, "'chronik quota set --default-user producer_byte_rate=VALUE'")
	require.Contains(t, found[1].Problem, "address ::1 was throttled")
}
