package transactions

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/host"
	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/actors/serve/handlers"
	"chronik/actors/shards/partition"
	"chronik/cluster/groupfsm"
	"chronik/cluster/shardfsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol"
)

const class = "transactions"

// Peer methods.
const (
	// methodCoordinate forwards a Kafka request to the coordinator of a transactional ID.
	methodCoordinate = "transaction.coordinate"
	// methodMark sends markers to the leader of a shard.
	methodMark = "transaction.mark"
)

var requests = &host.Protocol{
	List: kmsg.ListTransactions, Key: txnfsm.IDOf, Split: txnfsm.Split, Merge: txnfsm.Merge, ErrorResponse: txnfsm.ErrorResponse,
}

// Service holds the transaction coordinators of a node.
type Service struct {
	*host.Set

	IDs ProducerIDs
}

// NewService declares the kind.
func NewService(opts *Options) *Service {
	s := new(Service)
	s.Set = host.NewSet(host.Kind{
		Class: class, Topic: handlers.TransactionsTopic, TopicPartitions: cmp.Or(opts.TopicPartitions, 50), KeyType: 1,
		LogActor: "transactionlog", Log: statelog.Options{Certain: true}, Protocol: requests,
		Methods: map[string]host.Method{methodCoordinate: host.NewMethod(s.coordinate), methodMark: host.NewMethod(s.marked)},
		Props:   func(partition host.Options) (runtime.Props, error) { return s.props(*opts, partition) },
		OnStart: func() { s.IDs.start(s.Node) },
	})
	return s
}

func (s *Service) props(opts Options, partition host.Options) (runtime.Props, error) {
	takeover := new(Takeover)
	opts.Host, opts.Topics = partition, s.Node
	opts.Config = func() txnfsm.Config { return ConfigOf(s.Node.Image().BrokerSettings(s.Node.ID())) }
	opts.Mark = func(m txnfsm.Markers, marked func([]txnfsm.TopicPartition)) { s.mark(takeover, m, marked) }
	opts.ProducerID = func() (int64, bool) {
		id, wait := s.IDs.take()
		return id, wait == nil
	}
	return Props(opts)
}

// Handle implements handlers.Transactions.
func (s *Service) Handle(req kmsg.Request, reply func(kmsg.Response)) {
	s.Send(req, host.Client{}, reply)
}

type coordinateRequest struct {
	Key     int16  `msgpack:"key"`
	Version int16  `msgpack:"version"`
	Body    []byte `msgpack:"body"`
	// TopicIDs are the sender's [TopicIDs] of the request.
	TopicIDs []byte `msgpack:"topic_ids,omitempty"`
}

type coordinateResponse struct {
	Body []byte `msgpack:"body"`
}

// Ask implements handlers.Transactions.
func (s *Service) Ask(ctx context.Context, id string, req kmsg.Request) (kmsg.Response, error) {
	t := s.Node.Image().Topic(handlers.TransactionsTopic)
	if t == nil {
		return nil, fmt.Errorf("topic %s does not exist yet", handlers.TransactionsTopic)
	}
	leader, err := s.Node.LeaderOf(t.Partitions[groupfsm.PartitionFor(id, int32(len(t.Partitions)))].Shard)
	if err != nil {
		return nil, err
	}
	if leader.ID == s.Node.ID() {
		return s.answer(ctx, req)
	}
	var out coordinateResponse
	in := &coordinateRequest{Key: req.Key(), Version: req.GetVersion(), Body: req.AppendTo(nil)}
	in.TopicIDs = TopicIDs(s.Node.Image(), req)
	if err := s.Node.Call(ctx, leader.Name, methodCoordinate, in, &out); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(out.Body)
}

// answer sends a request to this node's coordinators and waits for the response.
func (s *Service) answer(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	var got kmsg.Response
	done := make(chan struct{})
	s.Handle(req, func(resp kmsg.Response) {
		got = resp
		close(done)
	})
	if err := s.Node.Work.Await(ctx, done); err != nil {
		return nil, err
	}
	if got == nil {
		return nil, fmt.Errorf("transaction coordinators do not serve %v", protocol.APIKey(req.Key()))
	}
	return got, nil
}

// coordinate serves another node's Ask.
func (s *Service) coordinate(ctx context.Context, in *coordinateRequest) (*coordinateResponse, error) {
	req, err := protocol.DecodeRequest(protocol.APIKey(in.Key), in.Version, in.Body)
	if err != nil {
		return nil, err
	}
	if err := s.metadata().CatchUp(ctx, req, in.TopicIDs); err != nil {
		return nil, err
	}
	resp, err := s.answer(ctx, req)
	if err != nil {
		return nil, err
	}
	resp.SetVersion(in.Version)
	return &coordinateResponse{Body: resp.AppendTo(nil)}, nil
}

func (s *Service) metadata() Metadata {
	return Metadata{Image: s.Node.Image, Confirm: s.Node.Confirm}
}

// Producer implements handlers.Transactions.
func (s *Service) Producer(h *partition.Handle, id int64) (shardfsm.ProducerInfo, bool) {
	on, ok := s.Node.Hosted(h.Shard)
	if !ok {
		return shardfsm.ProducerInfo{}, false
	}
	return on.Data.Producer(h.ID, id)
}

// Producers implements handlers.Transactions.
func (s *Service) Producers(h *partition.Handle) []shardfsm.ProducerInfo {
	on, ok := s.Node.Hosted(h.Shard)
	if !ok {
		return nil
	}
	return on.Data.Producers(h.ID)
}
