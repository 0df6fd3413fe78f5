package security_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
	"chronik/wal/vfs"
)

// saslNode is a node with an open listener and one that asks for a login, as while a cluster is locked.
type saslNode struct {
	*testing.T
	mem *vfs.Mem
	b   *broker.Broker
}

func (l *saslNode) start(seed metafsm.Secret, firstUser ...metafsm.Credential) {
	l.Helper()
	l.b = brokertest.Start(l.T, brokertest.OnFS(l.mem), func(cfg *broker.Config) {
		brokertest.WithSASL(cfg)
		cfg.FirstUser, cfg.FirstUserSeed = firstUser, seed
	})
}

// as returns a client that logs in with the password "p", or is nobody in particular.
func (l *saslNode) as(user string) *kadm.Client {
	l.Helper()
	opts := []kgo.Opt{kgo.SeedBrokers(l.b.Addrs().Listeners[0].Addr)}
	if user != "" {
		opts = []kgo.Opt{kgo.SeedBrokers(l.b.Addrs().Listeners[1].Addr), kgo.SASL(plain.Auth{User: user, Pass: "p"}.AsMechanism())}
	}
	c, err := kgo.NewClient(opts...)
	require.NoError(l, err)
	l.Cleanup(c.Close)
	return kadm.NewClient(c)
}

func (l *saslNode) makeAlice(a *kadm.Client) {
	l.Helper()
	made, err := a.AlterUserSCRAMs(l.Context(), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}})
	require.NoError(l, err)
	require.NoError(l, made["alice"].Err)
}

func makeTopic(ctx context.Context, a *kadm.Client, name string) error {
	_, err := a.CreateTopic(ctx, 1, 1, nil, name)
	return err
}

func firstAdmin(t *testing.T) metafsm.Credential {
	t.Helper()
	salted, err := scram.SHA256.Salted("p", []byte("salt"), scram.MinIterations)
	require.NoError(t, err)
	keys := scram.SHA256.KeysOf(salted, []byte("salt"), scram.MinIterations)
	return metafsm.NewCredential("admin", &keys)
}

// Goal: in a cluster whose first user came with a seed, who logs in needs rights, the first user
// all but them, and an open listener serves everybody as before. A restart changes nothing.
func TestFirstUserBringsRights(t *testing.T) {
	t.Parallel()
	l, ctx := &saslNode{T: t, mem: vfs.NewMem(1)}, t.Context()
	l.start("seed", firstAdmin(t))
	l.makeAlice(l.as("admin"))
	for _, suffix := range []string{"1", "2"} {
		require.NoError(t, makeTopic(ctx, l.as("admin"), "a"+suffix))
		require.NoError(t, makeTopic(ctx, l.as(""), "b"+suffix))
		require.ErrorIs(t, makeTopic(ctx, l.as("alice"), "c"+suffix), kerr.TopicAuthorizationFailed)
		_, err := l.as("alice").DescribeUserSCRAMs(ctx)
		require.ErrorIs(t, err, kerr.ClusterAuthorizationFailed)
		brokertest.Stop(t, l.b)
		l.start("seed", firstAdmin(t))
	}
	rule := kadm.NewACLs().Topics("c").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kmsg.ACLOperationCreate).Allow("User:alice").AllowHosts("*")
	made, err := l.as("admin").CreateACLs(ctx, rule)
	require.NoError(t, err)
	require.NoError(t, made[0].Err)
	require.NoError(t, makeTopic(ctx, l.as("alice"), "c"))
	brokertest.Stop(t, l.b)
}

// Goal: users that a cluster had before it was given a first user may do what they did, on every
// node, and nobody can make rules that would not hold.
func TestFormerUsersKeepTheirRights(t *testing.T) {
	t.Parallel()
	l, ctx := &saslNode{T: t, mem: vfs.NewMem(1)}, t.Context()
	l.start("")
	l.makeAlice(l.as(""))
	brokertest.Stop(t, l.b)
	l.start("seed", firstAdmin(t))
	require.NoError(t, makeTopic(ctx, l.as("alice"), "t"))
	made, err := l.as("alice").CreateACLs(ctx, kadm.NewACLs().Topics("t").Operations(kmsg.ACLOperationRead).Allow("User:alice").AllowHosts("*"))
	require.NoError(t, err)
	require.ErrorIs(t, made[0].Err, kerr.SecurityDisabled)
	brokertest.Stop(t, l.b)
}

// Goal: nobody is told what the cluster keeps of others' passwords but sealed, also where everybody
// may do everything. Method: a client that asks as a backup does.
func TestKeysOfPasswordsAreSealed(t *testing.T) {
	t.Parallel()
	l := &saslNode{T: t, mem: vfs.NewMem(1)}
	admin := firstAdmin(t)
	l.start("seed", admin)
	defer brokertest.Stop(t, l.b)
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.UnknownTags.Set(scram.KeysTag, []byte{1})
	resp := brokertest.Request[*kmsg.DescribeUserSCRAMCredentialsResponse](brokertest.Dial(t, l.b), req)
	require.Zero(t, resp.ErrorCode)
	info := resp.Results[0].CredentialInfos[0]
	require.Equal(t, 1, info.UnknownTags.Len())
	info.UnknownTags.Each(func(tag uint32, value []byte) {
		require.EqualValues(t, scram.KeysTag, tag)
		require.NotContains(t, string(value), string(admin.StoredKey))
		require.NotContains(t, string(value), string(admin.ServerKey))
		keys, err := scram.OpenKeys(scram.SHA256, scram.MinIterations, "admin", "seed", value)
		require.NoError(t, err)
		require.True(t, keys.Matches("p"))
	})
}
