package metafsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a rotation replaces the seed and the first user once, ends that user's sessions, and is
// rejected below its level, with a stale seed or without all members.
func TestRotateSecrets(t *testing.T) {
	t.Parallel()
	m, index := New(), uint64(0)
	apply := func(c Command) Result {
		b, err := Encode(c)
		require.NoError(t, err)
		index++
		return m.Apply(index, b)
	}
	admin := func(letter string) []Credential {
		key := Secret(strings.Repeat(letter, 32))
		return []Credential{{User: "admin", Mechanism: 1, Iterations: 4096, Salt: "s", StoredKey: key, ServerKey: key}}
	}
	rotate := &RotateSecrets{Set: admin("b"), Seed: "new", Former: "old", Members: []int32{1}}
	require.Zero(t, apply(&InitCluster{ClusterID: "c", MetaShard: 1, Members: []Member{{"n", 1}}}).Code)
	require.Zero(t, apply(&RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: MaxLevel, ID: 1}).Code)
	require.Zero(t, apply(&SetLevel{Level: rotationLevel - 1}).Code)
	require.Zero(t, apply(&SetCredentials{Set: admin("a"), Seed: "old"}).Code)
	require.NotZero(t, apply(rotate).Code)
	require.Zero(t, apply(&SetLevel{Level: rotationLevel}).Code)

	before := m.Image().Credential("admin", 1)
	for name, wrong := range map[string]*RotateSecrets{
		"stale seed":         {Set: admin("b"), Seed: "new", Former: "older", Members: []int32{1}},
		"missing member":     {Set: admin("b"), Seed: "new", Former: "old"},
		"no seed":            {Set: admin("b"), Former: "old", Members: []int32{1}},
		"no credential":      {Seed: "new", Former: "old", Members: []int32{1}},
		"invalid credential": {Set: admin("long"), Seed: "new", Former: "old", Members: []int32{1}},
	} {
		require.NotZero(t, apply(wrong).Code, name)
		require.Equal(t, before, m.Image().Credential("admin", 1), name)
	}
	require.Zero(t, apply(rotate).Code)
	require.Equal(t, Secret("new"), m.Image().DecoySeed())
	require.Equal(t, admin("b")[0].StoredKey, m.Image().Credential("admin", 1).StoredKey)
	require.False(t, m.Image().Credential("admin", 1).Continues(before))

	require.Zero(t, apply(&SetCredentials{Set: admin("c")}).Code)
	require.Zero(t, apply(rotate).Code)
	require.Equal(t, admin("c")[0].StoredKey, m.Image().Credential("admin", 1).StoredKey, "a repetition keeps a later password")
}
