package handlers

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/topicconfig"
)

// Names of the internal topics. Clients may read but not write them (R21).
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
	// kafkasMetadataTopic is the log of Kafka's controllers. The name is reserved, because tools
	// would mistake a topic for it.
	kafkasMetadataTopic = "__cluster_metadata"
)

func (h *Handler) isInternal(name string) bool {
	for _, t := range h.opts.Config.CoordinatorTopics {
		if t.Name == name {
			return true
		}
	}
	return false
}

// topicSpec is a topic as a client requests it.
type topicSpec struct {
	name       string
	partitions int32     // -1: the broker's default
	factor     int16     // -1: the cluster's default, which normally follows the number of nodes
	assignment [][]int32 // by partition, broker ids; nil unless given
	configs    map[string]*string
	internal   bool
}

// planAttempts bounds how often a change is planned again because its image was stale.
const planAttempts = 10

// createTopic creates a topic and waits until it is usable. With validateOnly it only returns the
// result.
func (h *Handler) createTopic(ctx context.Context, spec *topicSpec, validateOnly bool) itemResult {
	var id metafsm.TopicID
	rand.Read(id[:])
	return h.change(ctx, validateOnly, func(image *metafsm.Image) (metafsm.Command, []metafsm.CreateShard, itemResult) {
		return h.planTopic(image, spec, id)
	})
}

// change plans a command on the current image and proposes it, retries if the image was stale, and
// waits until the topic's partitions are usable. It returns a result without a proposal only from a
// confirmed image, so a client can recreate a deleted topic on any node.
func (h *Handler) change(ctx context.Context, validateOnly bool,
	plan func(*metafsm.Image) (metafsm.Command, []metafsm.CreateShard, itemResult),
) itemResult {
	confirmed := false
	for range planAttempts {
		image := h.opts.Metadata.Image()
		cmd, newShards, res := plan(image)
		decided := res.err != nil
		if !decided {
			if d := metafsm.Decide(image, cmd, commandsOf(newShards)...); d.Code != 0 && !d.Stale || validateOnly {
				res, decided = fromResult(&d), true
			}
		}
		switch {
		case decided && !confirmed:
			if err := h.opts.Metadata.Confirm(ctx); err != nil {
				return fromError(err)
			}
			confirmed = true
			continue
		case decided:
			return res
		case len(newShards) > 0:
			// Create the shards first, then plan the topic on them.
			if res := h.createShards(ctx, newShards); res.err != nil {
				return res
			}
			continue
		}
		out, err := h.opts.Metadata.Propose(ctx, cmd)
		switch {
		case err != nil:
			return fromError(err)
		case out.Stale:
			continue
		case out.Code == 0:
			h.waitOpen(ctx, out.Topic.Partitions)
		}
		return fromResult(&out)
	}
	return rejection(kerr.RequestTimedOut, "The cluster metadata changed repeatedly during the request. Retry.")
}

func commandsOf(shards []metafsm.CreateShard) []metafsm.Command {
	out := make([]metafsm.Command, len(shards))
	for i := range shards {
		out[i] = &shards[i]
	}
	return out
}

func (h *Handler) createShards(ctx context.Context, shards []metafsm.CreateShard) itemResult {
	for i := range shards {
		out, err := h.opts.Metadata.Propose(ctx, &shards[i])
		if err != nil {
			return fromError(err)
		}
		if out.Code != 0 && !out.Stale {
			return fromResult(&out)
		}
	}
	return itemResult{}
}

// planTopic turns a spec into a command on an image.
func (h *Handler) planTopic(image *metafsm.Image, spec *topicSpec, id metafsm.TopicID) (metafsm.Command, []metafsm.CreateShard, itemResult) {
	fail := func(e *kerr.Error, message string) (metafsm.Command, []metafsm.CreateShard, itemResult) {
		return nil, nil, itemResult{err: e, message: message}
	}
	if reason := metafsm.CheckTopicName(spec.name); reason != "" {
		return fail(kerr.InvalidTopicException, reason)
	}
	if spec.name == kafkasMetadataTopic {
		return fail(kerr.InvalidRequest, "Creation of internal topic "+spec.name+" is prohibited.")
	}
	if image.Topic(spec.name) != nil {
		return fail(kerr.TopicAlreadyExists, fmt.Sprintf("Topic '%s' already exists.", spec.name))
	}
	if _, err := topicconfig.Parse(spec.configs); err != nil {
		return fail(kerr.InvalidConfig, err.Error())
	}
	if spec.assignment != nil && (spec.partitions != -1 || spec.factor != -1) {
		return fail(kerr.InvalidRequest, "Both numPartitions or replicationFactor and replicasAssignments were set. Both cannot be used at the same time.")
	}
	count, factor := spec.partitions, spec.factor
	if count == -1 {
		count = image.Defaults().Partitions.Or(h.opts.Config.DefaultPartitions)
	}
	if factor == -1 && !spec.internal && spec.assignment == nil {
		factor = image.Defaults().Factor.Or(-1)
	}
	plan, err := placement.NewPlanner(image, h.opts.Config.Placement).Topic(placement.Request{
		Partitions: int(count), Factor: factor, Internal: spec.internal, Manual: spec.assignment,
	})
	if err != nil {
		return nil, nil, placementError(err)
	}
	return &metafsm.CreateTopic{
		Name: spec.name, ID: id, Internal: spec.internal, Factor: plan.Factor, FollowsTarget: plan.FollowsTarget,
		Shards: plan.Shards, Overrides: overrides(spec.configs), Terms: metafsm.TermsOf(image, h.opts.Leaders.Terms()),
	}, plan.NewShards, itemResult{}
}

func overrides(configs map[string]*string) []metafsm.Override {
	var out []metafsm.Override
	for k, v := range configs {
		if v != nil {
			out = append(out, metafsm.Override{Key: k, Value: *v})
		}
	}
	slices.SortFunc(out, func(a, b metafsm.Override) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// deletedCheck is how often waitOpen checks that the partition still exists.
const deletedCheck = 250 * time.Millisecond

// waitOpen waits until the local ones of the partitions are open or deleted, or ctx is done.
func (h *Handler) waitOpen(ctx context.Context, partitions []metafsm.Partition) {
	image := h.opts.Metadata.Image()
	for i := range partitions {
		shard := image.Shard(partitions[i].Shard)
		if shard == nil {
			continue
		}
		if _, here := shard.Replica(h.opts.Config.BrokerID); !here {
			continue
		}
		for open := false; !open; {
			short, cancel := context.WithTimeout(ctx, deletedCheck)
			open = h.opts.Partitions.WaitOpen(short, partitions[i].ID)
			cancel()
			if _, _, exists := h.opts.Metadata.Image().Partition(partitions[i].ID); ctx.Err() != nil || !exists {
				return
			}
		}
	}
}
