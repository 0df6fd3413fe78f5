package cluster_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/protocol/adminapi"
)

// Goal: every node gathers the facts of all nodes about a group, and withholds what ACLs hide. The
// causes that need half a minute are staged by chaos/stuck.
func TestEveryNodeExplainsAGroup(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		cfg.SuperUsers, cfg.AllowEveryoneIfNoACLFound, cfg.GroupRebalanceDelay = []string{"User:admin"}, true, -1
	})
	cl := c.Client()
	admin := kadm.NewClient(cl)
	const group = "a/../b"
	await := func(route string, status int, parts ...string) (body string) {
		t.Helper()
		for _, b := range c.Nodes {
			brokertest.Eventually(t, func() (ok bool) {
				var got int
				got, body = brokertest.HTTP(t, b, http.MethodGet, adminapi.GroupPath(group, route), nil)
				ok = got == status
				for _, part := range parts {
					ok = ok && strings.Contains(body, part)
				}
				return ok
			}, route, status, parts)
		}
		return body
	}
	addACL := func(b *kadm.ACLBuilder, op kadm.ACLOperation) {
		res, err := admin.CreateACLs(ctx, b.Operations(op).ResourcePatternType(kadm.ACLPatternLiteral))
		require.NoError(t, err)
		require.NoError(t, res[0].Err)
	}
	await("why", http.StatusConflict, "does not exist")
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	addACL(kadm.NewACLs().Topics("t").Allow("User:ANONYMOUS"), kadm.OpAll)
	brokertest.ProduceRecords(ctx, t, c.Seeds(), 10)
	member := func(opts ...kgo.Opt) *kgo.Client {
		return c.Client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	}
	first := member(kgo.ClientID("first"))
	brokertest.PollValues(ctx, t, first, 10)
	require.NoError(t, first.CommitUncommittedOffsets(ctx))

	producer := c.Client(kgo.TransactionalID("payments"), kgo.DefaultProduceTopic("t"))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("aborted")).FirstErr())
	await("why", http.StatusOK, `"lag":1,`, `a transaction of transactional id \"payments\"`)
	require.NoError(t, producer.EndTransaction(ctx, kgo.TryAbort))
	await("why", http.StatusOK, `"lag":0,"causes":[]`)
	first.Close()
	await("history", http.StatusOK, `"members":0`)

	brokertest.ProduceRecords(ctx, t, c.Seeds(), 10)
	var cut kadm.Offsets
	cut.AddOffset("t", 0, 20, -1)
	deleted, err := admin.DeleteRecords(ctx, cut)
	require.NoError(t, errors.Join(err, deleted.Error()))
	await("why", http.StatusOK, `"causes":[{"kind":"retention"`, "the log starts at 20")

	addACL(kadm.NewACLs().Topics("t").Deny("User:ANONYMOUS"), kadm.OpRead)
	member(kgo.ClientID("second"))
	await("why", http.StatusOK, `"causes":[{"kind":"missing-acl"`, "chronik acl explain ANONYMOUS read topic:t")
	var h adminapi.GroupHistory
	require.NoError(t, json.Unmarshal([]byte(await("history", http.StatusOK, `"client_id":"second"`)), &h))
	require.Equal(t, "join", h.Changes[len(h.Changes)-1].Reason)

	addACL(kadm.NewACLs().Topics("t").Deny("User:ANONYMOUS"), kadm.OpDescribe)
	require.NotRegexp(t, `"t"|\bt-0|topic:t`, await("why", http.StatusOK, "you may not describe")+await("history", http.StatusOK))
	addACL(kadm.NewACLs().Groups(group).Deny("User:ANONYMOUS"), kadm.OpDescribe)
	await("why", http.StatusForbidden)
	await("history", http.StatusForbidden)
}

// Goal: an odd group id reaches its group and stays text, and a stopped node only adds a note.
func TestOddGroupIDsAndAStoppedNode(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	c := brokertest.StartCluster(t, 3)
	cl := c.Client()
	brokertest.MustCreateTopic(ctx, t, cl, 1, 3, "t")
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	for _, group := range []string{"g", "//", "/a//b/", ".", "..", "a/why", "%2F?#", "a\x00\n\x1b[2J", "<script>&", "grüße", strings.Repeat("x", 2000)} {
		require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(ctx, group, offsets))
		for _, route := range []string{"why", "history"} {
			var body string
			brokertest.Eventually(t, func() bool { // leaders may still be moving
				var status int
				status, body = brokertest.HTTP(t, c.Nodes[0], http.MethodGet, adminapi.GroupPath(group, route), nil)
				require.Contains(t, []int{http.StatusOK, http.StatusServiceUnavailable}, status, "%q: %s", group, body)
				return status == http.StatusOK
			})
			var got adminapi.GroupSummary
			require.NoError(t, json.Unmarshal([]byte(body), &got))
			require.Equal(t, group, got.Group)
			require.NotRegexp(t, "[<\x00\x1b]", body)
		}
	}
	c.Stop(2)
	brokertest.Eventually(t, func() bool {
		status, body := brokertest.HTTP(t, c.Nodes[0], http.MethodGet, adminapi.GroupPath("g", "why"), nil)
		return status == http.StatusOK && strings.Contains(body, `"causes":[]`) && strings.Contains(body, "are missing")
	})
}
