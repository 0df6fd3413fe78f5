package core

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/grouplog"
	"chronik/actors/coordinators/groups"
	"chronik/actors/coordinators/transactions"
	"chronik/actors/runtime"
	"chronik/actors/serve/handlers"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/entry"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
	"chronik/cluster/topicconfig"
	"chronik/cluster/txnfsm"
	"chronik/protocol"
)

type coordinateRequest struct {
	Key     int16  `msgpack:"key"`
	Version int16  `msgpack:"version"`
	Body    []byte `msgpack:"body"`
	// TopicIDs are the sender's [transactions.TopicIDs] of the request.
	TopicIDs []byte `msgpack:"topic_ids,omitempty"`
}

type coordinateResponse struct {
	Body []byte `msgpack:"body"`
}

// markRequest ends one transaction in partitions of one shard.
type markRequest struct {
	Shard            uint64   `msgpack:"shard"`
	Partitions       []uint64 `msgpack:"partitions"`
	ProducerID       int64    `msgpack:"producer_id"`
	ProducerEpoch    int16    `msgpack:"producer_epoch"`
	CoordinatorEpoch int32    `msgpack:"coordinator_epoch"`
	Ordinal          uint64   `msgpack:"ordinal"`
	Commit           bool     `msgpack:"commit"`
}

// markResponse has what the shard's state machine said, by partition.
type markResponse struct {
	Codes []int `msgpack:"codes"`
}

// Transactions are the coordinators of transactions: one actor per partition of
// __transaction_state that is hosted here.
type Transactions struct {
	IDs      ProducerIDs
	router   transactions.Router
	template transactions.Options
	coordinators
}

// start is called before the first shard is hosted. The topic will have so many partitions
// if there is none yet.
func (x *Transactions) start(n *Node, template transactions.Options, planned int32) error {
	x.topic, x.props, x.template = handlers.TransactionsTopic, x.newCoordinator, template
	x.IDs.begin(n)
	x.router = transactions.Router{Lookup: x.Lookup, Partitions: func() int32 { return x.partitions(planned) }}
	return x.begin(n, "transactionlog", grouplog.Options{Certain: true})
}

// Stop ends the coordinators, which answers who waits.
func (x *Transactions) Stop(ctx context.Context) error {
	if x.n == nil {
		return nil
	}
	return x.n.System.Drain(ctx, "transactions/*")
}

func (x *Transactions) newCoordinator(index, count int32, instance int) (runtime.Props, error) {
	opts := x.template
	opts.Partition, opts.Partitions, opts.Instance, opts.Log = index, count, instance, grouplog.NewPort(x.log)
	takeover := new(transactions.Takeover)
	opts.Topics = topics{x.n}
	opts.Mark = func(m txnfsm.Markers, marked func([]txnfsm.TopicPartition)) { x.mark(takeover, m, marked) }
	opts.ProducerID = func() (int64, bool) {
		id, wait := x.IDs.take()
		return id, wait == nil
	}
	return transactions.Props(opts)
}

// Handle implements handlers.Transactions.
func (x *Transactions) Handle(req kmsg.Request, reply func(kmsg.Response)) {
	x.router.Send(req, groups.ReplyFunc(reply))
}

// Ask implements handlers.Transactions.
func (x *Transactions) Ask(ctx context.Context, id string, req kmsg.Request) (kmsg.Response, error) {
	t := x.n.Image.Load().Topic(handlers.TransactionsTopic)
	if t == nil {
		return nil, fmt.Errorf("there is no topic %s", handlers.TransactionsTopic)
	}
	leader, err := x.n.LeaderOf(t.Partitions[groupfsm.PartitionFor(id, int32(len(t.Partitions)))].Shard)
	if err != nil {
		return nil, err
	}
	if leader.ID == x.n.ID() {
		return x.answer(ctx, req)
	}
	var out coordinateResponse
	in := &coordinateRequest{Key: req.Key(), Version: req.GetVersion(), Body: req.AppendTo(nil)}
	in.TopicIDs = transactions.TopicIDs(x.n.Image.Load(), req)
	if err := x.n.Call(ctx, leader.Name, methodCoordinate, in, &out); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(out.Body)
}

// answer has this node's coordinators answer.
func (x *Transactions) answer(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	var got kmsg.Response
	done := make(chan struct{})
	x.Handle(req, func(resp kmsg.Response) {
		got = resp
		close(done)
	})
	if err := x.n.Work.Await(ctx, done); err != nil {
		return nil, err
	}
	if got == nil {
		return nil, fmt.Errorf("transaction coordinators do not serve %v", protocol.APIKey(req.Key()))
	}
	return got, nil
}

// coordinate answers another node's Ask.
func (x *Transactions) coordinate(ctx context.Context, _ string, in *coordinateRequest) (*coordinateResponse, error) {
	req, err := protocol.DecodeRequest(protocol.APIKey(in.Key), in.Version, in.Body)
	if err != nil {
		return nil, err
	}
	if err := x.metadata().CatchUp(ctx, req, in.TopicIDs); err != nil {
		return nil, err
	}
	resp, err := x.answer(ctx, req)
	if err != nil {
		return nil, err
	}
	resp.SetVersion(in.Version)
	return &coordinateResponse{Body: resp.AppendTo(nil)}, nil
}

func (x *Transactions) metadata() transactions.Metadata {
	return transactions.Metadata{Image: x.n.Image.Load, Confirm: x.n.Confirm}
}

// Producer implements handlers.Transactions.
func (x *Transactions) Producer(h *partition.Handle, id int64) (shardfsm.ProducerInfo, bool) {
	on, ok := x.n.Shards.Hosted(h.Shard)
	if !ok {
		return shardfsm.ProducerInfo{}, false
	}
	return on.Data.Producer(h.ID, id)
}

// Producers implements handlers.Transactions.
func (x *Transactions) Producers(h *partition.Handle) []shardfsm.ProducerInfo {
	on, ok := x.n.Shards.Hosted(h.Shard)
	if !ok {
		return nil
	}
	return on.Data.Producers(h.ID)
}

// Timing of markers: how long a new coordinator waits for current metadata, how long markers are
// retried until the coordinator requests them again, and the pause between attempts.
const (
	takeoverTimeout = 300 * time.Millisecond
	markTimeout     = time.Second
	markPause       = 20 * time.Millisecond
)

// mark has the markers of a transaction written by the leaders of its partitions.
func (x *Transactions) mark(takeover *transactions.Takeover, m txnfsm.Markers, marked func([]txnfsm.TopicPartition)) {
	x.n.Work.Go("markers", func() {
		takeover.Once(m.CoordinatorEpoch, func() {
			ctx, cancel := x.n.Work.Within(x.n.Living, takeoverTimeout)
			defer cancel()
			x.n.Confirm(ctx) //nolint:errcheck // Transactions must keep ending while the metadata shard has no quorum.
		})
		ctx, cancel := x.n.Work.Within(x.n.Living, markTimeout)
		defer cancel()
		w := transactions.Writer{
			Metadata: x.metadata(), Send: x.send,
			Each:  func(count int, do func(int)) { x.n.Each("markers", count, do) },
			Pause: func(ctx context.Context) bool { return x.n.Pause(ctx, markPause) == nil },
		}
		w.Write(ctx, &m, marked)
	})
}

// send takes markers to the leader of their shard.
func (x *Transactions) send(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error) {
	leader, err := x.n.LeaderOf(shard)
	if err != nil {
		return nil, err
	}
	if leader.ID == x.n.ID() {
		return x.Write(ctx, shard, markers)
	}
	first := &markers[0]
	req := &markRequest{
		Shard: shard, ProducerID: first.ProducerID, ProducerEpoch: first.ProducerEpoch,
		CoordinatorEpoch: first.CoordinatorEpoch, Ordinal: first.Ordinal, Commit: first.Commit,
	}
	for i := range markers {
		req.Partitions = append(req.Partitions, markers[i].Partition)
	}
	resp := new(markResponse)
	if err := x.n.Call(ctx, leader.Name, methodMark, req, resp); err != nil {
		return nil, err
	}
	codes := make([]shardfsm.Code, len(resp.Codes))
	for i, code := range resp.Codes {
		codes[i] = shardfsm.Code(code) //nolint:gosec // another node's were
	}
	return codes, nil
}

// marked answers another node's send.
func (x *Transactions) marked(ctx context.Context, _ string, req *markRequest) (*markResponse, error) {
	markers := make([]entry.Marker, len(req.Partitions))
	for i, id := range req.Partitions {
		markers[i] = entry.Marker{
			Partition: id, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch,
			CoordinatorEpoch: req.CoordinatorEpoch, Ordinal: req.Ordinal, Commit: req.Commit,
		}
	}
	codes, err := x.Write(ctx, req.Shard, markers)
	resp := &markResponse{Codes: make([]int, len(codes))}
	for i, code := range codes {
		resp.Codes[i] = int(code)
	}
	return resp, err
}

// markerOps are sent as one message, so that the queue puts them into one entry.
type markerOps struct {
	ops  []commit.Op
	left atomic.Int64
	done chan struct{}
}

// OpDone implements commit.Completer.
func (m *markerOps) OpDone(*commit.Op) {
	if m.left.Add(-1) == 0 {
		close(m.done)
	}
}

// Write implements handlers.Transactions.
func (x *Transactions) Write(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error) {
	on, ok := x.n.Shards.Hosted(shard)
	if !ok || len(markers) == 0 {
		return nil, errors.New("it does not have the shard")
	}
	m := &markerOps{ops: make([]commit.Op, len(markers)), done: make(chan struct{})}
	m.left.Store(int64(len(m.ops)))
	for i := range markers {
		m.ops[i].Partition, m.ops[i].Control, m.ops[i].Done = markers[i].Partition, markers[i], m
		if i > 0 {
			m.ops[i-1].Chain(&m.ops[i])
		}
	}
	on.Queue.Send(&m.ops[0])
	if err := x.n.Work.Await(ctx, m.done); err != nil {
		return nil, err
	}
	codes := make([]shardfsm.Code, len(m.ops))
	for i := range m.ops {
		if err := m.ops[i].Result.Err; err != nil {
			return nil, err
		}
		codes[i] = m.ops[i].Result.Code
	}
	return codes, nil
}

// txnConfig returns the settings of transactions that this node has now.
func (n *Node) txnConfig() txnfsm.Config {
	return TxnConfigOf(n.Image.Load().Broker(n.ID()))
}

// TxnConfigOf returns those of a node, the defaults for nil.
func TxnConfigOf(b *metafsm.Broker) (c txnfsm.Config) {
	if b != nil {
		for key, d := range map[string]*time.Duration{
			topicconfig.TransactionMaxTimeout: &c.MaxTimeout, topicconfig.TransactionCleanup: &c.CleanupInterval,
			topicconfig.TransactionalIDExpiration: &c.IDExpiration,
		} {
			if v, ok := b.Override(key); ok {
				ms, _ := strconv.ParseInt(v, 10, 64) // 0, the default, if it is none
				*d = time.Duration(ms) * time.Millisecond
			}
		}
	}
	c.EnsureDefaults()
	return c
}
