package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/produce"
	"chronik/cmd/chronik/internal/txn"
	"chronik/internal/tier"
)

// openTxn writes a record in a transaction of its own and leaves it open.
func openTxn(t *testing.T, bootstrap, id, topic string) *kgo.Client {
	t.Helper()
	cl := newClient(t, bootstrap, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, cl.BeginTransaction())
	require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("open")}).FirstErr())
	return cl
}

// Goal: transactions are written, seen and ended through the command line, and who reads
// committed records gets what is committed and no more. Method: a node; another producer leaves a
// transaction open.
func TestTxnLife(t *testing.T) {
	tier.Integration(t)
	n := startNode(t, t.TempDir())
	t.Setenv("CHRONIK_BOOTSTRAP", n.Fact("kafka"))
	chronik(t, "", "topic", "create", "t", "-p", "1", "-r", "1").ok(t)
	s := into[produce.Summary](t, chronik(t, "a\nb\nc\n", "produce", "t", "--transactional-id", "x", "--transaction-lines", "2", "--json"))
	require.Equal(t, []int64{3, 2, 0}, []int64{s.Acknowledged, *s.Transactions, *s.Aborted})

	// The third transaction fails, with the lines that belong to it.
	r := chronik(t, "d\ne\nf\ntoo long\n", "produce", "t", "--transactional-id", "x", "--transaction-lines", "2", "--max-record-bytes", "5")
	r.fails(t, cli.ExitFailure, "the transaction with the last 1 record was aborted; all lines before line 3 are acknowledged")
	require.Contains(t, r.err, "2 records acknowledged in 1 transaction")

	owner := openTxn(t, n.Fact("kafka"), "owner", "t")
	read := func(flags ...string) string {
		return strings.Join(strings.Fields(chronik(t, "", append([]string{"consume", "t", "--until-end"}, flags...)...).ok(t).out), " ")
	}
	require.Equal(t, "a b c d e f open", read())
	require.Equal(t, "a b c d e", read("--read-committed"))
	require.Equal(t, "a b c d e", read("--read-committed", "--group", "g"))

	open := into[[]txn.Info](t, chronik(t, "", "txn", "list", "--open", "--json"))
	require.Len(t, open, 1)
	require.Equal(t, "owner", open[0].ID)
	require.Equal(t, []cli.TopicPartitions{{Topic: "t", Partitions: []int32{0}}}, open[0].Partitions)
	require.Regexp(t, `(?m)^x +CompleteAbort +- `, chronik(t, "", "txn", "list").ok(t).out)
	require.Empty(t, into[[]txn.Info](t, chronik(t, "", "txn", "list", "--open-for", "1h", "--json")))
	d := into[txn.Description](t, chronik(t, "", "txn", "describe", "owner", "--json"))
	require.Equal(t, cli.TxnOngoing, d.State)
	require.NotNil(t, d.Writes[0].FirstOffset)
	require.Contains(t, chronik(t, "", "txn", "describe", "owner").ok(t).out, "transactional ID owner, state Ongoing, producer ")

	chronik(t, "", "txn", "abort", "--topic", "t", "--partition", "0", "--producer", "999", "-y").fails(t, cli.ExitFailure, "producer 999 has no open transaction in t-0")
	producer := []string{"txn", "abort", "--topic", "t", "--partition", "0", "-y", "--producer"}
	chronik(t, "", append(producer, fmt.Sprint(d.ProducerID))...).fails(t, cli.ExitFailure, `is not hanging: it belongs to "owner"`)
	require.Contains(t, chronik(t, "", "txn", "abort", "owner", "--yes").ok(t).out, "aborted the transaction of owner in t-0; its producer ")
	require.Error(t, owner.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("late")}).FirstErr())
	chronik(t, "", "txn", "abort", "owner", "--yes").fails(t, cli.ExitFailure, `transactional ID "owner" has no open transaction`)
	chronik(t, "", "txn", "abort", "nobody", "--yes").fails(t, cli.ExitFailure, `transactional ID "nobody" does not exist`)
	require.Equal(t, "a b c d e", read("--read-committed"))
}

// Goal: a transaction that hangs in a partition is ended there. Method: a fake cluster whose
// coordinators have forgotten it.
func TestHangingTxnIsAborted(t *testing.T) {
	c := fake(t, "t")
	openTxn(t, c.ListenAddrs()[0], "x", "t")
	producer := fmt.Sprint(into[txn.Description](t, chronik(t, "", "txn", "describe", "x", "--json")).ProducerID)
	c.ControlKey(kmsg.ListTransactions.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return req.ResponseKind(), nil, true
	})
	var asked *kmsg.WriteTxnMarkersRequest
	c.ControlKey(kmsg.WriteTxnMarkers.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		asked, _ = req.(*kmsg.WriteTxnMarkersRequest)
		return nil, nil, false
	})
	r := chronik(t, "", "txn", "abort", "--topic", "t", "--partition", "0", "--producer", producer, "--yes").ok(t)
	require.Equal(t, "aborted the transaction of producer "+producer+" that hung in t-0 from offset 0 on\n", r.out)
	require.False(t, asked.Markers[0].Committed)
}
