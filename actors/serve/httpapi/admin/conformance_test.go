//go:build integration

package admin_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/httpapi/admin"
	"chronik/actors/serve/httpapi/openapi"
)

// conformance validates the responses of a node against the OpenAPI document.
type conformance struct {
	t        *testing.T
	url      string
	document map[string]any
	compiler *jsonschema.Compiler
	routes   *http.ServeMux  // matches a request to its route
	called   map[string]bool // by method and path of the route
}

func newConformance(t *testing.T, url string) *conformance {
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(openAPIDocument(t)))
	require.NoError(t, err)
	c := &conformance{t, url, document.(map[string]any), jsonschema.NewCompiler(), http.NewServeMux(), map[string]bool{}}
	for _, schema := range c.at("components", "schemas") {
		schema.(map[string]any)["additionalProperties"] = false // an undocumented field fails the test
	}
	c.compiler.AssertFormat()
	require.NoError(t, c.compiler.AddResource("urn:api", document))
	for _, rt := range admin.Routes(admin.Options{}) {
		c.routes.Handle(rt.Method+" "+rt.Path, http.NotFoundHandler())
	}
	return c
}

func (c *conformance) at(keys ...string) map[string]any {
	node := c.document
	for _, key := range keys {
		next, ok := node[key].(map[string]any)
		require.True(c.t, ok, "the document lacks %q", keys)
		node = next
	}
	return node
}

// call sends a request and checks that the document has its status, content type and schema.
func (c *conformance) call(method, path, body string) (int, string) {
	t := c.t
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, c.url+path, strings.NewReader(body))
	require.NoError(t, err)
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	require.NoError(t, err)

	_, pattern := c.routes.Handler(req)
	pattern = strings.TrimSuffix(pattern, "{$}")
	c.called[pattern] = true
	keys := []string{"paths", strings.Fields(pattern)[1], strings.ToLower(method), "responses", fmt.Sprint(resp.StatusCode)}
	if ref, ok := c.at(keys...)["$ref"].(string); ok {
		keys = strings.Split(ref, "/")[1:]
	}
	contentType, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	keys = append(keys, "content", contentType)
	if c.at(keys...)["schema"] != nil {
		pointer := "urn:api#"
		for _, key := range keys {
			pointer += "/" + strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace(key)
		}
		schema, err := c.compiler.Compile(pointer + "/schema")
		require.NoError(t, err)
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(string(raw)))
		require.NoError(t, err)
		require.NoError(t, schema.Validate(value), "%s %s: %s", method, path, raw)
	}
	return resp.StatusCode, string(raw)
}

// Goal: the responses of real nodes conform to docs/reference/openapi.json. Method: every route,
// with successes and errors, on an empty cluster, with a lagging group, and with a node down.
func TestResponsesConformToOpenAPI(t *testing.T) {
	t.Parallel()
	cluster := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.Chaos = true })
	c := newConformance(t, "http://"+cluster.Nodes[0].Addrs().Admin)
	// await repeats a request until its response has the status and contains the text.
	await := func(method, path, body string, status int, text string) {
		t.Helper()
		brokertest.Eventually(t, func() bool {
			got, response := c.call(method, path, body)
			return got == status && strings.Contains(response, text)
		}, method, path, status, text)
	}
	readAll := func() {
		for _, rt := range admin.Routes(admin.Options{}) {
			if rt.Method == http.MethodGet && rt.Path != "/debug/pprof/profile" && rt.Path != "/debug/pprof/trace" {
				c.call(rt.Method, openapi.Path(&rt), "")
			}
		}
	}
	readAll()

	cl := brokertest.Client(t, cluster.Nodes[0])
	_, err := brokertest.CreateTopic(t.Context(), kadm.NewClient(cl), 1, 3, nil, "orders")
	require.NoError(t, err)
	require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(t.Context(), "billing", offsets))
	await("GET", "/api/v1/overview", "", 200, `"group":"billing"`)
	await("GET", "/api/v1/compare?topic=orders&partition=0", "", 200, `"replicas":[{`)
	await("GET", "/api/v1/groups/billing/why", "", 200, `"partitions":[{`)
	await("GET", "/api/v1/groups/billing/history", "", 200, `"changes":[]`)
	await("GET", "/api/v1/groups/missing/why", "", 409, "does not exist")
	await("GET", "/api/v1/compare?topic=missing&partition=0", "", 409, "missing")
	await("GET", "/api/v1/cluster/can-stop?node=missing", "", 409, "missing")
	await("POST", "/api/v1/cluster/rebalance", `{"dry_run":true}`, 200, `"steps"`)
	await("POST", "/api/v1/cluster/rebalance", "", 415, "content type")
	await("POST", "/api/v1/cluster/drain", `{"node":"missing"}`, 409, "missing")
	await("POST", "/api/v1/cluster/missing", `{}`, 404, "missing")
	await("POST", "/api/v1/invitations", `{"seconds":60}`, 409, "--secure")
	await("POST", "/api/v1/policy", `{"add_super_users":["User:alice"],"force":true}`, 200, "alice")
	await("POST", "/api/v1/policy", `{"missing":1}`, 400, "missing")
	await("POST", "/api/v1/chaos/faults", `{"target":"disk","fault":"slow-fsync","delay":"1ms","for":"1h"}`, 200, `"id"`)
	await("POST", "/api/v1/chaos/faults", `{"target":"disk","fault":"missing"}`, 409, "")
	await("GET", "/api/v1/chaos", "", 200, "slow-fsync")
	await("DELETE", "/api/v1/chaos/faults", "", 200, `"cleared":1`)
	await("DELETE", "/api/v1/chaos/faults/1", "", 404, "")
	await("POST", "/debug/pprof/symbol", "0x1", 200, "num_symbols")

	cluster.Stop(2)
	await("GET", "/api/v1/overview", "", 200, `"findings":[{`)
	await("GET", "/api/v1/compare?topic=orders&partition=0", "", 200, `"end":null`)
	readAll()
	for _, rt := range admin.Routes(admin.Options{}) {
		if name := rt.Method + " " + openapi.Path(&rt); rt.Handler.Response != nil {
			require.True(t, c.called[name], "add a request for %s to this test", name)
		}
	}
}
