package security_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/audit"
	"chronik/actors/serve/handlers"
	"chronik/cluster/authz"
	"chronik/internal/tier"
)

// audited is a node with ACLs and an audit log.
type audited struct {
	*aclNode
	path string
	read int // lines that were looked at
}

func startAudited(t *testing.T) *audited {
	t.Helper()
	path := filepath.Join(t.TempDir(), "audit.log")
	return &audited{aclNode: startACLNode(t, func(cfg *broker.Config) { cfg.AuditLog = path }), path: path}
}

// next waits for the next line about a request, and returns it.
func (a *audited) next(request string) (e audit.Event) {
	a.t.Helper()
	brokertest.Eventually(a.t, func() bool {
		raw, err := os.ReadFile(a.path)
		require.NoError(a.t, err)
		lines := bytes.Split(raw, []byte("\n"))
		for ; a.read < len(lines)-1 && e.Request != request; a.read++ {
			e = audit.Event{}
			require.NoError(a.t, json.Unmarshal(lines[a.read], &e))
		}
		return e.Request == request
	})
	require.Contains(a.t, e.From, "127.0.0.1:")
	return e
}

// Goal: each denial is in the audit log, with the error that the client received. Method: a client
// without permissions sends a request of each API.
func TestAuditHasEveryRefusal(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	a := startAudited(t)
	id := a.topic("name")
	a.next("CreateTopics")
	for n, c := range guardedRequests() {
		if c.refused == nil {
			continue
		}
		i := slices.IndexFunc(handlers.Table(), func(a handlers.API) bool { return a.Key == c.api })
		version := max(handlers.Table()[i].Min, c.min)
		req := c.make(version, fmt.Sprint("name", n), id) // a repeated denial would be aggregated
		req.SetVersion(version)
		require.NoError(t, a.anon.TCP.SetDeadline(time.Now().Add(tier.Timeout)))
		brokertest.Request[kmsg.Response](a.anon, req)
		require.Contains(t, a.next(c.api.String()).Result, "AUTHORIZATION_FAILED", "%v", c.api)
	}
	long := fetchAs(4, strings.Repeat("x", 5000), id, -1)
	long.SetVersion(4)
	brokertest.Request[kmsg.Response](a.anon, long)
	e := a.next("Fetch")
	require.Regexp(t, "^read topic:x+…$", e.What[0])
	require.Less(t, len(e.What[0]), 600)
}

// Goal: the audit log says who changed what, so that it can be undone, and has no secrets.
func TestAuditSaysWhatWasChanged(t *testing.T) {
	t.Parallel()
	a, ctx := startAudited(t), t.Context()
	admin := kadm.NewClient(a.admin)
	told := func(request string) string {
		e := a.next(request)
		return fmt.Sprintf("%s %q %s %t", e.User, e.What, e.Result, e.Trial)
	}
	_, err := admin.ValidateCreateTopics(ctx, 1, 1, nil, "t")
	require.NoError(t, err)
	require.Equal(t, `admin ["t"] OK true`, told("CreateTopics"))
	a.topic("t")
	require.Equal(t, `admin ["t"] OK false`, told("CreateTopics"))
	rule := authz.ACL{Type: anyTopic, Pattern: 4, Name: "t", Principal: "User:bob", Host: "10.0.0.1", Operation: opRead, Permission: 3}
	a.alter(true, rule)
	require.Equal(t, `admin ["allow User:bob read topic:t* from 10.0.0.1"] OK false`, told("CreateAcls"))
	a.alter(false, rule)
	require.Equal(t, `admin ["allow User:bob read topic:t* from 10.0.0.1"] OK false`, told("DeleteAcls"))
	_, err = admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("1000")}}, "t")
	require.NoError(t, err)
	require.Equal(t, `admin ["t: set retention.ms=1000"] OK false`, told("IncrementalAlterConfigs"))
	_, err = admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "ssl.key.password", Value: new("secret")}}, 1)
	require.NoError(t, err)
	require.Equal(t, []string{"broker 1: set ssl.key.password"}, a.next("IncrementalAlterConfigs").What)
	_, err = admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}})
	require.NoError(t, err)
	require.Equal(t, `admin ["set bob for SCRAM-SHA-512"] OK false`, told("AlterUserScramCredentials"))
	_, err = admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}, {Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e7}, {Key: "request_percentage", Remove: true}},
	}})
	require.NoError(t, err)
	require.Equal(t, []string{"user=bob,client-id=<default>: set producer_byte_rate=10000000", "user=bob,client-id=<default>: delete request_percentage"}, a.next("AlterClientQuotas").What)
	a.alter(true, authz.ACL{
		Type: kmsg.ACLResourceTypeCluster, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: authz.ClusterName, Principal: "User:ANONYMOUS", Host: "*",
		Operation: kmsg.ACLOperationAlter, Permission: kmsg.ACLPermissionTypeAllow,
	})
	status, _ := brokertest.HTTP(t, a.b, http.MethodPost, "/api/v1/cluster/undrain", map[string]string{"node": "1"})
	require.Equal(t, http.StatusOK, status)
	require.Equal(t, []string{`{"node":"1"}`}, a.next("POST /api/v1/cluster/undrain").What)
}
