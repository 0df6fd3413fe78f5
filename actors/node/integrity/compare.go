package integrity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"chronik/actors/node/core"
	"chronik/actors/shards/repair"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// methodSums requests a checksum over a range of a partition's batches.
const methodSums = "replica.sums"

const (
	// sumBytes is the approximate number of bytes that one checksum covers.
	sumBytes = 16 << 20
	// compareTime is how long one comparison request runs.
	compareTime = 4 * time.Second
)

type sumsRequest struct {
	Shard     uint64 `msgpack:"shard"`
	Partition uint64 `msgpack:"partition"`
	From      int64  `msgpack:"from"`
	To        int64  `msgpack:"to"`    // 0: only the bounds
	Bytes     int64  `msgpack:"bytes"` // end after about that many; 0: at To
}

type sumsResponse struct {
	LogStart int64  `msgpack:"log_start"`
	CleanEnd int64  `msgpack:"clean_end"` // records below it may have been compacted away
	End      int64  `msgpack:"end"`
	Next     int64  `msgpack:"next"` // the checksum covers [From, Next)
	Sum      uint64 `msgpack:"sum"`
	Thinned  int64  `msgpack:"thinned"` // end of the last batch copied from a compacted log, or 0
	Problem  string `msgpack:"problem"` // why there is no checksum
}

// sums returns a checksum over the batches whose base offsets are in the range, up to the requested
// size. It reads like a consumer and reports a wrong CRC as a problem.
func (k *Checker) sums(req *sumsRequest) (*sumsResponse, error) {
	l := k.logOf(repair.Target{Shard: req.Shard, Partition: req.Partition})
	if l == nil {
		return nil, errors.New("the node does not host the partition")
	}
	return sumsOf(l.View(), req)
}

func sumsOf(v *partlog.View, req *sumsRequest) (*sumsResponse, error) {
	resp := &sumsResponse{LogStart: v.LogStart(), CleanEnd: v.CleanEnd(), End: v.HighWatermark(), Next: req.From}
	if req.To == 0 {
		return resp, nil
	}
	if req.From < v.LogStart() || req.To > v.HighWatermark() || req.From > req.To {
		return nil, fmt.Errorf("the replica holds offsets [%d, %d), but [%d, %d) was requested", v.LogStart(), v.HighWatermark(), req.From, req.To)
	}
	if err := sumInto(resp, v, req); err != nil {
		resp.Problem = err.Error()
	}
	return resp, nil
}

func sumInto(resp *sumsResponse, v *partlog.View, req *sumsRequest) error {
	h := xxhash.New()
	var r partlog.Read
	defer r.Release()
	for bytes := int64(0); resp.Next < req.To && (req.Bytes == 0 || bytes < req.Bytes); {
		if err := v.Read(&r, resp.Next, recordsBytes, true, req.To); err != nil {
			return err
		}
		if r.Bytes == 0 {
			resp.Next = req.To // what is left was compacted away
			break
		}
		for _, buf := range r.Bufs {
			for len(buf) > 0 {
				b, rest, err := batch.Next(buf)
				if err != nil {
					return err
				}
				if !b.VerifyCRC() {
					return fmt.Errorf("the batch at offset %d has a wrong CRC in memory", b.BaseOffset())
				}
				if b.BaseOffset() >= req.From {
					h.Write(b) //nolint:errcheck // it never fails
				}
				if b.Thinned() {
					resp.Thinned = b.NextOffset()
				}
				resp.Next, buf = b.NextOffset(), rest
			}
		}
		bytes += int64(r.Bytes)
	}
	resp.Sum = h.Sum64()
	return nil
}

// Topics lists the topics with their numbers of partitions.
func (k *Checker) Topics(context.Context) ([]adminapi.Topic, error) {
	image, err := k.Served()
	if err != nil {
		return nil, err
	}
	out := []adminapi.Topic{}
	for _, t := range image.SortedTopics() {
		out = append(out, adminapi.Topic{Name: t.Name, Partitions: len(t.Partitions)})
	}
	return out, nil
}

// Compare compares the records of a partition's replicas, up to the lowest offset that all of them
// have applied.
func (k *Checker) Compare(ctx context.Context, q adminapi.CompareQuery) (*adminapi.Comparison, error) {
	image, err := k.Served()
	if err != nil {
		return nil, err
	}
	t := image.Topic(q.Topic)
	if t == nil || q.Partition < 0 || int(q.Partition) >= len(t.Partitions) {
		return nil, adminapi.Refuse("there is no partition %d of topic %q", q.Partition, q.Topic)
	}
	s := image.Shard(t.Partitions[q.Partition].Shard)
	if s == nil {
		return nil, errors.New("the partition has no shard yet")
	}
	c := &comparison{image: image, ask: k.askSums, all: k.Each, shard: s.ID, partition: t.Partitions[q.Partition].ID, out: &adminapi.Comparison{
		Topic: t.Name, Partition: q.Partition, Replicas: []adminapi.ComparedReplica{}, Differences: []adminapi.Difference{},
	}}
	var nodes []*metafsm.Broker
	for _, r := range s.Replicas {
		if n := image.Broker(r.NodeID); n != nil {
			nodes = append(nodes, n)
		}
	}
	c.bounds(ctx, q, nodes)
	for end := k.Work.Now().Add(compareTime); c.out.To < c.out.End && k.Work.Now().Before(end) && ctx.Err() == nil; {
		if !c.step(ctx) {
			break
		}
	}
	c.out.Done = c.out.To >= c.out.End
	return c.out, ctx.Err()
}

// askSums calls [Checker.sums] on a node, which may be this one.
func (k *Checker) askSums(ctx context.Context, n *metafsm.Broker, req sumsRequest) (*sumsResponse, error) {
	if n.ID == k.ID() {
		return k.sums(&req)
	}
	resp := new(sumsResponse)
	return resp, k.CallWithin(ctx, core.CallTimeout, n.Name, methodSums, &req, resp)
}

// comparison is the state of one comparison request.
type comparison struct {
	image     *metafsm.Image
	ask       func(context.Context, *metafsm.Broker, sumsRequest) (*sumsResponse, error)
	all       func(name string, count int, do func(i int)) // runs do concurrently
	shard     uint64
	partition uint64
	nodes     []*metafsm.Broker // the nodes that responded
	out       *adminapi.Comparison
}

// each sends req to the given nodes concurrently.
func (c *comparison) each(ctx context.Context, nodes []*metafsm.Broker, req sumsRequest) ([]*sumsResponse, []error) {
	req.Shard, req.Partition = c.shard, c.partition
	resps, errs := make([]*sumsResponse, len(nodes)), make([]error, len(nodes))
	c.all("compare", len(nodes), func(i int) { resps[i], errs[i] = c.ask(ctx, nodes[i], req) })
	return resps, errs
}

// bounds determines the participating nodes and the comparable range. Below any replica's clean
// end, the others may have records that it has compacted away.
func (c *comparison) bounds(ctx context.Context, q adminapi.CompareQuery, nodes []*metafsm.Broker) {
	resps, errs := c.each(ctx, nodes, sumsRequest{})
	from, end := q.From, int64(-1)
	for i, n := range nodes {
		r := adminapi.ComparedReplica{Node: n.ID, Label: n.Label}
		if errs[i] != nil {
			r.Error = errs[i].Error()
		} else {
			x := resps[i]
			r.LogStart, r.End = &x.LogStart, &x.End
			if start := max(x.LogStart, x.CleanEnd); start > from {
				from = start
				c.out.Compacted = c.out.Compacted || x.CleanEnd > x.LogStart
			}
			if end < 0 || x.End < end {
				end = x.End
			}
			c.nodes = append(c.nodes, n)
		}
		c.out.Replicas = append(c.out.Replicas, r)
	}
	if q.To > 0 {
		end = min(end, q.To)
	}
	c.out.From, c.out.To, c.out.End = from, from, max(from, end)
}

// step compares the next range of offsets and reports whether the comparison may continue.
func (c *comparison) step(ctx context.Context) bool {
	next, problems := int64(-1), make(map[int32]string)
	for _, n := range c.nodes {
		resps, errs := c.each(ctx, []*metafsm.Broker{n}, sumsRequest{From: c.out.To, To: c.out.End, Bytes: sumBytes})
		if errs[0] == nil && resps[0].Problem == "" {
			next = resps[0].Next
			break
		}
		if errs[0] == nil {
			problems[n.ID] = resps[0].Problem // it may be repaired before the next request
		}
	}
	if next < 0 {
		next = c.out.End // all replicas have problems, which are reported
	}
	resps, errs := c.each(ctx, c.nodes, sumsRequest{From: c.out.To, To: next})
	sums, thinned := make(map[uint64][]int32), int64(0)
	for i, n := range c.nodes {
		switch {
		case problems[n.ID] != "":
		case errs[i] != nil:
			problems[n.ID] = errs[i].Error()
		case resps[i].Problem != "":
			problems[n.ID] = resps[i].Problem
		default:
			sums[resps[i].Sum] = append(sums[resps[i].Sum], n.ID)
			thinned = max(thinned, resps[i].Thinned)
		}
	}
	if len(sums) > 1 && thinned > c.out.To {
		// A replica was copied from a compacted one. Up to there, others may have more records.
		c.out.Compacted, next = true, min(thinned, c.out.End)
		clear(sums)
	}
	if len(sums) > 1 || len(problems) > 0 {
		c.out.Differences = append(c.out.Differences, c.difference(c.out.To, next, sums, problems))
	}
	c.out.To = next
	return ctx.Err() == nil
}

// difference describes a range of offsets in which replicas differ. It lists the nodes outside the
// largest agreeing group, or all nodes if there is a tie.
func (c *comparison) difference(from, to int64, sums map[uint64][]int32, problems map[int32]string) adminapi.Difference {
	d := adminapi.Difference{From: from, To: to, Nodes: []int32{}, Problems: []string{}}
	most, tie := 0, false
	for _, nodes := range sums {
		switch {
		case len(nodes) > most:
			most, tie = len(nodes), false
		case len(nodes) == most:
			tie = true
		}
	}
	for _, nodes := range sums {
		if tie || len(nodes) < most {
			d.Nodes = append(d.Nodes, nodes...)
		}
	}
	for node, problem := range problems {
		d.Nodes = append(d.Nodes, node)
		d.Problems = append(d.Problems, fmt.Sprintf("%s: %s", c.image.NodeName(node), problem))
	}
	slices.Sort(d.Nodes)
	slices.Sort(d.Problems)
	return d
}
