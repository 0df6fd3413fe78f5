package produce

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
)

// txnEndTimeout bounds a commit or abort.
const txnEndTimeout = 30 * time.Second

// txnWriter is the state of consecutive transactions. Records count as acknowledged only once their
// transaction is committed. The producer's gate guards it.
type txnWriter struct {
	id      string
	lines   int64 // records per transaction; 0 means all
	timeout time.Duration

	open   int64 // records in the open transaction
	before txnTally
	dead   bool // the client cannot continue
}

// txnTally holds the counts at the start of a transaction.
type txnTally struct {
	acknowledged, bytes int64
	parts               map[int32]ProducedPartition
}

// begin opens a transaction if none is open. The producer's gate is held.
func (p *producer) begin() error {
	if p.txn == nil || p.txn.open > 0 {
		return nil
	}
	if err := p.client.BeginTransaction(); err != nil {
		p.txn.dead = true
		return fmt.Errorf("beginning a transaction: %w", cli.RequestError(err, cli.OnTxn(cli.ToWrite)))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	t := txnTally{acknowledged: p.sum.Acknowledged, bytes: p.sum.Bytes, parts: make(map[int32]ProducedPartition)}
	for n, part := range p.parts {
		t.parts[n] = part.clone()
	}
	p.txn.before = t
	return nil
}

// commitFull commits a transaction that has all its lines. The producer's gate is held.
func (p *producer) commitFull(ctx context.Context) error {
	if p.txn == nil || p.txn.lines == 0 || p.txn.open < p.txn.lines {
		return nil
	}
	if err := p.client.Flush(ctx); err != nil {
		return nil //nolint:nilerr // cancelled: the transaction is aborted at the end
	}
	select {
	case <-p.failed:
		return nil // The transaction is aborted at the end.
	default:
		return p.endTxn(kgo.TryCommit)
	}
}

// endTxn commits or aborts the open transaction, if any. Unless it commits, its records are removed
// from the counts. The producer's gate is held.
func (p *producer) endTxn(how kgo.TransactionEndTry) error {
	x := p.txn
	if x == nil || x.open == 0 || x.dead {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), txnEndTimeout)
	defer cancel()
	if how == kgo.TryAbort {
		p.client.AbortBufferedRecords(ctx) //nolint:errcheck // EndTransaction reports a failure
	}
	err := p.client.EndTransaction(ctx, how)
	if how == kgo.TryCommit && (errors.Is(err, kerr.TransactionAbortable) || errors.Is(err, kerr.OperationNotAttempted)) {
		p.client.EndTransaction(ctx, kgo.TryAbort) //nolint:errcheck // if it fails, the transaction times out
	}
	n := x.open
	x.open, x.dead = 0, err != nil
	p.mu.Lock()
	defer p.mu.Unlock()
	if how == kgo.TryCommit && err == nil {
		p.open = openLines{first: p.open.first + int64(len(p.open.lines))}
		*p.sum.Transactions++
		return nil
	}
	p.sum.Acknowledged, p.sum.Bytes = x.before.acknowledged, x.before.bytes
	p.parts = make(map[int32]*ProducedPartition)
	for at, part := range x.before.parts {
		p.parts[at] = &part
	}
	*p.sum.Aborted += n
	records := cli.Count(n, "record")
	_, refused := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return fmt.Errorf("the transaction with the last %s was aborted", records)
	case how == kgo.TryAbort:
		return fmt.Errorf("the transaction with the last %s is not committed, and times out within %v: %w", records, x.timeout, cli.RequestError(err, cli.OnTxn(cli.ToWrite), cli.OnTopic(cli.ToWrite)))
	case refused:
		return fmt.Errorf("the transaction with the last %s was not committed: %w", records, cli.RequestError(err, cli.OnTxn(cli.ToWrite), cli.OnTopic(cli.ToWrite)))
	}
	return fmt.Errorf("the outcome of the transaction with the last %s is unknown (see 'chronik txn describe %s'): %w", records, x.id, err)
}

func (p *ProducedPartition) clone() ProducedPartition {
	c := *p
	if p.FirstOffset != nil {
		c.FirstOffset, c.LastOffset = new(*p.FirstOffset), new(*p.LastOffset)
	}
	return c
}
