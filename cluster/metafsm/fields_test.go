package metafsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/chaos/planted/fields"
)

// Goal: no field of the state can be left out of snapshots, or be taken for another one.
func TestSnapshotHasEveryField(t *testing.T) {
	for round := range fields.Rounds {
		var want state
		fields.Fill(t, round, &want, "Image.topics", "Image.acls", "Shard.partitions", "Partition.Index", "Topic.Config", // derived
			"Shard.closing", "Credential.lineage", "Image.quotas", "Image.defaults", "Image.groupConfigs", "GroupConfig.Values")
		for i, s := range want.image.shards {
			id := uint64(i) + 1000
			s.closing = s.closing.put(id, id, struct{}{})
		}
		want.image.level = MaxLevel
		w := newWriter()
		w.top(&want)
		require.NoError(t, w.err)
		got := state{image: new(Image)}
		r := newReader(w.buf.Bytes())
		r.top(&got)
		require.NoError(t, r.err)
		require.Equal(t, want, got)
	}
}

// Goal: the same for what is proposed.
func TestCommandsHaveEveryField(t *testing.T) {
	for k := range Kind(255) {
		for round := range fields.Rounds {
			want := newCommand(k)
			if want == nil {
				break
			}
			var derived []string
			if k == KindSetCredentials || k == KindRotateSecrets || k == KindSetFirstUser {
				derived = []string{"Credential.superseded", "Credential.lineage"}
			}
			fields.Fill(t, round, want, derived...)
			b, err := Encode(want)
			require.NoError(t, err)
			got, err := Decode(b, MaxLevel)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	}
}
