// Package inquiry gathers the facts from which package why explains a consumer group: the group from
// its coordinator, the logs from their leaders, and the activity of clients from every node. It keeps
// no state.
package inquiry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/health/why"
	"chronik/actors/node/core"
	"chronik/actors/serve/handlers"
	"chronik/actors/shards/partition"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
)

// Peer methods. Their messages have field names as keys.
const (
	methodGroup = "why.group"
	methodNode  = "why.node"
)

const (
	// timeout bounds each of the three steps of an inquiry.
	timeout = 3 * time.Second
	// partitionsMax bounds the partitions of an inquiry.
	partitionsMax = 10_000
)

// Inquirer gathers facts, and responds to the inquiries of other nodes.
type Inquirer struct {
	*core.Node
	Table  *partition.Table
	Groups interface {
		Inspect(partition int32, group string, reply func(groupfsm.Inspection, error))
	}
	Txns interface {
		Handle(req kmsg.Request, reply func(kmsg.Response))
	}
	// Handler knows what clients did on this node. It is nil until the node serves them.
	Handler atomic.Pointer[handlers.Handler]
}

// Handle registers the peer methods.
func (x *Inquirer) Handle() {
	core.Handle(&x.Network, methodGroup, x.ownGroup)
	core.Handle(&x.Network, methodNode, x.ownFacts)
}

// ask calls a method on a node, which may be this one.
func ask[Q, R any](
	ctx context.Context, x *Inquirer, node *metafsm.Broker, method string, own func(context.Context, string, *Q) (*R, error), req *Q,
) (*R, error) {
	ctx, cancel := x.Work.Within(ctx, timeout)
	defer cancel()
	if node.ID == x.ID() {
		return own(ctx, node.Name, req)
	}
	resp := new(R)
	return resp, x.CallBulk(ctx, node.Name, method, req, resp)
}

// await returns the first value that start's callback receives.
func await[T any](ctx context.Context, x *Inquirer, start func(reply func(T, error))) (T, error) {
	var once sync.Once
	var value, none T
	var failure error
	done := make(chan struct{})
	start(func(v T, err error) { once.Do(func() { value, failure = v, err; close(done) }) })
	if err := x.Work.Await(ctx, done); err != nil {
		return none, err
	}
	return value, failure
}

type groupRequest struct{ Group string }

// coordinatorPartition returns the partition that holds a group, or nil if no group was ever used.
func coordinatorPartition(image *metafsm.Image, group string) *metafsm.Partition {
	t := image.Topic(handlers.OffsetsTopic)
	if t == nil {
		return nil
	}
	return &t.Partitions[groupfsm.PartitionFor(group, int32(len(t.Partitions)))] //nolint:gosec // few partitions
}

// ownGroup answers methodGroup. It confirms the leadership, because members look silent to a deposed
// coordinator.
func (x *Inquirer) ownGroup(ctx context.Context, _ string, req *groupRequest) (*groupfsm.Inspection, error) {
	p := coordinatorPartition(x.Image.Load(), req.Group)
	if p == nil {
		return nil, errors.New("the node does not know the group's partition yet")
	}
	ctx, cancel := x.Work.Within(ctx, timeout)
	defer cancel()
	if err := x.Raft.ReadIndex(ctx, p.Shard); err != nil {
		return nil, err
	}
	g, err := await(ctx, x, func(reply func(groupfsm.Inspection, error)) { x.Groups.Inspect(p.Index, req.Group, reply) })
	return &g, err
}

// Group returns only the facts that the group's coordinator has.
func (x *Inquirer) Group(ctx context.Context, group string) (*why.Facts, error) {
	if !x.Ready.Load() {
		return nil, core.ErrNotReady
	}
	f, image := &why.Facts{Coordinator: -1}, x.Image.Load()
	if p := coordinatorPartition(image, group); p != nil {
		leader, err := x.LeaderOf(p.Shard)
		if err != nil {
			return nil, fmt.Errorf("group %q has no coordinator: %w; retry, or run 'chronik doctor check'", group, err)
		}
		g, err := ask(ctx, x, leader, methodGroup, x.ownGroup, &groupRequest{group})
		if err != nil {
			return nil, fmt.Errorf("%s, the coordinator of group %q, did not describe it: %w; retry, and check that the node runs this version",
				image.NodeName(leader.ID), group, err)
		}
		f.Group, f.Coordinator = *g, leader.ID
	}
	if f.Group.Type == "" {
		now := x.Clock.Latest().UnixMilli()
		f.Group = groupfsm.Inspection{Group: group, State: groupfsm.Dead, NowMs: now, WatchedSinceMs: now}
	}
	return f, nil
}

// Facts returns all facts about a group. Nodes that do not respond become gaps.
func (x *Inquirer) Facts(ctx context.Context, group string) (*why.Facts, error) {
	f, err := x.Group(ctx, group)
	if err != nil {
		return nil, err
	}
	req := &nodeRequest{Logs: listPartitions(x.Image.Load(), f), Query: &why.Query{Group: group, Clients: why.Clients(&f.Group)}}
	for _, l := range req.Logs {
		req.Query.Partitions = append(req.Query.Partitions, l.Partition)
	}
	nodes, first := x.askAll(ctx, f, x.Image.Load().Brokers(), req)
	f.Activity = first.Activity
	unknown := 0
	for i := range f.Partitions {
		if f.Partitions[i].Log = first.Logs[f.Partitions[i].ID]; f.Partitions[i].Log == nil {
			unknown++
		}
	}
	if unknown > 0 {
		f.Gaps = append(f.Gaps, fmt.Sprintf("no leader described %d of the group's partitions; run 'chronik doctor check'", unknown))
	}
	x.addDetails(ctx, f, nodes, req.Logs)
	return f, nil
}

// listPartitions adds the group's partitions to the facts, and returns the request for each.
func listPartitions(image *metafsm.Image, f *why.Facts) (logs []logRequest) {
	offsets := make(map[groupfsm.TopicPartition]int64)
	for _, o := range f.Group.Offsets {
		offsets[o.TopicPartition] = o.Offset
	}
	for _, name := range why.Topics(&f.Group) {
		t := image.Topic(name)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			if len(logs) == partitionsMax {
				f.Gaps = append(f.Gaps, fmt.Sprintf("only the group's first %d partitions were examined", partitionsMax))
				return logs
			}
			p := why.Partition{ID: t.Partitions[i].ID, RetentionMs: t.Config.RetentionMs, RetentionBytes: t.Config.RetentionBytes}
			p.Topic, p.Partition = name, t.Partitions[i].Index
			f.Partitions, logs = append(f.Partitions, p), append(logs, logRequest{Partition: p.ID, Offset: offsets[p.TopicPartition]})
		}
	}
	return logs
}

// addDetails adds the facts that are expensive and rarely needed: the ids of open transactions, and a
// sample of a skewed partition.
func (x *Inquirer) addDetails(ctx context.Context, f *why.Facts, nodes []*metafsm.Broker, logs []logRequest) {
	req, skewed := new(nodeRequest), f.Skewed()
	for i := range f.Partitions {
		p := &f.Partitions[i]
		if p.Log != nil && p.Log.Txn != nil && !slices.Contains(req.Producers, p.Log.Txn.Producer) {
			req.Producers = append(req.Producers, p.Log.Txn.Producer)
		}
		if skewed != nil && p.Topic == skewed.Topic {
			logs[i].Sample, logs[i].WrittenSinceMs = p == skewed, max(skewed.Log.UnreadMs, 1)
			req.Logs = append(req.Logs, logs[i])
		}
	}
	if len(req.Logs)+len(req.Producers) == 0 {
		return
	}
	responded, details := x.askAll(ctx, f, nodes, req)
	for i := range f.Partitions {
		l := f.Partitions[i].Log
		if l != nil && l.Txn != nil {
			l.Txn.ID = details.TxnIDs[l.Txn.Producer]
		}
		if more := details.Logs[f.Partitions[i].ID]; l != nil && more != nil && len(responded) == len(nodes) {
			l.Written, l.Sample = more.Written, more.Sample
		}
	}
}

// askAll returns the nodes that responded, and their merged responses.
func (x *Inquirer) askAll(ctx context.Context, f *why.Facts, nodes []*metafsm.Broker, req *nodeRequest) (responded []*metafsm.Broker, all *nodeResponse) {
	responses, errs := make([]*nodeResponse, len(nodes)), make([]error, len(nodes))
	x.Each("why", len(nodes), func(i int) { responses[i], errs[i] = ask(ctx, x, nodes[i], methodNode, x.ownFacts, req) })
	all = newNodeResponse()
	for i, node := range nodes {
		if errs[i] != nil {
			f.Gaps = append(f.Gaps, fmt.Sprintf("the facts of %s are missing: %v", x.Image.Load().NodeName(node.ID), errs[i]))
			continue
		}
		responded = append(responded, node)
		all.add(responses[i])
	}
	return responded, all
}
