package sasl

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// usersGate returns a gate, and a function that sets a password.
func usersGate(t *testing.T) (*Gate, func(user, password string, m scram.Mechanism, iterations int)) {
	machine, index := metafsm.New(), uint64(0)
	apply := func(c metafsm.Command) {
		b, err := metafsm.Encode(c)
		require.NoError(t, err)
		index++
		require.Zero(t, machine.Apply(index, b).Code)
	}
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n", ReplicaID: 1}}})
	apply(&metafsm.RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: metafsm.MaxLevel, ID: 1})
	apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
	return New(Options{Image: machine.Image}), func(user, password string, m scram.Mechanism, iterations int) {
		salted, err := m.Salted(password, []byte("salt"), iterations)
		require.NoError(t, err)
		keys := m.KeysOf(salted, []byte("salt"), iterations)
		apply(&metafsm.SetCredentials{Set: []metafsm.Credential{metafsm.NewCredential(user, &keys)}})
	}
}

// Goal: a wrong password costs the same iterations for every name, known or not.
func TestFailuresCostTheSameForEveryName(t *testing.T) {
	t.Parallel()
	g, set := usersGate(t)
	set("alice", "secret", scram.SHA256, 5000)
	set("bob", "secret", scram.SHA512, 4096)
	set("carol", "secret", scram.SHA256, 9000)
	set("carol", "secret", scram.SHA512, 6000)
	for _, user := range []string{"alice", "bob", "carol", "nobody"} {
		a := attempt{user: user, credentials: latestOf(g.opts.Image(), user), image: g.opts.Image()}
		total := a.padding()
		for _, c := range a.credentials {
			total[c.Mechanism] += c.Iterations
		}
		require.Equal(t, map[scram.Mechanism]int32{scram.SHA256: 5000, scram.SHA512: 6000}, total, user)
	}
}

// Goal: a password that is replaced while its attempt waits for a worker is rejected.
func TestPasswordChangedWhileQueued(t *testing.T) {
	t.Parallel()
	g, set := usersGate(t)
	set("alice", "old", scram.SHA256, 4096)
	s := &scheduler{free: 1}
	g.hasher.scheduler = s
	busy := s.enqueue("", "")
	result := make(chan error)
	go func() {
		_, err := g.verify(t.Context(), "", "alice", "old")
		result <- err
	}()
	for queued := 0; queued == 0; runtime.Gosched() {
		s.mu.Lock()
		queued = s.arrived.Len()
		s.mu.Unlock()
	}
	set("alice", "new", scram.SHA256, 4096)
	s.release(busy)
	require.ErrorIs(t, <-result, scram.ErrProof)
}
