//go:build integration

package e2e

import (
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"chronik/actors/serve/sasl/oauth/oauthtest"
	"chronik/cmd/chronik/internal/cli"
)

// Goal: Kafka listeners and the admin API accept the same tokens and apply the ACLs of the
// prefixed principal, and no token reaches a log.
func TestOAuthOnASecuredNode(t *testing.T) {
	t.Parallel()
	issuer, dir, audit := oauthtest.New(false), t.TempDir(), filepath.Join(t.TempDir(), "audit.log")
	t.Cleanup(issuer.Close)
	jwks := writeText(t, string(issuer.JWKS()))
	n := startNode(t, dir, "--secure", "--audit-log", audit, "--oauth-jwks", jwks, "--oauth-issuer", oauthtest.Name, "--oauth-audience", "other,"+oauthtest.Audience)
	ca, api := filepath.Join(dir, "secure", "ca.pem"), "--admin="+n.Fact("admin")
	as := func(token string, args ...string) result {
		return n.chronik(t, "", append(args, "--tls-ca", ca, "--oauth-token-file", writeText(t, token))...)
	}
	token := issuer.Token("admin", nil)
	as(token, "topic", "create", "t").fails(t, cli.ExitFailure, "CREATE")
	as(token, "cluster", "status", api).fails(t, cli.ExitFailure, "oauth:admin is not authorized")
	for _, acl := range [][]string{{"create,describe", "topic:t"}, {"describe,describe-configs", "cluster"}} {
		n.chronik(t, "", "acl", "add", "oauth:admin", acl[0], acl[1], "--command-config", filepath.Join(dir, "secure", "admin.properties")).ok(t)
	}
	as(token, "topic", "create", "t").ok(t)
	as(token, "cluster", "status", api).ok(t)
	as(token, "secure", "invite", api).fails(t, cli.ExitFailure, "needs ALTER")
	for _, invalid := range []string{"audience", "expired", "unsigned"} {
		as(issuer.Invalid("admin")[invalid], "topic", "list").fails(t, cli.ExitFailure, "rejected the token")
		as(issuer.Invalid("admin")[invalid], "cluster", "status", api).fails(t, cli.ExitFailure, "rejected the token")
	}
	grant := writeText(t, "security.protocol=SASL_SSL", "ssl.ca.location="+filepath.ToSlash(ca), "sasl.mechanisms=OAUTHBEARER",
		"sasl.oauthbearer.token.endpoint.url="+issuer.URL+"/token", "sasl.oauthbearer.client.id=admin", "sasl.oauthbearer.client.secret="+oauthtest.ClientSecret)
	require.Contains(t, n.chronik(t, "", "topic", "list", "--command-config", grant).ok(t).out, "t")
	n.chronik(t, "", "cluster", "status", api, "--command-config", grant).ok(t)
	issuer.Down.Store(true)
	n.chronik(t, "", "topic", "list", "--command-config", grant).fails(t, cli.ExitFailure, "HTTP status 503")

	trust := trusting(t, ca)
	requireOAuthIsStatic(t, n.Fact("kafka"), trust, token, jwks)
	status := func(token string) int {
		code, _ := httpGet(t, "https://"+n.Fact("admin")+"/metrics", trust, "Bearer "+token)
		return code
	}
	require.Equal(t, http.StatusOK, status(issuer.Token("admin", oauthtest.Claims{"groups": make([]int, 23<<10)})))
	require.Equal(t, http.StatusUnauthorized, status(issuer.Invalid("admin")["oversized"]))
	issuer.Rotate()
	require.NoError(t, os.Remove(jwks))
	require.Equal(t, http.StatusServiceUnavailable, status(issuer.Token("admin", nil)))

	n.stop(t)
	records := readFile(t, audit)
	require.Contains(t, records, "is not in oauth-audience")
	require.Contains(t, n.log.String(), "is not in oauth-audience")
	require.NotRegexp(t, `eyJ[\w-]{16}`, records+n.log.String())
}

// requireOAuthIsStatic checks that the JWKS setting is reported by Kafka's name, as read-only.
func requireOAuthIsStatic(t *testing.T, addr string, trust *tls.Config, token, jwks string) {
	t.Helper()
	c := newClient(t, addr, kgo.DialTLSConfig(trust.Clone()), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	req, resource := kmsg.NewPtrDescribeConfigsRequest(), kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, "1", []string{"sasl.oauthbearer.jwks.endpoint.url"}
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(t.Context(), c)
	require.NoError(t, err)
	require.Len(t, resp.Resources[0].Configs, 1)
	require.Equal(t, jwks, *resp.Resources[0].Configs[0].Value)
	require.True(t, resp.Resources[0].Configs[0].ReadOnly)
}
