//go:build integration

package security_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/cluster/authz"
	"chronik/protocol/adminapi"
)

// Goal: each permission of an operator reveals only its part of a diagnosis.
func TestDiagnosisRespectsPermissions(t *testing.T) {
	t.Parallel()
	g := startACLNode(t, brokertest.Small)
	ctx, admin := brokertest.Context(t), kadm.NewClient(g.admin)
	allow := func(kind kmsg.ACLResourceType, name string, op kmsg.ACLOperation) {
		g.alter(true, authz.ACL{Type: kind, Pattern: 3, Name: name, Principal: "User:ANONYMOUS", Host: "*", Operation: op, Permission: 3})
	}
	get := func(group, route string, want int) string {
		t.Helper()
		status, body := brokertest.HTTP(t, g.b, http.MethodGet, adminapi.GroupPath(group, route), nil)
		require.Equal(t, want, status, body)
		return body
	}
	brokertest.MustCreateTopic(ctx, t, g.admin, 1, 1, "payroll")
	for range 20 {
		require.NoError(t, g.admin.ProduceSync(ctx, &kgo.Record{Topic: "payroll", Value: []byte("v")}).FirstErr())
	}
	var offsets kadm.Offsets
	offsets.AddOffset("payroll", 0, 3, -1)
	require.NoError(t, admin.CommitAllOffsets(ctx, "g", offsets))
	offsets.AddOffset("payroll", 0, 13, -1)
	_, err := admin.DeleteRecords(ctx, offsets)
	require.NoError(t, err)

	get("g", "why", http.StatusUnauthorized)
	allow(kmsg.ACLResourceTypeCluster, authz.ClusterName, kmsg.ACLOperationDescribe)
	for _, route := range []string{"why", "history"} {
		require.Equal(t, get("g", route, http.StatusForbidden), strings.Replace(get("absent", route, http.StatusForbidden), "absent", "g", 1))
	}
	allow(anyGroup, "g", kmsg.ACLOperationDescribe)
	body := get("g", "why", http.StatusOK)
	require.Contains(t, body, `"lag":0,"causes":[{"kind":"retention"`)
	require.NotRegexp(t, `payroll|offset|retention\.`, body+get("g", "history", http.StatusOK))
	allow(anyTopic, "payroll", kmsg.ACLOperationDescribe)
	require.Contains(t, get("g", "why", http.StatusOK), "payroll-0: the committed offset is 3, but the log starts at 13")

	// A denied client is no cause for a group that nothing links it to.
	allow(anyGroup, "absent", kmsg.ACLOperationDescribe)
	for range 2 {
		brokertest.Request[*kmsg.MetadataResponse](g.anon, &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("secret")}}})
	}
	require.NotContains(t, get("absent", "why", http.StatusConflict), "secret")
}
