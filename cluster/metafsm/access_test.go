package metafsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/authz"
	"chronik/protocol/scram"
)

// accessRig returns a cluster of three nodes at a feature level.
func accessRig(t *testing.T, level uint32) *rig {
	t.Helper()
	r := newRig(t)
	r.must(&InitCluster{ClusterID: "c", MetaShard: 1, Members: []Member{{"a", 1}}})
	for _, name := range []string{"a", "b", "c"} {
		r.must(&RegisterBroker{Name: name, BootEpoch: 1, MaxLevel: MaxLevel})
	}
	r.must(&SetLevel{Level: level})
	return r
}

// policy returns what a node without flags applies after restoring a snapshot.
func (r *rig) policy() authz.Policy {
	m := New()
	require.NoError(r.t, m.Restore(r.m.Image().AppendSnapshot(nil)))
	o, _ := m.Image().AccessOverrides()
	return m.Image().AccessPolicy(LocalAccess{}, o)
}

func (r *rig) flags(node int32, allow bool, users ...string) {
	r.must(AccessFlags{SuperUsers: users, AllowIfNoACL: allow}.Publish(node))
}

func (r *rig) override(change AccessOverrides) {
	o, revision := r.m.Image().AccessOverrides()
	r.must(&SetAccessPolicy{Overrides: o.With(change), Revision: revision})
}

func enforced(allow bool, users ...string) authz.Policy {
	return authz.Policy{Enforced: true, SuperUsers: users, AllowIfNoACL: allow}
}

// Goal: flags merge at every level with ACLs, and only level 4 keeps enforcing without them.
func TestFlagsMerge(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{aclsLevel, accessLevel} {
		r := accessRig(t, level)
		require.Zero(t, r.policy())
		r.flags(1, true, "User:a")
		require.Equal(t, enforced(true, "User:a"), r.policy())
		r.flags(2, false, "User:b")
		require.Equal(t, enforced(false, "User:a", "User:b"), r.policy())
		r.flags(1, true, "User:b")
		require.Equal(t, enforced(false, "User:b"), r.policy())
		r.flags(2, false)
		require.Equal(t, enforced(true, "User:b"), r.policy())
		r.flags(1, false)
		if level < accessLevel {
			require.Zero(t, r.policy())
			require.NotZero(t, r.apply(&SetAccessPolicy{}).Code)
			r.flags(3, false, "User:b")
			r.must(&SetLevel{Level: accessLevel})
			r.flags(3, false)
		}
		require.Equal(t, enforced(false, "User:b"), r.policy())
	}
}

// Goal: no flags undo an operator's change, and concurrent changes do not overwrite each other.
func TestOverridesBeatFlags(t *testing.T) {
	t.Parallel()
	r := accessRig(t, accessLevel)
	r.flags(1, true, "User:a", "User:b")
	r.override(AccessOverrides{AllowIfNoACL: SwitchOff, Added: []string{"User:c"}, Removed: []string{"User:a"}})
	r.flags(1, false)
	r.flags(2, true, "User:a", "User:b")
	require.Equal(t, enforced(false, "User:b", "User:c"), r.policy())
	require.True(t, r.apply(&SetAccessPolicy{}).Stale)
	r.override(AccessOverrides{Added: []string{"User:a"}, Removed: []string{"User:c"}})
	require.Equal(t, enforced(false, "User:a", "User:b"), r.policy())
	r.override(AccessOverrides{Enforce: SwitchOff})
	r.flags(3, false, "User:d")
	require.False(t, r.policy().Enforced)
	require.NotZero(t, r.apply(&SetAccessPolicy{Overrides: AccessOverrides{Enforce: SwitchOff + 1}, Revision: 3}).Code)
}

// Goal: the first user is created once, and enforcement depends neither on it nor on the seed.
func TestFirstUserIsCreatedOnce(t *testing.T) {
	t.Parallel()
	keys := scram.SHA256.KeysOf([]byte("salted"), []byte("salt"), scram.MinIterations)
	first := &SetFirstUser{Credentials: []Credential{NewCredential("admin", &keys)}, Seed: "seed", Secures: true}
	r := accessRig(t, accessLevel)
	r.must(first)
	require.Len(t, r.m.Image().Credentials(), 1)
	r.must(&SetCredentials{Delete: []CredentialKey{{"admin", scram.SHA256}}})
	r.must(first)
	require.Empty(t, r.m.Image().Credentials())
	require.Equal(t, authz.Policy{Enforced: true, SuperUsers: []string{"User:admin"}, PlaintextExempt: true}, r.policy())
	r.override(AccessOverrides{Enforce: SwitchOn})
	require.Equal(t, enforced(false, "User:admin"), r.policy())

	r = accessRig(t, accessLevel)
	r.must(&SetCredentials{Set: []Credential{NewCredential("alice", &keys)}, Seed: "other"})
	r.must(first)
	require.Nil(t, r.m.Image().Credential("admin", scram.SHA256))
	require.Zero(t, r.policy(), "a cluster that had users gets no first user")
}
