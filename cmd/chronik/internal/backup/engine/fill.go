package engine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
)

// fillBatchBytes is the target size of a batch. It is below the default max.message.bytes.
const fillBatchBytes = 900 << 10

// filler writes the records of one partition to the new topic. The records get consecutive offsets
// from 0.
type filler struct {
	*restorer
	topic     *archive.Topic
	partition int32

	existing int64            // records that an earlier run has written
	last     *batch.Record    // the last existing record; nil if retention has deleted it
	next     int64            // the next record's offset
	written  int64            // bytes that this run has produced
	sequence int32            // of the next batch
	commits  []archive.Offset // group offsets still to map, sorted; Metadata holds the group's name
	builder  *batch.Builder
}

func (f *filler) name() string { return f.opts.Prefix + f.topic.Name }

func (f *filler) run(ctx context.Context) error {
	p := f.topic.Partitions[f.partition]
	metadata := make(map[string]string)
	for _, g := range f.manifest.Groups {
		for _, o := range g.Offsets {
			if o.Topic == f.topic.Name && o.Partition == f.partition {
				metadata[g.Name] = o.Metadata
				o.Metadata = g.Name
				f.commits = append(f.commits, o)
			}
		}
	}
	slices.SortFunc(f.commits, func(a, b archive.Offset) int { return cmp.Compare(a.Offset, b.Offset) })
	if err := f.findEnd(ctx); err != nil {
		return err
	}
	for _, file := range p.Files {
		err := f.store.Read(file, func(b batch.Batch) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			f.bytes.Add(int64(len(b)))
			f.offsets.Add(int64(b.LastOffsetDelta()) + 1)
			return f.add(ctx, b, p, metadata)
		})
		if err != nil {
			return err
		}
	}
	if err := f.flush(ctx); err != nil {
		return err
	}
	if f.existing > f.next {
		return f.foreignWrite()
	}
	f.mapOffsets(p.End+1, metadata)
	f.result.Lock()
	defer f.result.Unlock()
	f.records += f.next
	f.retention[f.topic.Name].noteSize(f.written)
	if f.next != p.End {
		f.renumbered++
	}
	return nil
}

func (f *filler) foreignWrite() error {
	return fmt.Errorf("another client wrote to topic %q during the restore: stop that client, delete the topic, and run the command again", f.name())
}

// findEnd looks up how many records an earlier run has written, and the last of them.
func (f *filler) findEnd(ctx context.Context) error {
	if !f.created(*f.topic) {
		return nil
	}
	err := f.retry(ctx, f.name(), f.partition, func(ctx context.Context) error {
		ends, err := f.admin.ListEndOffsets(ctx, f.name())
		if err != nil {
			return err
		}
		f.existing, err = cli.Listed(ends, f.name(), f.partition)
		return err
	})
	if err != nil || f.existing == 0 {
		return err
	}
	got, err := f.fetcher(cli.PartitionKey{Topic: f.name(), Partition: f.partition}, "", false)(ctx, f.existing-1, 1, fetchCommitted)
	if err != nil {
		return err
	}
	b, _, err := batch.Next(got.RecordBatches)
	if err != nil {
		return nil // Retention has deleted the records, so the earlier run had completed the topic.
	}
	for r, err := range batch.Records(b) {
		if err != nil {
			return err
		}
		f.last = &batch.Record{Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	}
	return nil
}

// isLast reports whether r is the last record that an earlier run has written.
func (f *filler) isLast(r *batch.Record) bool {
	return f.last == nil || r.Timestamp == f.last.Timestamp && bytes.Equal(r.Key, f.last.Key) && bytes.Equal(r.Value, f.last.Value)
}

// mapOffsets maps the pending group offsets below a backup offset to the offset of the next
// restored record.
func (f *filler) mapOffsets(below int64, metadata map[string]string) {
	for len(f.commits) > 0 && f.commits[0].Offset < below {
		group := f.commits[0].Metadata
		f.commits = f.commits[1:]
		f.result.Lock()
		offsets := f.groups[group]
		offsets.Add(kadm.Offset{Topic: f.name(), Partition: f.partition, At: f.next, LeaderEpoch: -1, Metadata: metadata[group]})
		f.groups[group] = offsets
		f.result.Unlock()
	}
}

// add appends the records of b that lie within the partition's range in the backup.
func (f *filler) add(ctx context.Context, b batch.Batch, p archive.Partition, metadata map[string]string) error {
	for r, err := range batch.Records(b) {
		if err != nil {
			return err
		}
		if r.Offset < p.Start || r.Offset >= p.End {
			continue
		}
		f.mapOffsets(r.Offset+1, metadata)
		if f.next++; f.next <= f.existing {
			if f.next == f.existing && !f.isLast(&r) {
				return f.foreignWrite()
			}
			continue
		}
		if f.builder == nil {
			f.builder = batch.NewBuilder(f.options(b.Codec()))
		}
		if n := f.builder.NumRecords(); n > 0 && f.builder.Len()+len(r.Key)+len(r.Value)+len(r.RawHeaders) > fillBatchBytes {
			f.next--
			if err := f.flush(ctx); err != nil {
				return err
			}
			f.next++
		}
		if f.builder.NumRecords() == 0 {
			f.builder.Reset(f.options(b.Codec()))
		}
		if err := f.builder.Append(r.Timestamp, r.Key, r.Value, slices.Collect(r.Headers())...); err != nil {
			return err
		}
	}
	return nil
}

func (f *filler) options(codec batch.Codec) batch.Options {
	return batch.Options{Codec: codec, Producer: &batch.Producer{ID: f.producer.ProducerID, Epoch: f.producer.ProducerEpoch, BaseSequence: f.sequence}}
}

// flush produces the pending batch exactly once: a retry has the same sequence number.
func (f *filler) flush(ctx context.Context) error {
	if f.builder == nil || f.builder.NumRecords() == 0 {
		return nil
	}
	b, err := f.builder.Build()
	if err != nil {
		return err
	}
	n := b.NumRecords()
	if err := f.produce(ctx, b, f.next-int64(n)); err != nil {
		return err
	}
	f.written += int64(len(b))
	f.sequence = batch.AddSequence(f.sequence, n)
	f.builder.Reset(f.options(b.Codec()))
	return nil
}

func (f *filler) produce(ctx context.Context, b batch.Batch, at int64) error {
	const timeout = 30_000 // ms
	written := at
	err := f.retry(ctx, f.name(), f.partition, func(ctx context.Context) error {
		resp, err := f.request(ctx, f.name(), f.partition, func(id [16]byte) kmsg.Request {
			p := kmsg.NewProduceRequestTopicPartition()
			p.Partition, p.Records = f.partition, b
			t := kmsg.NewProduceRequestTopic()
			t.Topic, t.TopicID, t.Partitions = f.name(), id, []kmsg.ProduceRequestTopicPartition{p}
			req := kmsg.NewPtrProduceRequest()
			req.Acks, req.TimeoutMillis, req.Topics = -1, timeout, []kmsg.ProduceRequestTopic{t}
			return req
		})
		if err != nil {
			return err
		}
		r := resp.(*kmsg.ProduceResponse)
		if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
			return errors.New("the broker's response has no partition")
		}
		got := r.Topics[0].Partitions[0]
		err = kerr.ErrorForCode(got.ErrorCode)
		if errors.Is(err, kerr.DuplicateSequenceNumber) {
			return nil
		}
		written = got.BaseOffset
		return cli.Denied(err, cli.OnTopic(cli.ToWrite, f.name()))
	})
	if err == nil && written != at {
		return f.foreignWrite()
	}
	return err
}
