package transactions

import (
	"context"

	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
	"chronik/cluster/txnfsm"
)

// Writer sends transaction markers to the leaders of their partitions. Its functions may block.
type Writer struct {
	Metadata
	// Send delivers markers to the leader of their shard and returns a result code for each. An
	// error means that the outcome is unknown.
	Send func(ctx context.Context, shard uint64, markers []entry.Marker) ([]shardfsm.Code, error)
	// Each calls do for 0 to n-1, concurrently if possible, and waits for all calls.
	Each func(n int, do func(i int))
	// Pause waits before a retry. It returns false to stop retrying.
	Pause func(ctx context.Context) bool
}

// toMark holds the markers for one shard.
type toMark struct {
	shard   uint64
	names   []txnfsm.TopicPartition
	markers []entry.Marker
	codes   []shardfsm.Code // nil if the outcome is unknown
}

// Write retries until all partitions have their marker or Pause returns false. It calls marked with
// the partitions that have the marker or no longer need it.
func (w *Writer) Write(ctx context.Context, m *txnfsm.Markers, marked func([]txnfsm.TopicPartition)) {
	left, sure := m.Partitions, false
	for {
		var done []txnfsm.TopicPartition
		if done, left, sure = w.try(ctx, m, left, sure); len(done) > 0 {
			marked(done)
		}
		if len(left) == 0 {
			return
		}
		sure = sure && w.Confirm(ctx) == nil
		if !w.Pause(ctx) {
			return
		}
	}
}

// try sends one request to each shard. A partition missing from the metadata counts as deleted only
// if sure says that the metadata is current. ask reports whether the remaining partitions need
// current metadata.
func (w *Writer) try(ctx context.Context, m *txnfsm.Markers, all []txnfsm.TopicPartition, sure bool) (done, left []txnfsm.TopicPartition, ask bool) {
	shards, gone := group(w.Image(), m, all)
	if sure {
		done = gone
	} else {
		left, ask = gone, len(gone) > 0
	}
	w.Each(len(shards), func(i int) {
		s := shards[i]
		if codes, err := w.Send(ctx, s.shard, s.markers); err == nil && len(codes) == len(s.markers) {
			s.codes = codes
		}
	})
	for _, s := range shards {
		for i, tp := range s.names {
			if s.codes == nil {
				left = append(left, tp)
				continue
			}
			switch s.codes[i] {
			case shardfsm.CodeOK, shardfsm.CodeDuplicate, shardfsm.CodeInvalidProducerEpoch:
				done = append(done, tp)
			case shardfsm.CodeClosed, shardfsm.CodeUnknownPartition: // moved or deleted; the metadata decides
				left, ask = append(left, tp), true
			default:
				left = append(left, tp)
			}
		}
	}
	return done, left, ask
}

// group builds the markers and groups them by shard. gone lists the partitions that are missing
// from the metadata.
func group(image *metafsm.Image, m *txnfsm.Markers, all []txnfsm.TopicPartition) (shards []*toMark, gone []txnfsm.TopicPartition) {
	of := make(map[uint64]*toMark)
	for _, tp := range all {
		t := image.Topic(tp.Topic)
		if t == nil || int(tp.Partition) >= len(t.Partitions) {
			gone = append(gone, tp)
			continue
		}
		p := &t.Partitions[tp.Partition]
		s := of[p.Shard]
		if s == nil {
			s = &toMark{shard: p.Shard}
			of[p.Shard], shards = s, append(shards, s)
		}
		s.names = append(s.names, tp)
		s.markers = append(s.markers, entry.Marker{
			Partition: p.ID, ProducerID: m.Producer.ID, ProducerEpoch: m.Producer.Epoch,
			CoordinatorEpoch: m.CoordinatorEpoch, Ordinal: m.Ordinal, Commit: m.Commit,
		})
	}
	return shards, gone
}
