package handlers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/actors/shards/commit"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
)

// deleteRecords serves DeleteRecords (KIP-107). The new log start offset is replicated through the
// shard's log. The response follows once it is applied here; files are deleted later.
//
// Offset -1 means the high watermark. An offset below the log start changes nothing. The response
// has the resulting log start offset.
func (h *Handler) deleteRecords(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DeleteRecordsRequest)
	resp := q.ResponseKind().(*kmsg.DeleteRecordsResponse)
	ctx, cancel := within(r, q.TimeoutMillis)
	defer cancel()
	image := h.opts.Metadata.Image()
	var asked int
	for i := range q.Topics {
		asked += len(q.Topics[i].Partitions)
	}
	done := make(trims, asked)
	refused := make([]*kerr.Error, asked)
	sent, at := 0, 0
	a := h.permissionsOf(r)
	deadline, _ := ctx.Deadline()
	timeout := time.Until(deadline)
	for i := range q.Topics {
		allowed := a.may(toDelete, aTopic, q.Topics[i].Topic)
		for j := range q.Topics[i].Partitions {
			p := &q.Topics[i].Partitions[j]
			if !allowed {
				refused[at] = kerr.TopicAuthorizationFailed
			} else if refused[at] = h.trim(image, q.Topics[i].Topic, p.Partition, p.Offset, timeout, &trim{at: at, done: done}); refused[at] == nil {
				sent++
			}
			at++
		}
	}
	results := done.collect(ctx, sent)
	at = 0
	for i := range q.Topics {
		out := kmsg.NewDeleteRecordsResponseTopic()
		out.Topic = q.Topics[i].Topic
		for j := range q.Topics[i].Partitions {
			p := kmsg.NewDeleteRecordsResponseTopicPartition()
			p.Partition, p.LowWatermark = q.Topics[i].Partitions[j].Partition, -1
			e := refused[at]
			if e == nil {
				res, ok := results[at]
				if !ok {
					res.Err = commit.ErrUnknownOutcome
				}
				if e = ErrorOf(&res); e == nil {
					p.LowWatermark = res.LogStart
				}
			}
			p.ErrorCode = h.count(e)
			out.Partitions = append(out.Partitions, p)
			at++
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// trim is the in-flight operation for one partition. It is never reused, because it may outlive its
// request.
type trim struct {
	commit.Op
	at   int
	done trims
}

// OpDone implements commit.Completer.
func (t *trim) OpDone(op *commit.Op) { t.done <- trimmed{t.at, op.Result} }

type trimmed struct {
	at  int
	res commit.Result
}

// trims is buffered for all operations of a request, so a send never blocks.
type trims chan trimmed

// collect waits for n results, or until ctx is done.
func (c trims) collect(ctx context.Context, n int) map[int]commit.Result {
	out := make(map[int]commit.Result, n)
	for len(out) < n {
		select {
		case t := <-c:
			out[t.at] = t.res
		case <-ctx.Done():
			return out
		}
	}
	return out
}

// trim proposes the new log start offset of one partition, or returns an error.
func (h *Handler) trim(image *metafsm.Image, topic string, index int32, offset int64, timeout time.Duration, op *trim) *kerr.Error {
	t := image.Topic(topic)
	if h.isInternal(topic) {
		return kerr.InvalidTopicException
	}
	hd, _, l, kerror := h.find(t, index)
	switch {
	case kerror != nil:
		return kerror
	case t.Config.Compacts() && !t.Config.Deletes():
		return kerr.PolicyViolation // a compacted topic keeps the last record of each key
	case offset < -1:
		return kerr.OffsetOutOfRange
	}
	if offset == -1 {
		offset = l.View().HighWatermark()
	}
	op.Partition, op.Done, op.Timeout = hd.ID, op, timeout
	op.Control = entry.AdvanceLogStart{Partition: hd.ID, Offset: offset}
	hd.Queue.Send(&op.Op)
	return nil
}

func auditDeleteRecords(d *audit.Details, q *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			d.SetResult(audit.Target{Name: t.Topic, Index: p.Partition}, p.ErrorCode)
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			d.Add(d.Code(audit.Target{Name: t.Topic, Index: p.Partition}), "%s/%d below %d", audit.Truncate(t.Topic), p.Partition, p.Offset)
		}
	}
}
