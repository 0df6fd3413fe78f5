package engine

import (
	"context"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
)

// txnModel is a cluster with one producer that writes each transaction to three partitions. The
// producer advances by random steps between any two reads.
type txnModel struct {
	rnd      *rand.Rand
	pace     int  // a read is preceded by fewer steps than this
	bumps    bool // KIP-890
	unlisted bool

	status  txnStatus
	step    int
	ends    offsetMap
	open    map[cli.PartitionKey]int64
	markers []map[cli.PartitionKey]batch.Batch // of each committed transaction
}

const modelProducer = 7

func newTxnModel(seed uint64, bumps bool) *txnModel {
	return &txnModel{
		rnd: rand.New(rand.NewPCG(seed, 0)), pace: 3, bumps: bumps, ends: make(offsetMap), open: make(map[cli.PartitionKey]int64),
		status: txnStatus{producer: modelProducer, state: "Empty"},
	}
}

// advance takes the next of eight steps: begin, three writes, commit, three markers.
func (m *txnModel) advance() {
	step := m.step % 8
	m.step++
	p := cli.PartitionKey{Topic: "t", Partition: int32(step % 4)}
	switch {
	case step == 0:
		m.status.state, m.status.startMs = cli.TxnOngoing, int64(m.step)
	case step < 4:
		m.open[p] = m.ends[p]
		m.ends[p]++
	case step == 4:
		m.status.state, m.status.committing = cli.TxnPrepareCommit, true
		if m.markers = append(m.markers, make(map[cli.PartitionKey]batch.Batch)); m.bumps {
			m.status.epoch++
		}
	default:
		marker := batch.Batch(batch.AppendMarker(nil, batch.Marker{ProducerID: modelProducer, ProducerEpoch: m.status.epoch, Commit: true}))
		marker.SetBaseOffset(m.ends[p])
		m.markers[len(m.markers)-1][p] = marker
		m.ends[p]++
		if delete(m.open, p); step == 7 {
			m.status.state, m.status.committing = "CompleteCommit", false
		}
	}
}

func (m *txnModel) run() {
	for range m.rnd.IntN(m.pace) {
		m.advance()
	}
}

func (m *txnModel) listTxns(context.Context) (map[int64]string, error) {
	ids := make(map[int64]string)
	if m.run(); !m.unlisted {
		ids[modelProducer] = "billing"
	}
	return ids, nil
}

func (m *txnModel) describeTxns(_ context.Context, ids []string) (map[string]txnStatus, error) {
	m.run()
	all := make(map[string]txnStatus)
	for _, id := range ids {
		all[id] = m.status
	}
	return all, nil
}

func (*txnModel) checkCoordinators(context.Context) error { return nil }

func (m *txnModel) openTxns(context.Context) (open []unmarkedTxn, err error) {
	for p, first := range m.open {
		open = append(open, unmarkedTxn{p, modelProducer, first})
	}
	return open, nil
}

func (m *txnModel) endOffsets(context.Context) (offsetMap, error) {
	ends := make(offsetMap)
	for _, i := range m.rnd.Perm(3) {
		m.run()
		p := cli.PartitionKey{Topic: "t", Partition: int32(i + 1)}
		ends[p] = m.ends[p]
	}
	return ends, nil
}

// A cut includes every transaction that was committed before, with or without its markers, and any
// transaction in all of its partitions or in none.
func TestCutFallsBetweenTransactions(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2000) {
		m := newTxnModel(seed, seed%2 == 0)
		if m.bumps {
			m.pace = 3 + m.rnd.IntN(20) // Such a producer need not pause.
		}
		for range m.rnd.IntN(24) {
			m.advance()
		}
		committed := len(m.markers)
		var out strings.Builder
		c := newCutter(m, &out)
		c.quiet, c.poll = time.Hour, 0
		found, err := c.find(t.Context())
		require.NoError(t, err)
		require.Empty(t, out.String())
		for i, markers := range m.markers {
			included := 0
			for p, marker := range markers {
				if marker.BaseOffset() < found.ends[p] && found.includes(p, marker) {
					included++
				}
			}
			require.True(t, included == 3 || included == 0 && i >= committed, "seed %d: transaction %d is in %d partitions", seed, i, included)
		}
	}
}

// stoppedAt returns a model whose producer stands still after some steps, and a cutter that does not wait.
func stoppedAt(steps int) (*txnModel, *cutter, *strings.Builder) {
	m, out := newTxnModel(1, false), new(strings.Builder)
	m.pace = 1
	for range steps {
		m.advance()
	}
	c := newCutter(m, out)
	c.poll, c.unlisted, c.markers = 0, 0, 0
	return m, c, out
}

func TestCutFailsWithoutTheMarkersOfACommit(t *testing.T) {
	t.Parallel()
	_, c, _ := stoppedAt(6)
	require.ErrorContains(t, c.awaitCommits(t.Context()), `the transaction of "billing" is committed`)
	_, err := c.find(t.Context())
	require.ErrorContains(t, err, `the transaction of "billing" is committed`)
}

func TestCutWarnsOfUnlistedTransactions(t *testing.T) {
	t.Parallel()
	m, c, out := stoppedAt(4)
	m.unlisted = true
	found, err := c.find(t.Context())
	require.NoError(t, err)
	require.True(t, maps.Equal(m.ends, found.ends))
	require.Contains(t, out.String(), "warning: no coordinator lists the transactions of producer 7")
}
