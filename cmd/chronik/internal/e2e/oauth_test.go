//go:build integration

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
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
	n := startNode(t, dir, nil, "--secure", "--audit-log", audit, "--oauth-jwks", jwks, "--oauth-issuer", oauthtest.Name, "--oauth-audience", "other,"+oauthtest.Audience)
	ca, api := filepath.Join(dir, "secure", "ca.pem"), "--admin="+n.ready["admin"]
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

	pem, err := os.ReadFile(ca)
	require.NoError(t, err)
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(pem)
	requireOAuthIsStatic(t, n.ready["kafka"], trust, token, jwks)
	status := func(token string) int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+n.ready["admin"]+"/metrics", http.NoBody)
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: trust.Clone(), DisableKeepAlives: true}}).Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		return resp.StatusCode
	}
	require.Equal(t, http.StatusOK, status(issuer.Token("admin", oauthtest.Claims{"groups": make([]int, 23<<10)})))
	require.Equal(t, http.StatusUnauthorized, status(issuer.Invalid("admin")["oversized"]))
	issuer.Rotate()
	require.NoError(t, os.Remove(jwks))
	require.Equal(t, http.StatusServiceUnavailable, status(issuer.Token("admin", nil)))

	require.Zero(t, n.stop(t, syscall.SIGTERM))
	records, err := os.ReadFile(audit)
	require.NoError(t, err)
	require.Contains(t, string(records), "is not in oauth-audience")
	require.Contains(t, n.log.String(), "is not in oauth-audience")
	require.NotRegexp(t, `eyJ[\w-]{16}`, string(records)+n.log.String())
}

// requireOAuthIsStatic checks that the JWKS setting is reported by Kafka's name, as read-only.
func requireOAuthIsStatic(t *testing.T, addr string, trust *tls.Config, token, jwks string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DialTLSConfig(trust.Clone()), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	require.NoError(t, err)
	defer c.Close()
	req, resource := kmsg.NewPtrDescribeConfigsRequest(), kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, "1", []string{"sasl.oauthbearer.jwks.endpoint.url"}
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(t.Context(), c)
	require.NoError(t, err)
	require.Len(t, resp.Resources[0].Configs, 1)
	require.Equal(t, jwks, *resp.Resources[0].Configs[0].Value)
	require.True(t, resp.Resources[0].Configs[0].ReadOnly)
}
