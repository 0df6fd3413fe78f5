package events

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
)

// Goal: old news that come late change nothing.
func TestNewerMetadataStay(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	older := m.Image()
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
	newer := m.Image()
	require.Same(t, older, ImageChanged{older}.Or(nil))
	require.Same(t, newer, ImageChanged{newer}.Or(older))
	require.Same(t, newer, ImageChanged{older}.Or(newer))
}
