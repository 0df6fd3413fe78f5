package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/batch"
)

// What transactions wrote that were given up does not get into a copy, nor do their marks.
func TestAbortedTransactionsAreLeftOut(t *testing.T) {
	t.Parallel()
	var f aborted
	given := []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 7, FirstOffset: 2}}
	data := func(producer, base int64) batch.Batch {
		b := batch.NewBuilder(batch.Options{BaseOffset: base, Producer: &batch.Producer{ID: producer}, Transactional: true})
		require.NoError(t, b.Append(0, nil, nil))
		built, err := b.Build()
		require.NoError(t, err)
		return built
	}
	mark := func(producer, base int64) batch.Batch {
		b := batch.Batch(batch.AppendMarker(nil, batch.Marker{ProducerID: producer}))
		b.SetBaseOffset(base)
		return b
	}
	f.expect(given)
	f.expect(given) // each answer names it
	for i, c := range []struct {
		b     batch.Batch
		drops bool
	}{{data(7, 0), false}, {mark(7, 1), true}, {data(7, 2), true}, {data(8, 3), false}, {mark(7, 4), true}, {data(7, 5), false}, {mark(8, 6), true}} {
		require.Equal(t, c.drops, f.drops(c.b), i)
	}
}
