//go:build integration

package security_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
	"chronik/protocol/scram"
	"chronik/wal/vfs"
)

// adminAs posts in to the admin API, or gets if it is nil, with the password "p" or anonymously.
func adminAs(t *testing.T, b *broker.Broker, user, path string, in any) int {
	t.Helper()
	method := http.MethodGet
	var body bytes.Buffer
	if in != nil {
		method = http.MethodPost
		require.NoError(t, json.NewEncoder(&body).Encode(in))
	}
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+b.Addrs().Admin+path, &body)
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	if user != "" {
		req.SetBasicAuth(user, "p")
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

// restart starts the node with a bundle's first user, and closes it first if it runs.
func (l *saslNode) restart(change func(*broker.Config)) {
	l.Helper()
	if l.b != nil {
		brokertest.Stop(l.T, l.b)
	}
	l.b = brokertest.Start(l.T, brokertest.OnFS(l.mem), func(cfg *broker.Config) {
		brokertest.WithSASL(cfg)
		cfg.FirstUser, cfg.FirstUserSeed = []metafsm.Credential{firstAdmin(l.T)}, "seed"
		if change != nil {
			change(cfg)
		}
	})
}

func (l *saslNode) setPolicy(user string, c adminapi.PolicyOverrides) int {
	l.Helper()
	return adminAs(l.T, l.b, user, "/api/v1/policy", adminapi.PolicyChange{PolicyOverrides: c})
}

func requireDenied(t *testing.T, a *kadm.Client) {
	t.Helper()
	require.ErrorIs(t, makeTopic(t.Context(), a, "denied"), kerr.TopicAuthorizationFailed)
}

// Goal: an operator's changes apply to open connections and outlast outdated flags and another bundle.
func TestPolicyChanges(t *testing.T) {
	t.Parallel()
	l, ctx := &saslNode{T: t, mem: vfs.NewMem(1)}, t.Context()
	l.restart(nil)
	l.makeAlice(l.as("admin"))
	anonymous := l.as("")
	require.NoError(t, makeTopic(ctx, anonymous, "migrating"))
	require.Equal(t, http.StatusOK, l.setPolicy("admin", adminapi.PolicyOverrides{Enforce: new(true), AllowIfNoACL: new(true)}))
	producer := brokertest.Client(t, l.b)
	produce := func() error { return producer.ProduceSync(ctx, &kgo.Record{Topic: "migrating"}).FirstErr() }
	require.NoError(t, produce())
	require.Equal(t, http.StatusOK, l.setPolicy("admin", adminapi.PolicyOverrides{AllowIfNoACL: new(false)}))
	require.ErrorIs(t, produce(), kerr.TopicAuthorizationFailed)
	requireDenied(t, anonymous)
	require.Equal(t, http.StatusUnauthorized, l.setPolicy("", adminapi.PolicyOverrides{Enforce: new(false)}))
	require.Equal(t, http.StatusForbidden, l.setPolicy("alice", adminapi.PolicyOverrides{Enforce: new(false)}))

	replace := adminapi.PolicyOverrides{AddSuperUsers: []string{"User:missing"}, RemoveSuperUsers: []string{"User:admin"}}
	require.Equal(t, http.StatusConflict, l.setPolicy("admin", replace), "no super user could authenticate")
	replace.AddSuperUsers = []string{"User:alice"}
	require.Equal(t, http.StatusOK, l.setPolicy("admin", replace))
	l.restart(func(cfg *broker.Config) {
		cfg.SuperUsers, cfg.AllowEveryoneIfNoACLFound, cfg.FirstUserSeed = []string{"User:admin"}, true, "rotated"
	})
	requireDenied(t, l.as("admin"))
	require.Equal(t, http.StatusOK, l.setPolicy("alice", adminapi.PolicyOverrides{Enforce: new(false)}))
	require.NoError(t, makeTopic(ctx, l.as(""), "open"))
	brokertest.Stop(t, l.b)
}

// Goal: a deleted first user stays deleted, and disk access regains a super user exactly once,
// also across power failures.
func TestRecoverSuperUser(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{3, 4} {
		l, ctx := &saslNode{T: t, mem: vfs.NewMem(1)}, t.Context()
		restart := func() { l.restart(func(cfg *broker.Config) { cfg.MaxLevel = level }) }
		powerOff := func() { brokertest.Stop(t, l.b); l.mem.Crash(); l.b = nil }
		deleteAdmin := func() {
			res, err := l.as("").AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: "admin", Mechanism: kadm.ScramSha256}}, nil)
			require.NoError(t, err)
			require.NoError(t, res["admin"].Err)
			powerOff()
			restart()
			users, err := l.as("").DescribeUserSCRAMs(ctx)
			require.NoError(t, err)
			require.Empty(t, users)
		}
		restart()
		deleteAdmin()
		recovery := &broker.SuperUserRecovery{User: "admin", Keys: []scram.Keys{new(firstAdmin(t)).Keys()}}
		require.ErrorIs(t, broker.PrepareSuperUserRecovery(l.mem, "/data", recovery), broker.ErrDataDirInUse)
		powerOff()
		require.NoError(t, broker.PrepareSuperUserRecovery(l.mem, "/data", recovery))
		l.mem.Crash()
		restart()
		require.NoError(t, makeTopic(ctx, l.as("admin"), "t"))
		deleteAdmin()
		brokertest.Stop(t, l.b)
	}
}

// Goal: a node without flags enforces what its peer does, below level 4 too, and so does its admin
// API before a restart has loaded the metadata. A client cannot remove the peer's published flags.
func TestNodeWithoutFlagsEnforcesThePolicy(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{3, 4} {
		first := brokertest.Config(t, brokertest.Small)
		first.MaxLevel, first.SuperUsers = level, []string{"User:admin"}
		first.FirstUser = append(first.FirstUser, firstAdmin(t))
		brokertest.WithSASL(&first)
		a := brokertest.StartConfig(t, first)
		wiped, err := (&saslNode{T: t, b: a}).as("admin").AlterBrokerConfigsState(t.Context(), nil, a.NodeID())
		require.NoError(t, err)
		require.NoError(t, wiped[0].Err)

		second := brokertest.Config(t, brokertest.Small)
		second.MaxLevel, second.Join = level, []string{a.Addrs().Gossip}
		for restart := range 2 {
			second.OnAnswering = func(addrs broker.Addrs) {
				if restart == 1 {
					resp, err := (&http.Client{Timeout: time.Minute}).Get("http://" + addrs.Admin + "/metrics")
					if assert.NoError(t, err) {
						assert.Equal(t, http.StatusUnauthorized, resp.StatusCode)
						assert.NoError(t, resp.Body.Close())
					}
				}
			}
			b := brokertest.StartConfig(t, second)
			users := brokertest.Request[*kmsg.DescribeUserSCRAMCredentialsResponse](brokertest.Dial(t, b), kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
			require.Equal(t, kerr.ClusterAuthorizationFailed.Code, users.ErrorCode)
			require.Equal(t, http.StatusUnauthorized, adminAs(t, b, "", "/metrics", nil))
			require.Equal(t, http.StatusOK, adminAs(t, b, "admin", "/api/v1/policy", nil))
			brokertest.Stop(t, b)
		}
		brokertest.Stop(t, a)
	}
}
