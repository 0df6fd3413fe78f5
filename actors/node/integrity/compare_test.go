package integrity

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// replicaOf returns a log of batches, each built for the next offsets.
func replicaOf(t *testing.T, batches ...[]byte) *partlog.View {
	t.Helper()
	store, err := partlog.Open(partlog.Options{FS: vfs.NewMem(1), Dir: "/logs"}, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.Close()) })
	l, err := store.Create(1, 0)
	require.NoError(t, err)
	for _, b := range batches {
		require.NoError(t, l.Append(b, l.View().HighWatermark(), 0))
	}
	return l.View()
}

func threeRecords(t *testing.T, value string) batch.Batch {
	t.Helper()
	b := batch.NewBuilder(batch.Options{})
	for range 3 {
		require.NoError(t, b.Append(1, []byte("key"), []byte(value)))
	}
	out, err := b.Build()
	require.NoError(t, err)
	return out
}

// Goal: a replica that was filled from a compacted one is not called different for
// what that lacked, whole batches or single records, but for everything else; and what
// another replica cannot read there is told. Method: logs of nine offsets, compared as by
// nodes that answer from them; the third cannot read its first batch.
func TestFilledFromACompactedReplicaIsNoDifference(t *testing.T) {
	t.Parallel()
	whole := replicaOf(t, threeRecords(t, "a"), threeRecords(t, "b"), threeRecords(t, "c"))
	var filter batch.Filter
	thin, err := filter.Retain(threeRecords(t, "b"), batch.NoHorizon, func(r *batch.Record) bool { return r.Offset == 2 })
	require.NoError(t, err)
	filler := batch.AppendFiller(nil, 0, 2, 0)
	damage := adminapi.Difference{From: 0, To: 6, Nodes: []int32{3}, Problems: []string{"node 3: damaged"}}
	for name, c := range map[string]struct {
		filled *partlog.View
		nodes  []*metafsm.Broker
		want   []adminapi.Difference
	}{
		"equal behind": {replicaOf(t, filler, thin, threeRecords(t, "c")), []*metafsm.Broker{{ID: 1}, {ID: 2}}, []adminapi.Difference{}},
		"different behind": {
			replicaOf(t, filler, thin, threeRecords(t, "x")),
			[]*metafsm.Broker{{ID: 1}, {ID: 2}},
			[]adminapi.Difference{{From: 6, To: 9, Nodes: []int32{1, 2}, Problems: []string{}}},
		},
		"all compacted":   {replicaOf(t, batch.AppendFiller(nil, 0, 8, 0)), []*metafsm.Broker{{ID: 1}, {ID: 2}}, []adminapi.Difference{}},
		"another damaged": {replicaOf(t, filler, thin, threeRecords(t, "c")), []*metafsm.Broker{{ID: 1}, {ID: 2}, {ID: 3}}, []adminapi.Difference{damage}},
	} {
		views := map[int32]*partlog.View{1: whole, 2: c.filled, 3: whole}
		compared := &comparison{
			image: metafsm.New().Image(),
			all: func(_ string, count int, do func(int)) {
				for i := range count {
					do(i)
				}
			},
			out: &adminapi.Comparison{Differences: []adminapi.Difference{}},
			ask: func(_ context.Context, n *metafsm.Broker, req sumsRequest) (*sumsResponse, error) {
				resp, err := sumsOf(views[n.ID], &req)
				if n.ID == 3 && req.To > 0 && req.From < 3 {
					resp.Problem = "damaged"
				}
				return resp, err
			},
		}
		compared.bounds(t.Context(), adminapi.CompareQuery{}, c.nodes)
		for compared.out.To < compared.out.End {
			require.True(t, compared.step(t.Context()), name)
		}
		require.Equal(t, int64(9), compared.out.End, name)
		require.True(t, compared.out.Compacted, name)
		require.Equal(t, c.want, compared.out.Differences, name)
	}
}
