package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/adminapi"
)

// Goal: the commands request the right group, and print what clients chose as text.
func TestWhyAndHistoryEscapeNames(t *testing.T) {
	t.Parallel()
	const odd = "a/../\x1b[2J\nb"
	summary := adminapi.GroupSummary{Group: odd, Type: "consumer", State: "Stable", Members: 1}
	topics := []adminapi.TopicPartitions{{Topic: "orders", Partitions: []int32{1, 2}}}
	responses := map[string]any{
		adminapi.GroupPath(odd, "why"): adminapi.GroupDiagnosis{
			GroupSummary: summary, Notes: []string{odd}, Partitions: []adminapi.GroupPartition{{Topic: "orders", Owner: odd}},
			Causes: []adminapi.Cause{{Kind: adminapi.CauseHotKey, Certainty: adminapi.Sampled, Summary: odd, Evidence: []string{odd}, NextStep: odd}},
		},
		adminapi.GroupPath(odd, "history"): adminapi.GroupHistory{
			GroupSummary: summary, Changes: []adminapi.GroupChange{{Reason: "leave", ClientID: odd, Detail: odd, Owned: topics}},
		},
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(responses[r.URL.EscapedPath()])
	}))
	defer s.Close()
	admin := "--admin=" + strings.TrimPrefix(s.URL, "http://")
	why, history := chronik(t, "", "why", odd, admin).ok(t).out, chronik(t, "", "group", "history", odd, admin).ok(t).out
	require.Contains(t, why, "1. hot-key (sampled): ")
	require.Regexp(t, `leave .* orders:1,2 +in progress`, history)
	require.NotRegexp(t, "\x1b|\nb", why+history)
}
