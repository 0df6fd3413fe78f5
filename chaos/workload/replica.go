package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
)

// replicaFetchBytes is the size of one fetch from a replica.
const replicaFetchBytes = 8 << 20

// Replica is one broker's copy of a partition.
type Replica struct {
	history.Partition
	Broker int32
	Leader bool

	topicID kadm.TopicID
	rack    string // a follower serves only consumers in its own rack (KIP-392)
}

// Log is what a read_committed consumer gets from a replica.
type Log struct {
	// Start is the log start offset, End the last stable offset when the read began.
	Start, End int64
	Records    []*kgo.Record
}

// Replicas returns the replicas of the topics' partitions, in the order of topics and partitions.
func Replicas(ctx context.Context, cl *kgo.Client, topics ...string) ([]Replica, error) {
	meta, err := kadm.NewClient(cl).Metadata(ctx, topics...)
	if err = errors.Join(err, meta.Topics.Error()); err != nil {
		return nil, err
	}
	racks := make(map[int32]string)
	for _, b := range meta.Brokers {
		if b.Rack != nil {
			racks[b.NodeID] = *b.Rack
		}
	}
	var out []Replica
	for _, t := range meta.Topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			at := history.Partition{Topic: t.Topic, Index: p.Partition}
			if !slices.Contains(p.Replicas, p.Leader) {
				return nil, fmt.Errorf("%v has no leader", at)
			}
			for _, id := range p.Replicas {
				out = append(out, Replica{Partition: at, Broker: id, Leader: id == p.Leader, topicID: t.ID, rack: racks[id]})
			}
		}
	}
	return out, nil
}

// String names the partition and the broker.
func (r *Replica) String() string { return fmt.Sprintf("%v on node %d", r.Partition, r.Broker) }

// AsLeader returns the same replica, readable only while it is the leader.
func (r *Replica) AsLeader() *Replica {
	leader := *r
	leader.rack = ""
	return &leader
}

// Read reads the replica with read_committed, from its log start to its last stable offset. It never
// reads from another broker and does not retry.
func (r *Replica) Read(ctx context.Context, cl *kgo.Client) (Log, error) {
	log := Log{End: -1}
	for next := int64(0); log.End < 0 || next < log.End; {
		got, err := r.fetch(ctx, cl, next)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if start := r.leaderStart(ctx, cl); start > next {
				next, log.Start, log.Records = start, start, nil
				continue
			}
		}
		if err != nil {
			return Log{}, fmt.Errorf("fetch %v at offset %d: %w", r, next, err)
		}
		if log.End < 0 {
			log.End = max(got.LastStableOffset, next)
			if got.LogStartOffset < next { // it has more than the leader
				next, log.Start = got.LogStartOffset, got.LogStartOffset
				continue
			}
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: next, IsolationLevel: kgo.ReadCommitted(), Topic: r.Topic, Partition: r.Index}
		part, after := kgo.ProcessFetchPartition(opts, got, kgo.DefaultDecompressor(), nil)
		if part.Err != nil {
			return Log{}, fmt.Errorf("decode %v at offset %d: %w", r, next, part.Err)
		}
		if after <= next && next < log.End {
			return Log{}, fmt.Errorf("%v returns nothing at offset %d, below its last stable offset %d", r, next, log.End)
		}
		log.Records, next = append(log.Records, part.Records...), after
	}
	return log, nil
}

// leaderStart returns the leader's log start offset, or -1 if the leader does not respond.
func (r *Replica) leaderStart(ctx context.Context, cl *kgo.Client) int64 {
	starts, err := kadm.NewClient(cl).ListStartOffsets(ctx, r.Topic)
	if o, ok := starts.Lookup(r.Topic, r.Index); err == nil && ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

func (r *Replica) fetch(ctx context.Context, cl *kgo.Client, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.Index, offset, replicaFetchBytes
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID, t.Partitions = r.Topic, r.topicID, []kmsg.FetchRequestTopicPartition{p}
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel, req.SessionEpoch, req.Rack = replicaFetchBytes, 1, -1, r.rack
	req.Topics = []kmsg.FetchRequestTopic{t}
	resp, err := req.RequestWith(ctx, cl.Broker(int(r.Broker)))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the response has no partition (error code %d)", resp.ErrorCode)
	}
	got := &resp.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}
