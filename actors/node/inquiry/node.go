package inquiry

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/health/why"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// nodeRequest is the request of methodNode. Every part is optional.
type nodeRequest struct {
	Logs  []logRequest
	Query *why.Query
	// Producers are those whose transactional ids are wanted.
	Producers []int64
}

type logRequest struct {
	Partition uint64
	Offset    int64
	// WrittenSinceMs requests why.Log.Written, unless it is 0.
	WrittenSinceMs int64
	Sample         bool
}

type nodeResponse struct {
	// Logs has the partitions that the node leads.
	Logs     map[uint64]*why.Log
	TxnIDs   map[int64]string
	Activity why.Activity
}

func newNodeResponse() *nodeResponse {
	return &nodeResponse{Logs: make(map[uint64]*why.Log), TxnIDs: make(map[int64]string)}
}

// add merges a response. If two nodes claim to lead a partition, the longer log is the current one.
func (r *nodeResponse) add(other *nodeResponse) {
	for id, l := range other.Logs {
		if known := r.Logs[id]; l != nil && (known == nil || known.End < l.End) {
			r.Logs[id] = l
		}
	}
	maps.Copy(r.TxnIDs, other.TxnIDs)
	r.Activity.Add(&other.Activity)
}

// ownFacts answers methodNode.
func (x *Inquirer) ownFacts(ctx context.Context, _ string, req *nodeRequest) (*nodeResponse, error) {
	ctx, cancel := x.Work.Within(ctx, timeout)
	defer cancel()
	resp := newNodeResponse()
	for _, q := range req.Logs[:min(len(req.Logs), partitionsMax)] {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if l := x.ownLog(q); l != nil {
			resp.Logs[q.Partition] = l
		}
	}
	if h := x.Handler.Load(); h != nil && req.Query != nil { // after the logs, so that it includes every fetch that they reflect
		resp.Activity = h.Activity(req.Query)
	}
	if len(req.Producers) == 0 {
		return resp, nil
	}
	list := kmsg.NewPtrListTransactionsRequest()
	list.ProducerIDFilters = req.Producers
	listed, err := await(ctx, x, func(reply func(kmsg.Response, error)) { x.Txns.Handle(list, func(r kmsg.Response) { reply(r, nil) }) })
	if r, ok := listed.(*kmsg.ListTransactionsResponse); ok {
		for _, t := range r.TransactionStates {
			resp.TxnIDs[t.ProducerID] = t.TransactionalID
		}
	}
	return resp, err
}

// ownLog describes a partition that this node leads, or returns nil.
func (x *Inquirer) ownLog(q logRequest) *why.Log {
	h := x.Table.Get(q.Partition)
	if h == nil || !h.Role.Load().Local {
		return nil
	}
	log := h.Log()
	if log == nil {
		return nil
	}
	v := log.View()
	l := &why.Log{Start: v.LogStart(), Stable: v.LastStable(), End: v.HighWatermark()}
	from := max(q.Offset, l.Start)
	if err := findUnread(v, from, l); err != nil {
		return nil
	}
	if shard, ok := x.Shards.Hosted(h.Shard); ok && l.Stable < l.End {
		if p, open := shard.Data.OldestTxn(q.Partition); open && p.TxnFirstOffset <= l.Stable {
			l.Txn = &why.Txn{Producer: p.ID, AgeMs: x.Clock.Latest().UnixMilli() - p.TxnStartMs}
		}
	}
	if q.WrittenSinceMs != 0 {
		if offset, _, _, found, err := v.OffsetForTimestamp(q.WrittenSinceMs); found && err == nil {
			l.Written = l.End - offset
		}
	}
	if q.Sample {
		l.Sample = sampleKeys(v, from)
	}
	return l
}

// Limits on what an inquiry reads of a partition.
const (
	skippedBatchesMax = 64
	sampleBytes       = 1 << 20
	sampleRecords     = 10_000
	keyBytesMax       = 100
)

// findUnread looks for the first batch with records that are not aborted. Consumers need not commit
// past the others.
func findUnread(v *partlog.View, offset int64, l *why.Log) error {
	var r partlog.Read
	defer r.Release()
	for skipped := 0; offset < l.End; skipped++ {
		r.Release()
		if err := v.Read(&r, offset, 0, true, l.End); err != nil || r.Bytes == 0 {
			return err
		}
		b := batch.Batch(r.Bufs[0])
		aborted := b.IsTransactional() && slices.ContainsFunc(v.AbortedIn(nil, offset, r.Next), func(t batch.AbortedTxn) bool {
			return t.ProducerID == b.ProducerID()
		})
		if !b.IsControl() && b.NumRecords() > 0 && !aborted || skipped == skippedBatchesMax {
			l.Unread, l.UnreadMs = true, b.MaxTimestamp()
			break
		}
		offset = r.Next
	}
	return nil
}

// sampleKeys finds the most frequent key among the records from an offset. It returns nil if they
// cannot be read.
func sampleKeys(v *partlog.View, from int64) *why.Sample {
	var r partlog.Read
	defer r.Release()
	if v.Read(&r, from, sampleBytes, true, v.HighWatermark()) != nil {
		return nil
	}
	type tally struct {
		count int
		first int64
	}
	s, keys, bytes := new(why.Sample), make(map[[sha256.Size]byte]tally), 0
	more := func() bool { return s.Records < sampleRecords && bytes < 16*sampleBytes } // after decompression
	visit := func(record *batch.Record) bool {
		if bytes += len(record.Key) + len(record.Value); record.Offset < from {
			return true
		}
		if s.Records++; record.Key != nil {
			hash := sha256.Sum256(record.Key)
			t, seen := keys[hash]
			if t.count++; !seen {
				t.first = record.Offset
			}
			if keys[hash] = t; t.count > s.WithKey {
				s.WithKey, s.Offset = t.count, t.first
				s.Key = string(record.Key[:min(len(record.Key), keyBytesMax)])
			}
		}
		return more()
	}
	for _, buf := range r.Bufs {
		for len(buf) > 0 && more() {
			b, rest, err := batch.Next(buf)
			if err != nil || !b.IsControl() && batch.Scan(b, visit) != nil {
				return nil
			}
			buf = rest
		}
	}
	return s
}
