package groups

import (
	"errors"

	"github.com/rs/zerolog"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
	"chronik/protocol/batch"
)

// codeUnknownServerError answers for a batch that could not even be built.
const codeUnknownServerError int16 = -1

// inFlight is an append whose decision waits. It is done when the outcome is
// known and, if good, the records are replayed; the two come in any order.
type inFlight struct {
	group   string
	commits int
	outcome *Appended
}

// append builds one batch of a decision's records and hands it to the log.
func (c *coordinator) append(ctx *runtime.Context, fx groupfsm.Effects) {
	c.tokens++
	token := c.tokens
	c.lead.appends[token] = &inFlight{group: fx.Group, commits: fx.Commits}
	b, err := c.build(ctx.Now().UnixMilli(), fx)
	if err != nil {
		ctx.Logger().Error().Err(err).Str("group", fx.Group).Msg("group records do not fit a batch")
		// As a message, so that the decision is settled like any other.
		ctx.Self().Send(&Appended{Token: token, Code: codeUnknownServerError})
		return
	}
	c.opts.Log.Append(ctx.Self(), Append{
		Partition: c.opts.Partition, Epoch: c.lead.epoch, Leadership: c.lead.number, Token: token,
		Batch: b, Transaction: fx.Transaction,
	})
}

// build makes the batch. Offsets inside a transaction carry the client's
// producer but no sequence: they are not the producer's own records.
func (c *coordinator) build(nowMs int64, fx groupfsm.Effects) (batch.Batch, error) {
	opts := batch.Options{}
	if t := fx.Transaction; t != nil {
		opts.Transactional = true
		opts.Producer = &batch.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch, BaseSequence: -1}
	}
	c.builder.Reset(opts)
	for _, r := range fx.Records {
		if err := c.builder.Append(nowMs, r.Key, r.Value); err != nil {
			return nil, err
		}
	}
	return c.builder.AppendTo(nil)
}

// appended takes the outcome of an append; a token of an older leadership is
// not known any more.
func (c *coordinator) appended(ctx *runtime.Context, m *Appended) {
	if c.lead == nil {
		return
	}
	if a := c.lead.appends[m.Token]; a != nil {
		a.outcome = m
		c.settle(ctx, m.Token, a)
	}
}

// settle finishes an append if it can be finished: the decision goes on, its
// answers are sent, and the next in line gets its turn.
func (c *coordinator) settle(ctx *runtime.Context, token uint64, a *inFlight) {
	if a.outcome == nil || (a.outcome.Code == codeNone && c.state.NextOffset() < a.outcome.NextOffset) {
		return
	}
	delete(c.lead.appends, token)
	nowMs := c.lead.nowMs(ctx)
	if a.outcome.Code == codeNone {
		c.opts.Metrics.commits.Add(float64(a.commits))
		c.carryOut(ctx, c.lead.groups.Applied(a.group, nowMs))
	} else {
		c.opts.Metrics.refused.Inc()
		c.carryOut(ctx, c.lead.groups.Failed(a.group, a.outcome.Code, nowMs))
	}
	c.pump(ctx, a.group)
}

// applied replays a batch and finishes what waited for it.
func (c *coordinator) applied(ctx *runtime.Context, m *Applied) {
	if c.state == nil || c.broken || m.BaseOffset+int64(m.Batch.LastOffsetDelta()) < c.state.NextOffset() {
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
	c.serveIfReady(ctx)
	c.settleReplayed(ctx)
	c.answerReads(ctx)
}

// replay gives a batch's records to the state. What cannot be read is skipped,
// on every replica alike, counted and logged.
func (c *coordinator) replay(ctx *runtime.Context, m *Applied) {
	b := m.Batch
	end := m.BaseOffset + int64(b.LastOffsetDelta()) + 1
	if b.IsControl() {
		if marker, err := batch.ParseMarker(b); err == nil {
			c.state.ReplayMarker(m.BaseOffset, marker.ProducerID, marker.Commit)
		} else {
			c.skip(ctx, m.BaseOffset, err)
		}
		c.state.Advance(end)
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
	c.state.Advance(end)
}

func (c *coordinator) skip(ctx *runtime.Context, offset int64, err error) {
	c.opts.Metrics.skipped.Inc()
	level := zerolog.ErrorLevel
	if errors.Is(err, groupfsm.ErrUnknownRecord) {
		level = zerolog.WarnLevel
	}
	ctx.Logger().WithLevel(level).Err(err).Int32("partition", c.opts.Partition).Int64("offset", offset).Msg("record skipped")
}

// settleReplayed finishes appends whose outcome came before their records.
func (c *coordinator) settleReplayed(ctx *runtime.Context) {
	if c.lead == nil {
		return
	}
	for _, token := range c.lead.replayedTokens(c.state.NextOffset()) {
		if a := c.lead.appends[token]; a != nil {
			c.settle(ctx, token, a)
		}
	}
}
