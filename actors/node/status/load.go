package status

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"chronik/actors/coordinators/groups"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

const (
	// loadTimeout is how long a caller waits for a fresh sample before it gets the previous one.
	loadTimeout = 200 * time.Millisecond
	// coordinatorTimeout bounds the wait for the groups' offsets from the coordinators.
	coordinatorTimeout = 2 * time.Second
	// agesMax bounds the partitions per sample whose oldest unread record is looked up.
	agesMax = 10_000
)

// load collects the [adminapi.Load] of this node. Apart from the traffic rates, it is computed
// only on request.
type load struct {
	mu      sync.Mutex
	looking chan struct{} // closed when the sample in flight is done; nil if there is none
	last    adminapi.Load
	times   map[place]int64 // timestamps of the records that groups read next; owned by the running collection
	traffic traffic
}

// place is an offset in a partition.
type place struct {
	partition uint64
	offset    int64
}

// Load returns what clients do here. It does not wait longer than [loadTimeout].
func (x *Monitor) Load() adminapi.Load {
	l := &x.load
	l.mu.Lock()
	looking := l.looking
	if looking == nil {
		looking = make(chan struct{})
		l.looking = looking
		x.Work.Go("load", func() {
			now := x.sampleLoad()
			l.mu.Lock()
			l.last, l.looking = now, nil
			l.mu.Unlock()
			close(looking)
		})
	}
	l.mu.Unlock()
	x.Wait(context.Background(), looking, loadTimeout)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

func (x *Monitor) sampleLoad() adminapi.Load {
	image := x.Image.Load()
	if image == nil || !x.Ready.Load() {
		return adminapi.Load{Topics: []adminapi.TopicLoad{}, Groups: []adminapi.GroupLag{}}
	}
	return adminapi.Load{Topics: x.topicLoads(image), Groups: x.groupLags(image), Txns: x.txnLoad()}
}

// currentTopics iterates over the topics of the image that is current when the iteration starts.
// An older image would make [traffic] forget the counts of a new topic.
func (x *Monitor) currentTopics(yield func(*metafsm.Topic) bool) {
	if image := x.Image.Load(); image != nil {
		image.Topics()(yield)
	}
}

// topicLoads returns the traffic and size of each topic that this node leads or has served.
func (x *Monitor) topicLoads(image *metafsm.Image) []adminapi.TopicLoad {
	totals := x.load.traffic.read(x.currentTopics, x.Table)
	out := make([]adminapi.TopicLoad, 0, len(totals))
	for t := range image.Topics() {
		s, exists := totals[t.ID]
		for i := range t.Partitions {
			h := x.Table.Get(t.Partitions[i].ID)
			if h == nil {
				continue
			}
			if log := h.Log(); log != nil && h.Role.Load().Local {
				s.Partitions++
				s.Bytes += log.View().KnownBytes()
			}
		}
		if exists && (s.Partitions > 0 || s.RecordsIn+s.RecordsOut > 0) {
			out = append(out, s)
		}
	}
	return out
}

// positions requests the groups' committed offsets from the local coordinators.
func (x *Monitor) positions() (out []groupfsm.Position) {
	refs := x.Groups.Refs()
	var mu sync.Mutex // guards told
	told, all := make(map[int][]groupfsm.Position), make(chan struct{})
	for i, ref := range refs {
		ref.Send(&groups.GetPositions{Reply: func(positions []groupfsm.Position) {
			mu.Lock()
			defer mu.Unlock()
			if _, again := told[i]; !again { // a failing coordinator may reply twice
				if told[i] = positions; len(told) == len(refs) {
					close(all)
				}
			}
		}})
	}
	if len(refs) > 0 {
		x.Wait(context.Background(), all, coordinatorTimeout)
	}
	mu.Lock()
	defer mu.Unlock()
	for i := range refs {
		out = append(out, told[i]...)
	}
	return out
}

// groupLags compares the groups' committed offsets with the ends of their partitions.
func (x *Monitor) groupLags(image *metafsm.Image) []adminapi.GroupLag {
	out := []adminapi.GroupLag{}
	all := x.positions()
	tails := x.tails(image, all)
	now := x.Clock.Latest().UnixMilli()
	for _, g := range all {
		first := len(out) // commits are sorted by topic
		for _, c := range g.Commits {
			t, known := tails[c]
			if !known {
				continue
			}
			if n := len(out); n == first || out[n-1].Topic != c.Topic {
				out = append(out, adminapi.GroupLag{Group: g.Group, State: g.State.String(), Members: g.Members, Topic: c.Topic, LagSeconds: new(0.0)})
			}
			lag := &out[len(out)-1]
			lag.Lag += max(t.End-c.Offset, 0)
			switch {
			case t.End <= c.Offset:
			case t.Milli < 0:
				lag.LagSeconds = nil
			case lag.LagSeconds != nil:
				*lag.LagSeconds = max(*lag.LagSeconds, float64(now-t.Milli)/1000)
			}
		}
	}
	return out
}

// tail describes the records after a group's offset in a partition.
type tail struct {
	End   int64 `msgpack:"end"`
	Milli int64 `msgpack:"milli"` // timestamp of the next record, -1 if it is not known or there is none
}

const (
	// methodTails requests the end offsets of partitions and the timestamps at given offsets.
	methodTails = "groups.tails"
	// tailsTimeout bounds the wait for the peers' responses.
	tailsTimeout = time.Second
)

type tailsRequest struct {
	Partitions []uint64 `msgpack:"partitions"`
	Offsets    []int64  `msgpack:"offsets"`
}

type tailsResponse struct {
	Tails []tail `msgpack:"tails"` // End is -1 for a partition that the node does not host
}

// tails returns the tail after each committed offset. It asks the leaders about partitions that are
// not hosted here, and omits those without a response.
func (x *Monitor) tails(image *metafsm.Image, all []groupfsm.Position) map[groupfsm.Commit]tail {
	out := make(map[groupfsm.Commit]tail)
	elsewhere, wanted := make(map[string]*tailsRequest), make(map[string][]groupfsm.Commit)
	before, times, budget := x.load.times, make(map[place]int64), agesMax
	defer func() { x.load.times = times }()
	for _, g := range all {
		for _, c := range g.Commits {
			t := image.Topic(c.Topic)
			if _, done := out[c]; done || t == nil || c.Partition < 0 || int(c.Partition) >= len(t.Partitions) {
				continue
			}
			p := &t.Partitions[c.Partition]
			at := place{p.ID, c.Offset}
			if next := x.tailOf(at, before, &budget); next.End >= 0 {
				out[c] = next
				if next.Milli >= 0 {
					times[at] = next.Milli
				}
				continue
			}
			leader, err := x.LeaderOf(p.Shard)
			if err != nil || leader.ID == x.ID() {
				continue
			}
			req := elsewhere[leader.Name]
			if req == nil {
				req = new(tailsRequest)
				elsewhere[leader.Name] = req
			}
			req.Partitions, req.Offsets = append(req.Partitions, p.ID), append(req.Offsets, c.Offset)
			wanted[leader.Name] = append(wanted[leader.Name], c)
		}
	}
	ctx, cancel := x.Work.Within(context.Background(), tailsTimeout)
	defer cancel()
	for peer, req := range elsewhere {
		var resp tailsResponse
		if x.CallBulk(ctx, peer, methodTails, req, &resp) != nil || len(resp.Tails) != len(req.Partitions) {
			continue // an older version, or the peer is down
		}
		for i, t := range resp.Tails {
			if t.End >= 0 {
				out[wanted[peer][i]] = t
			}
		}
	}
	return out
}

// ownTails answers methodTails.
func (x *Monitor) ownTails(req *tailsRequest) (*tailsResponse, error) {
	resp, budget := new(tailsResponse), agesMax
	for i, id := range req.Partitions[:min(len(req.Partitions), len(req.Offsets))] {
		resp.Tails = append(resp.Tails, x.tailOf(place{id, req.Offsets[i]}, nil, &budget))
	}
	return resp, nil
}

// tailOf returns the tail of a local partition. Unless times has the timestamp, it reads the batch
// at the offset while the budget lasts.
func (x *Monitor) tailOf(at place, times map[place]int64, budget *int) tail {
	h := x.Table.Get(at.partition)
	if h == nil || h.Log() == nil {
		return tail{End: -1, Milli: -1}
	}
	v := h.Log().View()
	out := tail{End: v.HighWatermark(), Milli: -1}
	offset := max(at.offset, v.LogStart())
	if offset >= out.End {
		return out
	}
	if milli, known := times[at]; known && offset == at.offset {
		out.Milli = milli
		return out
	}
	if *budget <= 0 {
		return out
	}
	*budget--
	var r partlog.Read
	defer r.Release()
	if v.Read(&r, offset, 0, true, out.End) == nil && r.Bytes > 0 {
		out.Milli = batch.Batch(r.Bufs[0]).MaxTimestamp()
	}
	return out
}

// most returns the first n elements in the given order, and the number omitted.
func most[T any](all []T, n int, order func(a, b T) int) ([]T, int) {
	if len(all) <= n {
		return all, 0
	}
	all = slices.Clone(all)
	slices.SortFunc(all, order)
	return all[:n], len(all) - n
}

func busier(a, b adminapi.TopicLoad) int {
	return cmp.Or(cmp.Compare(b.BytesIn+b.BytesOut, a.BytesIn+a.BytesOut), cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Topic, b.Topic))
}

func further(a, b adminapi.GroupLag) int {
	return cmp.Or(cmp.Compare(b.Lag, a.Lag), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic))
}
