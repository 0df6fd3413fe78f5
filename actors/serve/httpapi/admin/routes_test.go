package admin

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// namedUsers authenticates any user name. The user viewer has DESCRIBE, and operator also ALTER.
func namedUsers() *Access {
	return &Access{
		User: func(r *http.Request) (string, error) {
			if user, _, ok := r.BasicAuth(); ok {
				return user, nil
			}
			return "", ErrLogin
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
	}
	const served = http.StatusTeapot
	routes := api{}.routes()
	for i := range routes {
		routes[i].serve = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(served) }
	}
	h := newHandler(routes, namedUsers(), nil)
	for _, rt := range routes {
		name := rt.method + " " + rt.path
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
			require.Equal(t, status, call(t, h, user, rt.method, rt.path, "").Code, "%s as %q", name, user)
			if rt.method == http.MethodGet {
				require.Equal(t, status, call(t, h, user, http.MethodHead, rt.path, "").Code, "HEAD of %s as %q", name, user)
			}
		}
		if rt.method != http.MethodGet && !strings.HasPrefix(rt.path, "/debug/pprof/") {
			require.NotEqual(t, auditRejections, rt.audit, "%s changes something and must be audited", name)
		}
	}
	require.Empty(t, probes)
	require.Empty(t, readable)
	for user, status := range map[string]int{"": 401, "stranger": 403, "viewer": 404} {
		require.Equal(t, status, call(t, h, user, http.MethodGet, "/unknown", "").Code)
	}
}

func TestRouteWithoutPermissionIsRejected(t *testing.T) {
	t.Parallel()
	routes := []route{{method: http.MethodGet, path: "/new", serve: func(http.ResponseWriter, *http.Request) { t.Error("the route was served") }}}
	for _, access := range []*Access{namedUsers(), {}} {
		require.Equal(t, http.StatusForbidden, call(t, newHandler(routes, access, nil), "operator", http.MethodGet, "/new", "").Code)
	}
}

func TestRouteLimitsAndAuditsItsBody(t *testing.T) {
	t.Parallel()
	read := func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.ReadAll(r.Body); err != nil {
			w.WriteHeader(http.StatusBadRequest)
		}
	}
	var audited []string
	access := namedUsers()
	access.Done = func(r *http.Request, _ string, status int, body string) {
		audited = append(audited, fmt.Sprintf("%s %d %s", r.URL.Path, status, body))
	}
	h := newHandler([]route{
		{http.MethodPost, "/quiet", alter, 4, auditRejections, read},
		{http.MethodPost, "/secret", alter, 4, auditRequest, read},
		{http.MethodPost, "/full", alter, 4, auditBody, read},
	}, access, nil)
	for _, path := range []string{"/quiet", "/secret", "/full"} {
		require.Equal(t, 200, call(t, h, "operator", http.MethodPost, path, "1234").Code)
		require.Equal(t, 400, call(t, h, "operator", http.MethodPost, path, "12345").Code)
		require.Equal(t, 403, call(t, h, "viewer", http.MethodPost, path, "1234").Code)
	}
	require.Equal(t, []string{
		"/quiet 403 ", "/secret 200 ", "/secret 400 ", "/secret 403 ", "/full 200 1234", "/full 400 1234", "/full 403 ",
	}, audited)
}

func TestCommandLineHasNoArguments(t *testing.T) {
	t.Parallel()
	h := newHandler(api{}.routes(), &Access{}, nil)
	require.Equal(t, os.Args[0], call(t, h, "", http.MethodGet, "/debug/pprof/cmdline", "").Body.String())
}
