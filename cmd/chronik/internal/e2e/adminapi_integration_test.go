//go:build integration

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/tier"
)

// Goal: a monitoring user with only DESCRIBE on the cluster sees every name until a deny ACL
// covers it, and no profile. Its name has a colon, and its failed authentications are counted.
func TestMonitoringUserAtTheAdminAPI(t *testing.T) {
	t.Parallel()
	const user, password = "team:monitor", "pass:word"
	dir := t.TempDir()
	n := startNode(t, dir, "--secure")
	admin := func(args ...string) {
		n.chronik(t, "record\n", append(args, "--command-config", filepath.Join(dir, "secure", "admin.properties"))...).ok(t)
	}
	admin("user", "create", user, "--password-file", writeText(t, password))
	admin("acl", "add", user, "describe", "cluster")
	for _, topic := range []string{"orders", "payroll"} {
		admin("produce", topic)
	}
	admin("consume", "orders", "--from-beginning", "--until-end", "--group", "payroll-readers")

	trust := trusting(t, dir, "secure", "ca.pem")
	get := func(path, password string, want int) string {
		status, body := httpGet(t, "https://"+n.Fact("admin")+path, trust, "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
		require.Equal(t, want, status, "%s: %s", path, body)
		return body
	}
	require.Eventually(t, func() bool {
		metrics := get("/metrics", password, http.StatusOK)
		return strings.Contains(metrics, `group="payroll-readers"`) && strings.Contains(metrics, `topic="payroll"`)
	}, tier.Timeout, 100*time.Millisecond)

	admin("acl", "add", user, "describe", "topic:payroll*", "group:payroll*", "--deny")
	for _, path := range []string{"/", "/metrics", "/api/v1/topics", "/api/v1/overview"} {
		body := get(path, password, http.StatusOK)
		require.Contains(t, body, "orders", path)
		require.NotContains(t, body, "payroll", path)
	}
	get("/api/v1/compare?topic=payroll&partition=0", password, http.StatusForbidden)
	get("/debug/pprof/cmdline", password, http.StatusForbidden)

	get("/metrics", "wrong", http.StatusUnauthorized)
	require.Contains(t, get("/metrics", password, http.StatusOK), "chronik_admin_failed_logins_total 1\n")
	require.Contains(t, n.log.String(), "the admin API and /metrics are secured")
}

// Goal: --tls fails at an admin API without TLS, and --admin-plaintext reaches it.
func TestCommandsDoNotFallBackToHTTP(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir())
	admin, config := "--admin="+n.Fact("admin"), "--command-config="+writeText(t, "security.protocol=SSL\n")
	for _, command := range [][]string{{"cluster", "status"}, {"doctor", "check"}, {"doctor", "ready"}} {
		n.chronik(t, "", append(command, admin, "--tls")...).fails(t, cli.ExitFailure, "does not serve TLS")
		n.chronik(t, "", append(command, admin, config, "--admin-plaintext")...).ok(t)
	}
	n.chronik(t, "", "cluster", "status", admin, config).fails(t, cli.ExitFailure, "--admin-plaintext")
	n.chronik(t, "", "cluster", "status", admin, "--tls", "--admin-plaintext").fails(t, cli.ExitUsage, "only one of")
}

// trusting returns TLS settings that trust the CAs in a file.
func trusting(t *testing.T, path ...string) *tls.Config {
	t.Helper()
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(readFile(t, path...))))
	return &tls.Config{RootCAs: roots}
}
