package openapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/httpapi/openapi"
	"chronik/internal/golden"
	"chronik/protocol/adminapi"
)

type undocumented struct {
	Count int `json:"count"`
}

func TestIncompleteRoutesAreRejected(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*httpapi.Route){
		"a summary and a permission":     func(rt *httpapi.Route) { rt.Summary = "" },
		"each wildcard of the path":      func(rt *httpapi.Route) { rt.Path = "/topics/{name}" },
		"needs a type and a description": func(rt *httpapi.Route) { rt.Params = []httpapi.Param{{Name: "n"}} },
		"BodyBytesMax is 0":              func(rt *httpapi.Route) { rt.BodyBytesMax = 0 },
		"undocumented.Count": func(rt *httpapi.Route) {
			rt.Handler = httpapi.JSON(func(*http.Request) (undocumented, error) { return undocumented{}, nil })
		},
	} {
		routes := []httpapi.Route{{
			Method: http.MethodPost, Path: "/topics", Summary: "Create a topic", Permission: httpapi.Alter, BodyBytesMax: 100,
			Handler: httpapi.JSONBody(func(_ *http.Request, t adminapi.Topic) (adminapi.Topic, error) { return t, nil }),
		}}
		_, err := openapi.Document(openapi.Info{}, routes, golden.Root(t))
		require.NoError(t, err)
		change(&routes[0])
		_, err = openapi.Document(openapi.Info{}, routes, golden.Root(t))
		require.ErrorContains(t, err, want)
	}
}
