package admin_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/serve/httpapi/admin"
	"chronik/actors/serve/httpapi/openapi"
	"chronik/internal/golden"
)

const compatibilityNote = "Fields keep their names and meaning. Later versions may add fields and values, so clients must ignore unknown ones."

// referenceIntro has ~ in place of backticks.
const referenceIntro = `# HTTP API

<!-- Generated from actors/serve/httpapi/admin/routes.go by "make docs". Do not edit. -->

Every node serves the admin API at ~--admin-addr~, port 9644 by default. [openapi.json](openapi.json)
describes all requests and responses, field by field, in OpenAPI 3.1.
` + compatibilityNote + `

~~~sh
curl -fsS http://127.0.0.1:9644/api/v1/cluster
curl -fsS http://127.0.0.1:9644/api/v1/cluster/rebalance -H 'Content-Type: application/json' -d '{"dry_run": true}'
~~~

On an unsecured cluster, anyone who reaches the port can change the cluster. On a secured one,
a request authenticates with HTTP Basic, a bearer token or a client certificate, and needs the
permission on the cluster that the table lists. See [Security](../security.md).

The probes ~/ready~, ~/serving~ and ~/health~ need neither credentials nor TLS. A failing probe
responds with status 503 and lists its ~reasons~.

`

func openAPIDocument(t *testing.T) string {
	t.Helper()
	doc, err := openapi.Document(openapi.Info{
		Title: "Chronik admin API", Version: "1", Server: "http://127.0.0.1:9644",
		Description: "Every node serves this API at `--admin-addr`. `x-permission` is the ACL operation on the cluster that a route needs, " +
			"and `x-audit` what the audit log records of it. " + compatibilityNote,
	}, admin.Routes(admin.Options{}), golden.Root(t))
	require.NoError(t, err)
	return doc
}

func TestReferenceHTTPAPI(t *testing.T) {
	t.Parallel()
	golden.Check(t, "docs/reference/openapi.json", openAPIDocument(t))
	golden.Check(t, "docs/reference/http-api.md", strings.ReplaceAll(referenceIntro, "~", "`")+openapi.Markdown(admin.Routes(admin.Options{})))
}
