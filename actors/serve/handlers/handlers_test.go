package handlers

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Goal: the log identifies the client that sends an unsupported API or version, and what it sent.
func TestUnsupportedRequestsAreLoggedWithTheirClient(t *testing.T) {
	t.Parallel()
	const badVersion = "connection closed: unsupported API version"
	for _, c := range []struct {
		req               kmsg.Request
		message, api      string
		supportedVersions any
	}{
		{&kmsg.FetchRequest{Version: 3}, badVersion, "Fetch", "4-18"},
		{&kmsg.HeartbeatRequest{Version: 99}, badVersion, "Heartbeat", "0-4"},
		{&kmsg.VoteRequest{Version: 1}, "connection closed: unsupported API", "Vote", nil},
	} {
		n := newTestNode(t)
		require.Nil(t, n.exchange(c.req))
		var line map[string]any
		require.NoError(t, json.Unmarshal(n.log, &line))
		require.Equal(t, c.message, line["message"])
		require.Equal(t, c.api, line["api"])
		require.EqualValues(t, c.req.GetVersion(), line["version"])
		require.Equal(t, c.supportedVersions, line["supported_versions"])
		require.Equal(t, "test-client", line["client_id"])
		require.Contains(t, line["client"], "127.0.0.1:")
	}
}
