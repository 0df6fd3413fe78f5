package secure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/pki"
	"chronik/protocol/adminapi"
)

func TestRotateNamesTheNodesItWaitsFor(t *testing.T) {
	t.Parallel()
	done := adminapi.RotationNode{ID: 1, Label: "a", Bundle: "new", Phase: "none"}
	ahead := adminapi.RotationNode{ID: 2, Label: "b", Bundle: "old", Next: "new", Phase: "use-new"}
	for want, nodes := range map[string][]adminapi.RotationNode{
		"":                                      {done},
		"the cluster's list of nodes":           nil,
		"node 2 (b), which is in phase use-new": {done, ahead},
		"node 3 (c), which does not have the new bundle": {ahead, {ID: 3, Label: "c", Bundle: "old", Phase: "none"}},
		"node 3 (c), which does not respond (start it, or remove it with 'chronik cluster remove'): down": {
			ahead, {ID: 3, Label: "c", Phase: adminapi.PhaseUnknown, Problem: "down"},
		},
	} {
		require.Equal(t, want, waitsFor(&adminapi.Rotation{Nodes: nodes}, "new"))
	}
}

// Goal: a repeated command still distrusts the old CA when --bundle has become the successor.
func TestRepeatedRotateKnowsTheOldCA(t *testing.T) {
	t.Parallel()
	old, err := pki.Generate(t.TempDir(), pki.FirstAdmin, pki.Endpoint{Brokers: "127.0.0.1:9092"})
	require.NoError(t, err)
	before, dir := old.Secrets, t.TempDir()
	require.NoError(t, before.Write(old.Bundle))
	next, err := (&rotateFlags{Bundle: old.Bundle, Dir: dir}).prepare()
	require.NoError(t, err)
	require.NoError(t, next.Secrets.Write(old.Bundle))
	s, err := (&rotateFlags{Bundle: old.Bundle, Dir: dir}).prepare()
	require.NoError(t, err)
	ca, err := s.oldCA()
	require.NoError(t, err)
	require.True(t, ca.Equal(before.CA()))
}
