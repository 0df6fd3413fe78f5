package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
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
	r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	if user != "" {
		r.SetBasicAuth(user, "")
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestRouteWithoutPermissionIsRejected(t *testing.T) {
	t.Parallel()
	routes := []Route{{Method: http.MethodGet, Path: "/new", Handler: Raw("", func(http.ResponseWriter, *http.Request) { t.Error("the route was served") })}}
	for _, access := range []*Access{namedUsers(), {}} {
		require.Equal(t, http.StatusForbidden, call(t, NewHandler(routes, access, nil), "operator", http.MethodGet, "/new", "").Code)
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
	h := NewHandler([]Route{
		{Method: http.MethodPost, Path: "/quiet", Permission: Alter, BodyBytesMax: 4, Audit: AuditRejections, Handler: Raw("", read)},
		{Method: http.MethodPost, Path: "/secret", Permission: Alter, BodyBytesMax: 4, Audit: AuditRequest, Handler: Raw("", read)},
		{Method: http.MethodPost, Path: "/full", Permission: Alter, BodyBytesMax: 4, Audit: AuditBody, Handler: Raw("", read)},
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

// Goal: a route checks its path, its availability and its body, in that order, before the handler runs.
func TestRouteChecksBeforeItsHandler(t *testing.T) {
	t.Parallel()
	var unavailable error
	h := NewHandler([]Route{{
		Method: http.MethodPost, Path: "/{color}", Permission: Alter, BodyBytesMax: 8, NoStore: true,
		Params:    []Param{{Name: "color", Values: []string{"red", "blue"}}},
		Available: func() error { return unavailable },
		Handler:   JSONBody(func(_ *http.Request, n int) (int, error) { return n + 1, nil }),
	}}, &Access{}, nil)
	unavailable = fmt.Errorf("wrapped: %w", Errorf(http.StatusForbidden, "disabled"))
	w := call(t, h, "", http.MethodPost, "/green", "1")
	require.Equal(t, http.StatusNotFound, w.Code)
	require.JSONEq(t, `{"error":"there is no color \"green\": use one of red, blue"}`, w.Body.String())
	w = call(t, h, "", http.MethodPost, "/red", "1")
	require.Equal(t, http.StatusForbidden, w.Code)
	require.JSONEq(t, `{"error":"wrapped: disabled"}`, w.Body.String())
	unavailable = nil
	require.Equal(t, http.StatusUnsupportedMediaType, call(t, h, "", http.MethodPost, "/red", "1").Code)

	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/red", strings.NewReader("1"))
	r.Header.Set("Content-Type", ContentTypeJSON)
	w = httptest.NewRecorder()
	h.ServeHTTP(w, r)
	require.Equal(t, "2\n", w.Body.String())
	require.Equal(t, "no-store", w.Header().Get("Cache-Control"))
}
