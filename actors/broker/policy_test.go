package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/node"
	"chronik/actors/node/core/coretest"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// policyImage returns the metadata of two nodes after some commands. Both support the given level.
func policyImage(t *testing.T, level uint32, commands ...metafsm.Command) *metafsm.Image {
	t.Helper()
	machine := metafsm.New()
	for i, c := range append([]metafsm.Command{
		&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "a", ReplicaID: 1}}},
		&metafsm.RegisterBroker{Name: "a", BootEpoch: 1, MaxLevel: level},
		&metafsm.RegisterBroker{Name: "b", BootEpoch: 1, MaxLevel: level},
		&metafsm.SetLevel{Level: level},
	}, commands...) {
		raw, err := metafsm.Encode(c)
		require.NoError(t, err)
		res := machine.Apply(uint64(i+1), raw)
		require.Zero(t, res.Code, res.Message)
	}
	return machine.Image()
}

func policyBroker(cfg *Config, image *metafsm.Image) *Broker {
	b := &Broker{node: node.New(coretest.Ports(nil), node.Settings{}), cfg: *cfg}
	b.node.Image.Store(image)
	b.policy.current.Store(true)
	return b
}

func credentialOf(user string) []metafsm.Credential {
	keys := scram.SHA256.KeysOf([]byte("salted"), []byte("salt"), scram.MinIterations)
	return []metafsm.Credential{metafsm.NewCredential(user, &keys)}
}

func superUsersAt(id int32, users ...string) metafsm.Command {
	return metafsm.AccessFlags{SuperUsers: users}.Publish(id)
}

// Goal: each gap in access control is a finding, and a correctly secured or unsecured node has none.
func TestAccessWeaknesses(t *testing.T) {
	t.Parallel()
	type commands = []metafsm.Command
	sasl, plaintext := Listener{Name: "S", Protocol: ProtocolTLSLogin}, Listener{Name: "OLD", Protocol: ProtocolPlain}
	bundle := Config{Listeners: []Listener{sasl}, FirstUser: credentialOf("admin"), FirstUserSeed: "seed"}
	migrating := bundle
	migrating.Listeners = []Listener{sasl, plaintext}
	certificates := Config{Listeners: []Listener{{Name: "T", Protocol: ProtocolTLS}}, KafkaTLS: KafkaTLS{ClientCA: "ca.pem"}}
	tokens := bundle
	tokens.Login.OAuth.JWKS = "jwks.json"
	first := &metafsm.SetFirstUser{Credentials: bundle.FirstUser, Seed: "seed", Secures: true}
	override := func(o metafsm.AccessOverrides) metafsm.Command { return &metafsm.SetAccessPolicy{Overrides: o} }
	for name, c := range map[string]struct {
		cfg      Config
		commands commands
		want     []string
	}{
		"unsecured":       {Config{Listeners: []Listener{plaintext}}, nil, nil},
		"secured":         {bundle, commands{first}, nil},
		"migrating":       {migrating, commands{first}, []string{"migration listener OLD"}},
		"migration ended": {migrating, commands{first, override(metafsm.AccessOverrides{Enforce: metafsm.SwitchOn})}, nil},
		"earlier users":   {bundle, commands{&metafsm.SetCredentials{Set: credentialOf("bob"), Seed: "other"}}, []string{"ACL enforcement"}},
		"turned off":      {bundle, commands{first, override(metafsm.AccessOverrides{Enforce: metafsm.SwitchOff})}, []string{"ACL enforcement"}},
		"unknown user":    {bundle, commands{first, superUsersAt(1, "User:ops")}, []string{"super users"}},
		"token":           {tokens, commands{first, superUsersAt(1, "User:ops")}, nil},
		"subject":         {certificates, commands{superUsersAt(1, "User:CN=ops")}, nil},
		"no subject":      {certificates, commands{first}, []string{"super users"}},
		"anonymous":       {migrating, commands{superUsersAt(1, anonymous)}, []string{"anonymous super user"}},
		"different flags": {bundle, commands{first, superUsersAt(1, "User:admin"), superUsersAt(2, "User:ops")}, []string{"access flags"}},
		"added by command": {
			bundle, commands{first, superUsersAt(1, "User:admin"), override(metafsm.AccessOverrides{Added: []string{"User:ops"}})}, nil,
		},
		"outdated flags": {
			bundle, commands{first, superUsersAt(1, "User:admin", "User:ops"), override(metafsm.AccessOverrides{Removed: []string{"User:ops"}})}, []string{"access flags"},
		},
	} {
		var subjects []string
		for _, w := range policyBroker(&c.cfg, policyImage(t, policyLevel, c.commands...)).accessWeaknesses() {
			subjects = append(subjects, w.Subject)
		}
		require.Equal(t, c.want, subjects, name)
	}
}

// Goal: a secured node fails closed where it cannot know the policy.
func TestUnknownPolicyIsEnforced(t *testing.T) {
	t.Parallel()
	cfg := &Config{FirstUser: credentialOf("admin"), FirstUserSeed: "seed", AdminAccess: AdminAccess{Login: true}}
	users := &metafsm.SetCredentials{Set: credentialOf("bob"), Seed: "other"}
	acl := &metafsm.AlterACLs{Add: []authz.ACL{{Type: 2, Pattern: 3, Name: "t", Principal: "User:bob", Host: "*", Operation: 3, Permission: 3}}}
	require.NotNil(t, policyBroker(cfg, policyImage(t, 2, users, acl)).authorizer(), "older nodes do not publish their flags")
	b := policyBroker(cfg, policyImage(t, policyLevel, users, acl))
	require.Nil(t, b.authorizer())
	b.policy.current.Store(false)
	require.NotNil(t, b.authorizer(), "a new node is still receiving the metadata")
}

// Goal: requests do not allocate to find the authorizer, and other changes of the metadata keep it,
// so that connections keep their cached permissions.
func TestAuthorizerIsCached(t *testing.T) { //nolint:paralleltest // it counts allocations
	b := policyBroker(&Config{}, policyImage(t, policyLevel, superUsersAt(1, "User:a")))
	a := b.authorizer()
	require.Zero(t, testing.AllocsPerRun(100, func() { b.authorizer() }))
	b.node.Image.Store(policyImage(t, policyLevel, superUsersAt(2, "User:a")))
	require.Same(t, a, b.authorizer())
	b.node.Image.Store(policyImage(t, policyLevel, superUsersAt(2, "User:b")))
	require.Equal(t, []string{"User:b"}, b.authorizer().Policy().SuperUsers)
}
