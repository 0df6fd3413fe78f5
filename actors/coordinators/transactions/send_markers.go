package transactions

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"chronik/actors/shards/commit"
	"chronik/cluster/entry"
	"chronik/cluster/shardfsm"
	"chronik/cluster/txnfsm"
)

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

// markResponse holds the shard's result code for each partition.
type markResponse struct {
	Codes []int `msgpack:"codes"`
}

// Timing of markers: how long a new coordinator waits for current metadata, how long markers are
// retried until the coordinator requests them again, and the pause between attempts.
const (
	takeoverTimeout = 300 * time.Millisecond
	markTimeout     = time.Second
	markPause       = 20 * time.Millisecond
)

// mark starts a job that sends a transaction's markers to the leaders of its partitions.
func (s *Service) mark(takeover *Takeover, m txnfsm.Markers, marked func([]txnfsm.TopicPartition)) {
	s.Node.Work.Go("markers", func() {
		takeover.Once(m.CoordinatorEpoch, func() {
			ctx, cancel := s.Node.Work.Within(s.Node.Living, takeoverTimeout)
			defer cancel()
			s.Node.Confirm(ctx) //nolint:errcheck // Transactions must keep ending while the metadata shard has no quorum.
		})
		ctx, cancel := s.Node.Work.Within(s.Node.Living, markTimeout)
		defer cancel()
		w := Writer{
			Metadata: s.metadata(), Send: s.send,
			Each:  func(count int, do func(int)) { s.Node.Each("markers", count, do) },
			Pause: func(ctx context.Context) bool { return s.Node.Pause(ctx, markPause) == nil },
		}
		w.Write(ctx, &m, marked)
	})
}

// send delivers markers to the leader of their shard.
func (s *Service) send(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error) {
	leader, err := s.Node.LeaderOf(shard)
	if err != nil {
		return nil, err
	}
	if leader.ID == s.Node.ID() {
		return s.Write(ctx, shard, markers)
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
	if err := s.Node.Call(ctx, leader.Name, methodMark, req, resp); err != nil {
		return nil, err
	}
	codes := make([]shardfsm.Code, len(resp.Codes))
	for i, code := range resp.Codes {
		codes[i] = shardfsm.Code(code) //nolint:gosec // the peer converted it from a Code
	}
	return codes, nil
}

// marked serves another node's send.
func (s *Service) marked(ctx context.Context, req *markRequest) (*markResponse, error) {
	markers := make([]entry.Marker, len(req.Partitions))
	for i, id := range req.Partitions {
		markers[i] = entry.Marker{
			Partition: id, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch,
			CoordinatorEpoch: req.CoordinatorEpoch, Ordinal: req.Ordinal, Commit: req.Commit,
		}
	}
	codes, err := s.Write(ctx, req.Shard, markers)
	resp := &markResponse{Codes: make([]int, len(codes))}
	for i, code := range codes {
		resp.Codes[i] = int(code)
	}
	return resp, err
}

// markerOps are sent as one message, so that the commit queue puts them into one entry.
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
func (s *Service) Write(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error) {
	on, ok := s.Node.Hosted(shard)
	if !ok || len(markers) == 0 {
		return nil, fmt.Errorf("node %d has no replica of shard %d", s.Node.ID(), shard)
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
	if err := s.Node.Work.Await(ctx, m.done); err != nil {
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
