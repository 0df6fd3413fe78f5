package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// codecNames are the codecs by their number in a batch's attributes.
var codecNames = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// stored reads count records of a topic and checks each batch against the prefix of its values:
// CODEC-..., or CODEC-idempotent-... if the producer was idempotent. Without this check, a client
// that silently ignores those settings would pass.
func stored(ctx context.Context, addr []string, topic string, count int) error {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	cl, err := newClient(kgo.SeedBrokers(addr...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer cl.Close()
	for seen := 0; seen < count; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d of %d records: %w", seen, count, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			seen++
			err = errors.Join(err, asSent(r))
		})
		if err != nil {
			first, _, _ := strings.Cut(err.Error(), "\n")
			return errors.New(first)
		}
	}
	return nil
}

// asSent compares the batch of one record with the record's value.
func asSent(r *kgo.Record) error {
	codec, rest, _ := strings.Cut(string(r.Value), "-")
	name := "unknown"
	if n := int(r.Attrs.CompressionType()); n < len(codecNames) {
		name = codecNames[n]
	}
	if !strings.EqualFold(codec, name) {
		return fmt.Errorf("partition %d, offset %d: the batch has codec %s, the producer was configured with %s", r.Partition, r.Offset, name, codec)
	}
	if idempotent := strings.HasPrefix(rest, "idempotent-"); idempotent != (r.ProducerID >= 0) {
		return fmt.Errorf("partition %d, offset %d: the batch has producer id %d, the producer was configured with idempotent=%t", r.Partition, r.Offset, r.ProducerID, idempotent)
	}
	return nil
}
