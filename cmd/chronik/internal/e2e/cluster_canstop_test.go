package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
)

// Goal: scripts can rely on the exit code: only a positive result gives 0, and --wait outlasts
// negative results and a node that is starting. Method: a mock admin API.
func TestCanStopExitCode(t *testing.T) {
	t.Parallel()
	const (
		yes = `{"node":2,"can_stop":true,"reasons":[],"warnings":[]}`
		no  = `{"node":2,"label":"b","can_stop":false,"reasons":["shards 4 would have no quorum"],"warnings":[]}`
	)
	type response struct {
		status int
		body   string
	}
	mock := func(query string, responses ...response) string {
		var calls atomic.Int32
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RequestURI() != "/api/v1/cluster/can-stop?"+query {
				t.Errorf("unexpected request %s", r.URL)
			}
			next := responses[min(int(calls.Add(1)), len(responses))-1]
			w.WriteHeader(next.status)
			io.WriteString(w, next.body)
		}))
		t.Cleanup(s.Close)
		return "--admin=" + s.Listener.Addr().String()
	}
	const self, named = "allow_single_replica=false", "allow_single_replica=true&node=b"
	r := chronik(t, "", "cluster", "can-stop", "b", "--allow-single-replica", "--json", mock(named, response{200, yes}))
	require.True(t, into[adminapi.StopCheck](t, r).CanStop)
	chronik(t, "", "cluster", "can-stop", mock(self, response{200, no}, response{200, yes})).fails(t, cli.ExitFailure, "node 2 (b) cannot be stopped now: shards 4 would have no quorum")
	chronik(t, "", "cluster", "can-stop", "--wait=1m", mock(self, response{503, `{"error":"starting"}`}, response{200, no}, response{200, yes})).ok(t)
	chronik(t, "", "cluster", "can-stop", "--wait=1h", mock(self, response{409, `{"error":"there is no node"}`})).fails(t, cli.ExitFailure, "there is no node")
	chronik(t, "", "cluster", "can-stop", "--wait=1h", mock(self, response{405, ""})).fails(t, cli.ExitFailure, "older version")
	chronik(t, "", "cluster", "can-stop", mock(self, response{200, `{}`})).fails(t, cli.ExitFailure, "is not the admin API of a Chronik node")
	chronik(t, "", "cluster", "can-stop", "", mock(self)).fails(t, cli.ExitUsage, "node is missing")
}
