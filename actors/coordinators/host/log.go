package host

import (
	"errors"
	"slices"

	"github.com/rs/zerolog"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/protocol/batch"
)

// inFlight is an append that has not completed. It completes when its outcome is known and, if it
// succeeded, its records are replayed. The two arrive in either order.
type inFlight struct {
	key     string
	done    func(code int16)
	outcome *statelog.Appended
}

// Append writes records as one batch, inside txn unless that is nil. Unless the leadership ends
// first, done is called from a later message: with 0 once the records are in the state, or with a
// Kafka error code. The key's queue then resumes.
func (c *Coordinator[T]) Append(ctx *runtime.Context, key string, records []groupfsm.Record, txn *groupfsm.Transaction, done func(code int16)) {
	c.tokens++
	l, token := c.lead, c.tokens
	l.appends[token] = inFlight{key: key, done: done}
	b, err := c.build(ctx.Now().UnixMilli(), records, txn)
	if err != nil {
		ctx.Logger().Error().Err(err).Str("id", key).Msg("coordinator records do not fit in a batch")
		// Sent as a message so that the append completes like any other.
		ctx.Self().Send(&statelog.Appended{Token: token, Code: codeUnknownServerError})
		return
	}
	c.opts.Log.Append(ctx.Self(), statelog.Append{
		Partition: c.opts.Partition, Epoch: l.Epoch, Leadership: l.Leadership, Token: token, Batch: b, Transaction: txn,
	})
}

// build encodes a batch. Inside a transaction it carries the client's producer ID but no sequence,
// because the records are not the producer's own.
func (c *Coordinator[T]) build(nowMs int64, records []groupfsm.Record, txn *groupfsm.Transaction) (batch.Batch, error) {
	opts := batch.Options{}
	if txn != nil {
		opts.Transactional = true
		opts.Producer = &batch.Producer{ID: txn.ProducerID, Epoch: txn.ProducerEpoch, BaseSequence: -1}
	}
	c.builder.Reset(opts)
	for _, r := range records {
		if err := c.builder.Append(nowMs, r.Key, r.Value); err != nil {
			return nil, err
		}
	}
	return c.builder.AppendTo(nil)
}

// appended records the outcome of an append. Tokens of earlier leaderships are unknown and ignored.
func (c *Coordinator[T]) appended(ctx *runtime.Context, m *statelog.Appended) {
	if c.lead == nil {
		return
	}
	if a, ok := c.lead.appends[m.Token]; ok {
		a.outcome = m
		c.lead.appends[m.Token] = a
		if c.isComplete(a) {
			c.complete(ctx, m.Token)
		}
	}
}

func (c *Coordinator[T]) isComplete(a inFlight) bool {
	return a.outcome != nil && (a.outcome.Code != codeNone || a.outcome.NextOffset <= c.state.NextOffset())
}

func (c *Coordinator[T]) complete(ctx *runtime.Context, token uint64) {
	a := c.lead.appends[token]
	delete(c.lead.appends, token)
	a.done(a.outcome.Code)
	c.Resume(ctx, a.key)
}

// applied replays a batch and completes the appends and reads that waited for it.
func (c *Coordinator[T]) applied(ctx *runtime.Context, m *statelog.Applied) {
	end := m.BaseOffset + int64(m.Batch.LastOffsetDelta()) + 1
	if c.state == nil || c.broken || end <= c.state.NextOffset() {
		return
	}
	if m.BaseOffset-m.Removed > c.state.NextOffset() {
		c.broken = true
		ctx.Logger().Error().Int32("partition", c.opts.Partition).
			Int64("offset", m.BaseOffset).Int64("expected", c.state.NextOffset()).Msg("gap in the applied log")
		c.endLeadership()
		return
	}
	c.replay(ctx, m)
	c.state.Advance(end)
	c.serveIfReady(ctx)
	if c.lead == nil {
		return
	}
	var tokens []uint64
	for token, a := range c.lead.appends {
		if c.isComplete(a) {
			tokens = append(tokens, token)
		}
	}
	slices.Sort(tokens)
	for _, token := range tokens {
		c.complete(ctx, token)
	}
	c.finishRound(ctx)
}

// replay applies a batch to the state. Every replica skips the same unreadable records.
func (c *Coordinator[T]) replay(ctx *runtime.Context, m *statelog.Applied) {
	b := m.Batch
	if b.IsControl() {
		if marker, err := batch.ParseMarker(b); err == nil {
			c.state.ReplayMarker(m.BaseOffset, marker.ProducerID, marker.Commit)
		} else {
			c.skip(ctx, m.BaseOffset, err)
		}
		return
	}
	producer := groupfsm.NoProducer
	if b.IsTransactional() {
		producer = b.ProducerID()
	}
	for r, err := range batch.Records(b) {
		if err != nil {
			c.skip(ctx, m.BaseOffset, err)
			break
		}
		offset := m.BaseOffset + r.Offset - b.BaseOffset()
		if err := c.state.Replay(offset, producer, r.Key, r.Value); err != nil {
			c.skip(ctx, offset, err)
		}
	}
}

func (c *Coordinator[T]) skip(ctx *runtime.Context, offset int64, err error) {
	if c.OnSkip != nil {
		c.OnSkip()
	}
	level := zerolog.ErrorLevel
	if errors.Is(err, groupfsm.ErrUnknownRecord) {
		level = zerolog.WarnLevel
	}
	ctx.Logger().WithLevel(level).Err(err).Int32("partition", c.opts.Partition).Int64("offset", offset).Msg("record skipped")
}
