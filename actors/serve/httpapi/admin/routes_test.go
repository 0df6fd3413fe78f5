package admin

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/httpapi"
)

// namedUsers authenticates any user name. The user viewer has DESCRIBE, and operator also ALTER.
func namedUsers() *httpapi.Access {
	return &httpapi.Access{
		User: func(r *http.Request) (string, error) {
			if user, _, ok := r.BasicAuth(); ok {
				return user, nil
			}
			return "", httpapi.ErrLogin
		},
		Allowed: func(user string, _ *http.Request, alter bool) bool {
			return user == "operator" || user == "viewer" && !alter
		},
	}
}

func call(t *testing.T, h http.Handler, user, method, path, body string) *httptest.ResponseRecorder {
	t.Helper()
	path = strings.NewReplacer("{$}", "", "{", "", "}", "").Replace(path)
	r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	if user != "" {
		r.SetBasicAuth(user, "")
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// Goal: each route serves only the callers that it is meant for. Method: a route that is not
// listed here must reject everyone without ALTER, so that a weaker permission takes two edits.
func TestEveryRouteChecksItsPermission(t *testing.T) {
	t.Parallel()
	probes := map[string]bool{"GET /ready": true, "GET /serving": true, "GET /health": true}
	readable := map[string]bool{
		"GET /{$}": true, "GET /metrics": true, "GET /api/v1/cluster": true, "GET /api/v1/cluster/can-stop": true,
		"GET /api/v1/doctor": true, "GET /api/v1/overview": true, "GET /api/v1/topics": true, "GET /api/v1/compare": true,
		"GET /api/v1/chaos": true, "GET /api/v1/policy": true, "GET /api/v1/rotation": true,
		"GET /api/v1/groups/{group}/why": true, "GET /api/v1/groups/{group}/history": true,
	}
	const served = http.StatusTeapot
	routes := Routes(Options{})
	for i := range routes {
		routes[i].Params, routes[i].Available = nil, nil
		routes[i].Handler.Serve = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(served) }
	}
	h := httpapi.NewHandler(routes, namedUsers(), nil)
	for _, rt := range routes {
		name := rt.Method + " " + rt.Path
		want := map[string]int{"": 401, "stranger": 403, "viewer": 403, "operator": served}
		switch {
		case probes[name]:
			want[""], want["stranger"], want["viewer"] = served, served, served
		case readable[name]:
			want["viewer"] = served
		}
		delete(probes, name)
		delete(readable, name)
		for user, status := range want {
			require.Equal(t, status, call(t, h, user, rt.Method, rt.Path, "").Code, "%s as %q", name, user)
			if rt.Method == http.MethodGet {
				require.Equal(t, status, call(t, h, user, http.MethodHead, rt.Path, "").Code, "HEAD of %s as %q", name, user)
			}
		}
		if rt.Method != http.MethodGet && !strings.HasPrefix(rt.Path, "/debug/pprof/") {
			require.NotEqual(t, httpapi.AuditRejections, rt.Audit, "%s changes something and must be audited", name)
		}
	}
	require.Empty(t, probes)
	require.Empty(t, readable)
	for user, status := range map[string]int{"": 401, "stranger": 403, "viewer": 404} {
		require.Equal(t, status, call(t, h, user, http.MethodGet, "/unknown", "").Code)
	}
}

func TestCommandLineHasNoArguments(t *testing.T) {
	t.Parallel()
	h := httpapi.NewHandler(Routes(Options{}), &httpapi.Access{}, nil)
	require.Equal(t, os.Args[0], call(t, h, "", http.MethodGet, "/debug/pprof/cmdline", "").Body.String())
}
