//go:build integration

package security_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/audit"
)

// Goal: successful and failed authentications by SASL and at the admin API are recorded with their
// mechanism and user, and without the password.
func TestAuditHasAuthentications(t *testing.T) {
	t.Parallel()
	const wrong = "wrong-secret"
	path := filepath.Join(t.TempDir(), "audit.log")
	a := &audited{path: path, aclNode: startACLNode(t, func(cfg *broker.Config) { cfg.AuditLog, cfg.AdminAccess.Login = path, true })}
	told := func(via audit.Channel) string {
		e := a.next(string(via))
		return fmt.Sprintf("%s/%s %s %s", e.User, e.Claimed, e.Mechanism, e.Outcome)
	}
	require.Equal(t, "admin/ PLAIN done", told(audit.ViaSASL))
	for want, mechanism := range map[string]sasl.Mechanism{
		"admin/ SCRAM-SHA-256 done":   scram.Auth{User: "admin", Pass: "p"}.AsSha256Mechanism(),
		"/admin SCRAM-SHA-256 denied": scram.Auth{User: "admin", Pass: wrong}.AsSha256Mechanism(),
		"/bob PLAIN denied":           plain.Auth{User: "bob", Pass: wrong}.AsMechanism(),
	} {
		c, err := brokertest.NewClient(kgo.SeedBrokers(a.b.Addrs().Listeners[1].Addr), kgo.SASL(mechanism))
		require.NoError(t, err)
		err = c.Ping(t.Context())
		c.Close()
		require.Equal(t, want, told(audit.ViaSASL), "%v", err)
	}
	for password, want := range map[string]string{"p": "admin/ BASIC done", wrong: "/admin BASIC denied"} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+a.b.Addrs().Admin+"/metrics", http.NoBody)
		require.NoError(t, err)
		req.SetBasicAuth("admin", password)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, want, told(audit.ViaAdmin))
	}
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NotContains(t, string(raw), wrong)
}
