package metafsm

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol/scram"
)

// Goal: users are what commands made of them, in order, over snapshots. Method: random commands
// beside a map.
func TestCredentialsEqualAModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		m := New()
		index := uint64(0)
		apply := func(c Command) Result {
			b, err := Encode(c)
			require.NoError(t, err)
			index++
			return m.Apply(index, b)
		}
		require.Zero(t, apply(&InitCluster{ClusterID: "c", MetaShard: 1, Members: []Member{{"n", 1}}}).Code)
		one := Credential{User: "u", Mechanism: 1, Iterations: 4096, Salt: "s", StoredKey: Secret(strings.Repeat("k", 32)), ServerKey: Secret(strings.Repeat("k", 32))}
		if m.Image().Level() < credentialsLevel {
			require.NotZero(t, apply(&SetCredentials{Set: []Credential{one}}).Code, "level 1 knows no users")
			require.Zero(t, apply(&RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: MaxLevel, ID: 1}).Code)
			require.Zero(t, apply(&SetLevel{Level: MaxLevel}).Code)
		}
		model := make(map[CredentialKey]string)
		for step := range 100 {
			c := &SetCredentials{Seed: Secret(fmt.Sprint("seed", step))}
			key := func() CredentialKey {
				return CredentialKey{fmt.Sprint("u", rng.IntN(10)), scram.Mechanisms()[rng.IntN(2)]}
			}
			for range rng.IntN(3) {
				k := key()
				filler := Secret(strings.Repeat(string(rune('a'+rng.IntN(26))), k.Mechanism.Size()))
				c.Set = append(c.Set, Credential{User: k.User, Mechanism: k.Mechanism, Iterations: 4096, Salt: "salt", StoredKey: filler, ServerKey: filler})
				model[k] = string(filler)
			}
			for range rng.IntN(3) {
				k := key()
				c.Delete = append(c.Delete, k)
				delete(model, k)
			}
			require.Zero(t, apply(c).Code)
			if step%10 == 0 {
				require.NoError(t, m.Restore(m.Image().AppendSnapshot(nil)))
			}
			require.Len(t, m.Image().Credentials(), len(model))
			for k, want := range model {
				require.Equal(t, want, string(m.Image().Credential(k.User, k.Mechanism).StoredKey))
			}
			require.Equal(t, "seed0", string(m.Image().DecoySeed()), "the first seed stays")
		}
		one.Iterations = 1
		require.NotZero(t, apply(&SetCredentials{Set: []Credential{one}}).Code)
	}
}

// Goal: no way of printing a command or an image shows what a password was made into.
func TestSecretsAreNotPrinted(t *testing.T) {
	t.Parallel()
	c := SetCredentials{Set: []Credential{{User: "alice", Salt: "geheim", StoredKey: "geheim", ServerKey: "geheim"}}, Seed: "geheim"}
	asJSON, err := json.Marshal(c)
	require.NoError(t, err)
	texts := []string{string(asJSON)}
	for _, verb := range []string{"%v", "%+v", "%#v", "%q", "%x"} {
		texts = append(texts, fmt.Sprintf(verb, c), fmt.Sprintf(verb, &c))
	}
	for _, text := range texts {
		require.NotContains(t, text, "geheim")
		require.NotContains(t, text, fmt.Sprintf("%x", "geheim"))
	}
	require.Contains(t, string(asJSON), "alice")
}

// users is a state machine at a feature level, with helpers that change the credentials of "u".
type users struct {
	*Machine
	t *testing.T
}

func usersAt(t *testing.T, level uint32) users {
	u := users{New(), t}
	u.apply(&InitCluster{ClusterID: "c", MetaShard: 1, Members: []Member{{"n", 1}}})
	u.apply(&RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: MaxLevel, ID: 1})
	u.apply(&SetLevel{Level: level})
	return u
}

func (u users) apply(c Command) {
	u.t.Helper()
	b, err := Encode(c)
	require.NoError(u.t, err)
	require.Zero(u.t, u.Apply(u.Image().version+1, b).Code)
}

func (u users) set(password string, mechanisms ...scram.Mechanism) {
	u.t.Helper()
	c := &SetCredentials{}
	for _, m := range mechanisms {
		keys := m.KeysOf([]byte(password), []byte("salt"), scram.MinIterations)
		c.Set = append(c.Set, NewCredential("u", &keys))
	}
	u.apply(c)
}

func (u users) drop(m scram.Mechanism) {
	u.t.Helper()
	u.apply(&SetCredentials{Delete: []CredentialKey{{"u", m}}})
}

func (u users) reload() {
	u.t.Helper()
	require.NoError(u.t, u.Restore(u.Image().AppendSnapshot(nil)))
}

// Goal: from level 4 on, the cluster knows which credential was set last, also after a snapshot.
// Lower levels record nothing, so that their replicas agree with those of older releases.
func TestLatestCredentialSupersedesTheOther(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{supersededLevel - 1, supersededLevel} {
		u := usersAt(t, level)
		expect := func(want ...bool) {
			t.Helper()
			for range 2 {
				all := u.Image().CredentialsOf("u")
				require.Len(t, all, len(want))
				for i, c := range all {
					require.Equal(t, want[i] && level >= supersededLevel, c.Superseded(), "level %d, %v", level, c.Mechanism)
				}
				u.reload()
			}
		}
		u.set("a", scram.SHA256, scram.SHA512)
		expect(false, false)
		before := u.Image()
		u.set("b", scram.SHA512)
		expect(true, false)
		require.False(t, before.Credential("u", scram.SHA256).Superseded(), "images are immutable")
		u.set("c", scram.SHA256)
		expect(false, true)
		u.drop(scram.SHA256)
		expect(false)
	}
}

// Goal: a password change is distinguished from deleting and recreating a user, at every level
// and whichever images are observed. Where a snapshot hides the difference, it is a deletion.
func TestRecreatedCredentialDoesNotContinue(t *testing.T) {
	t.Parallel()
	for level := uint32(credentialsLevel); level <= MaxLevel; level++ {
		u := usersAt(t, level)
		u.set("first", scram.SHA256)
		continues := func(change func()) bool {
			before := u.Image().Credential("u", scram.SHA256)
			change()
			return u.Image().Credential("u", scram.SHA256).Continues(before)
		}
		require.True(t, continues(func() { u.set("a", scram.SHA256) }))
		require.False(t, continues(func() { u.drop(scram.SHA256); u.set("b", scram.SHA256) }))
		require.True(t, continues(u.reload))
		require.False(t, continues(func() { u.drop(scram.SHA256); u.set("c", scram.SHA256); u.reload() }))
		require.True(t, continues(func() { u.set("d", scram.SHA256); u.set("e", scram.SHA512) }))
		require.False(t, continues(func() { u.drop(scram.SHA256); u.set("f", scram.SHA256) }))
	}
}
