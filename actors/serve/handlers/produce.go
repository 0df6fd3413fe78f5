package handlers

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/serve/conn"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/cluster/quota"
	"chronik/cluster/topicconfig"
	"chronik/protocol"
	"chronik/protocol/batch"
)

// requestState is what a recycled request keeps for the hot paths.
type requestState struct {
	produce produceCall
}

func stateOf(r *conn.Request) *requestState {
	s, ok := r.State.(*requestState)
	if !ok {
		s = new(requestState)
		r.State = s
	}
	return s
}

// produceCall is a Produce request in flight. It responds when its last partition is done. The next
// request reuses all its memory.
type produceCall struct {
	h    *Handler
	r    *conn.Request
	req  protocol.ProduceRequest
	resp protocol.ProduceResponse
	// parts has one element per partition of the request, in order. It must not be reallocated
	// while operations are in flight.
	parts     []producePart
	responses []protocol.ProducePartitionResponse
	left      atomic.Int32
	openBy    time.Time // see awaitOpening; zero until that waits
	// transactional is set if any batch is part of a transaction.
	transactional bool
	// overQuota is set if the client's quota rejects the request.
	overQuota bool
}

// producePart is one partition's batch. It completes itself: an operation's
// Completer is its address.
type producePart struct {
	commit.Op
	call   *produceCall
	handle *partition.Handle
	resp   *protocol.ProducePartitionResponse
	// stamped is set if the topic uses LogAppendTime.
	stamped bool
	known   atomic.Bool // resp is complete
}

// produce serves Produce.
//
// Each batch is validated on the connection's goroutine and sent to its partition's actor. With
// acks 1 or -1, the response follows once the batch is replicated, durable and applied. With acks 0
// there is no response, and an error closes the connection.
//
// Version notes: v5 adds the log start offset, v8 error messages, v10 leader hints (KIP-951), v13
// topic ids (KIP-516).
func (h *Handler) produce(r *conn.Request) error {
	c := &stateOf(r).produce
	c.h, c.r, c.openBy, c.transactional, c.overQuota = h, r, time.Time{}, false, false
	if err := protocol.DecodeProduceRequest(&c.req, r.Header.Version, r.Body); err != nil {
		return &conn.ProtocolError{Err: err}
	}
	if m := meterOf(r, quota.ProducerByteRate); m != nil {
		if err := c.throttle(m); err != nil {
			c.forget()
			return err
		}
	}
	c.prepare()
	now := h.opts.Now()
	image := h.opts.Metadata.Image()
	mayTransact := !h.needsACLs(r.Conn) || c.mayTransact()
	at := 0
	for i := range c.req.Topics {
		rt := &c.req.Topics[i]
		t := topicOf(image, rt.Name, rt.ID)
		known := t != nil || c.req.Version < topicIDFrom
		allowed := !known || h.mayUse(r, image, toWrite, t, rt.Name)
		for j := range rt.Partitions {
			switch p := &c.parts[at]; {
			case !mayTransact:
				p.refuse(h, kerr.TransactionalIDAuthorizationFailed, "")
			case !allowed:
				p.refuse(h, kerr.TopicAuthorizationFailed, "")
			case c.overQuota:
				c.rejectOverQuota(p, t, &rt.Partitions[j])
			default:
				c.check(p, t, &rt.Partitions[j], now)
			}
			at++
		}
	}
	if c.transactional {
		w := beginWait(r)
		c.verify(image)
		w.end()
	}
	// The request itself counts as one part, so that it cannot complete before all batches are
	// sent.
	c.left.Store(1)
	for i := range c.parts {
		p := &c.parts[i]
		if p.handle != nil {
			c.left.Add(1)
			p.handle.Ref.Send(&p.Op)
		}
	}
	c.r.RespondWithin(timeoutOf(c.req.TimeoutMs)+produceGrace, c)
	c.partDone()
	return nil
}

// mayTransact reports whether the client may write the request's transactional batches, if any.
func (c *produceCall) mayTransact() bool {
	for i := range c.req.Topics {
		for j := range c.req.Topics[i].Partitions {
			if b := batch.Batch(c.req.Topics[i].Partitions[j].Records); len(b) >= batch.HeaderSize && b.IsTransactional() {
				a := c.h.producerPermissionsOf(c.r)
				return c.req.TransactionalID != nil && a.may(toWrite, aTransaction, string(c.req.TransactionalID))
			}
		}
	}
	return true
}

// prepare lays out the response.
func (c *produceCall) prepare() {
	total := 0
	for i := range c.req.Topics {
		total += len(c.req.Topics[i].Partitions)
	}
	if cap(c.parts) < total {
		c.parts = make([]producePart, total)
		c.responses = make([]protocol.ProducePartitionResponse, total)
	}
	c.parts, c.responses = c.parts[:total], c.responses[:total]
	c.resp.Topics = c.resp.Topics[:0]
	at := 0
	for i := range c.req.Topics {
		t := &c.req.Topics[i]
		n := len(t.Partitions)
		c.resp.Topics = append(c.resp.Topics, protocol.ProduceTopicResponse{
			Name: t.Name, ID: t.ID, Partitions: c.responses[at : at+n : at+n],
		})
		for j := range t.Partitions {
			c.responses[at] = protocol.ProducePartitionResponse{
				Index: t.Partitions[j].Index, BaseOffset: -1, LogAppendTimeMs: -1, LogStartOffset: -1,
			}
			p := &c.parts[at]
			p.Reset()
			p.call, p.handle, p.resp, p.stamped = c, nil, &c.responses[at], false
			at++
		}
	}
}

// check validates one partition's batch. It leaves p.handle nil if the partition is rejected.
func (c *produceCall) check(p *producePart, t *metafsm.Topic, rp *protocol.ProducePartition, now time.Time) {
	h := c.h
	switch {
	case c.req.Acks < -1 || c.req.Acks > 1:
		p.refuse(h, kerr.InvalidRequiredAcks, "acks must be 0, 1 or -1")
		return
	case c.req.TransactionalID != nil && !h.transactional():
		p.refuse(h, kerr.TransactionalIDAuthorizationFailed, noTransactions)
		return
	case t == nil && c.req.Version >= topicIDFrom:
		p.refuse(h, kerr.UnknownTopicID, "")
		return
	case t != nil && t.Internal:
		p.refuse(h, kerr.InvalidTopicException, "clients may not write to internal topics")
		return
	}
	if c.r.Cut {
		p.refuse(h, kerr.MessageTooLarge, "the request exceeds the broker's socket.request.max.bytes; send smaller requests")
		return
	}
	hd, _, _, kerror := h.find(t, rp.Index)
	if kerror == kerr.NotLeaderForPartition && c.awaitOpening(c.r.Conn.Context(), &t.Partitions[rp.Index]) {
		hd, _, _, kerror = h.find(t, rp.Index)
	}
	p.Missed = h.missed
	if t != nil {
		p.Origin = commit.Origin{Topic: t.ID, Partition: rp.Index}
	}
	if kerror != nil {
		if t != nil && kerror.Retriable {
			h.missed.Note(p.Origin, rp.Records)
		}
		p.refuse(h, kerror, "")
		return
	}
	b, err := h.admit(rp.Records, t.Config, c.req.Version, now)
	if err != nil {
		p.refuseErr(h, err)
		return
	}
	if b.IsTransactional() {
		if c.req.TransactionalID == nil {
			p.refuse(h, kerr.TransactionalIDAuthorizationFailed, "a transactional batch needs a transactional id")
			return
		}
		c.transactional = true
	}
	p.Batch = b
	p.Done = p
	p.Timeout = timeoutOf(c.req.TimeoutMs)
	p.handle = hd
	p.known.Store(false)
	p.stamped = t.Config.Timestamp == topicconfig.LogAppendTime
}

// timeoutOf bounds how long a batch may wait for its commit.
func timeoutOf(timeoutMs int32) time.Duration {
	const shortest, longest = 100 * time.Millisecond, 5 * time.Minute
	return min(max(time.Duration(timeoutMs)*time.Millisecond, shortest), longest)
}

// zstdFrom is the first version of Produce that allows zstd.
const zstdFrom = 7

// admit validates a batch against the topic's configuration, and changes its timestamp or codec if
// the configuration requires it.
func (h *Handler) admit(records []byte, cfg *topicconfig.Config, version int16, now time.Time) (batch.Batch, error) {
	b, err := batch.Validate(records, batch.Limits{
		MaxBatchBytes:        max(int(cfg.MaxMessageBytes), 1), // 0 would be no limit
		MaxDecompressedBytes: min(int(cfg.MaxDecompressedBytes), batch.DefaultMaxDecompressedBytes),
		LogAppendTime:        cfg.Timestamp == topicconfig.LogAppendTime,
		RequireKeys:          cfg.Compacts(),
		RefuseZstd:           version < zstdFrom,
		Timestamps: batch.TimestampLimits{
			Check: true, NowMs: now.UnixMilli(), BeforeMaxMs: cfg.BeforeMaxMs, AfterMaxMs: cfg.AfterMaxMs,
		},
	})
	if err != nil {
		return nil, err
	}
	if want, ok := codecOf(cfg.Compression); ok && want != b.Codec() {
		if b, err = batch.Recompress(b, want); err != nil {
			return nil, err
		}
		if len(b) > int(cfg.MaxMessageBytes) {
			return nil, &batch.Error{Kind: kerr.MessageTooLarge, Reason: "batch is larger than max.message.bytes with the topic's compression.type"}
		}
	}
	if cfg.Timestamp == topicconfig.LogAppendTime {
		b.SetLogAppendTime(now.UnixMilli())
	}
	return b, nil
}

// codecOf returns the codec that compression.type demands, false for
// "producer".
func codecOf(c topicconfig.Compression) (batch.Codec, bool) {
	switch c {
	case topicconfig.CompressionUncompressed:
		return batch.None, true
	case topicconfig.CompressionGzip:
		return batch.Gzip, true
	case topicconfig.CompressionSnappy:
		return batch.Snappy, true
	case topicconfig.CompressionLZ4:
		return batch.LZ4, true
	case topicconfig.CompressionZstd:
		return batch.Zstd, true
	default:
		return 0, false
	}
}

func (p *producePart) refuse(h *Handler, e *kerr.Error, message string) {
	p.resp.ErrorCode, p.resp.ErrorMessage = h.count(e), message
}

func (p *producePart) refuseErr(h *Handler, err error) {
	p.refuse(h, codeOf(err), err.Error())
	if b, ok := errors.AsType[*batch.Error](err); ok {
		for _, r := range b.Records {
			p.resp.RecordErrors = append(p.resp.RecordErrors, protocol.RecordError{BatchIndex: r.Index, Message: r.Reason})
		}
	}
}

// OpDone implements commit.Completer.
func (p *producePart) OpDone(op *commit.Op) {
	c := p.call
	res := &op.Result
	p.resp.LogStartOffset = res.LogStart
	if e := ErrorOf(res); e != nil {
		if e == kerr.OutOfOrderSequenceNumber && op.Missed.Behind(op.Origin, op.Batch) {
			// librdkafka would abort the transaction of a producer whose sequence is broken.
			e = kerr.NotEnoughReplicas
		}
		message := ""
		if res.Err != nil {
			message = res.Err.Error()
		}
		if e.Retriable {
			op.Missed.Note(op.Origin, op.Batch)
		}
		p.refuse(c.h, e, message)
		p.resp.LogStartOffset = -1
	} else {
		op.Missed.Appended(op.Origin, op.Batch)
		p.resp.BaseOffset = res.BaseOffset
		if p.stamped {
			p.resp.LogAppendTimeMs = res.AppendTimeMs
		}
		records := batch.Batch(op.Batch).NumRecords()
		c.h.metrics.produced.Add(float64(records))
		c.h.metrics.produceB.Add(float64(len(op.Batch)))
		p.handle.Traffic.RecordsIn.Add(int64(records))
		p.handle.Traffic.BytesIn.Add(int64(len(op.Batch)))
	}
	op.Batch = nil
	p.known.Store(true)
	c.partDone()
}

func (c *produceCall) partDone() {
	if c.left.Add(-1) > 0 {
		return
	}
	if c.req.Acks == 0 {
		c.endSilently()
		return
	}
	if c.misdirected() && c.unsettled() {
		go func() {
			c.h.awaitLeaders(c.r.Conn.Context(), c.unsettled)
			c.answer()
		}()
		return
	}
	c.answer()
}

func (c *produceCall) answer() {
	c.nameLeaders()
	failed := false
	for i := range c.responses {
		failed = failed || isClusterFault(c.responses[i].ErrorCode)
	}
	c.h.answered(c.r, failed && !c.overQuota)
	c.resp.ThrottleMs = c.r.Conn.MutedMs()
	dst, start := protocol.BeginFrame(c.r.Scratch())
	dst = protocol.AppendResponseHeader(dst, protocol.Produce, c.r.Header.Version, c.r.Header.CorrelationID)
	dst = protocol.AppendProduceResponse(dst, c.r.Header.Version, &c.resp)
	protocol.EndFrame(dst, start)
	c.forget()
	c.r.Respond(dst)
}

// forget drops the references to the request's frame, which may be large: a recycled request may
// stay idle for a long time.
func (c *produceCall) forget() {
	c.req.Forget()
	clear(c.resp.Topics)
}

// endSilently finishes an acks=0 request. As in Kafka, the only way to report an error is to close
// the connection.
func (c *produceCall) endSilently() {
	c.forget()
	for i := range c.responses {
		if code := c.responses[i].ErrorCode; code != 0 {
			c.r.Abort(fmt.Errorf("produce with acks=0: %w", kerr.ErrorForCode(code)))
			return
		}
	}
	c.r.RespondNothing()
}
