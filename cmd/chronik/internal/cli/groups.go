package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Group is a described group. Exactly one field is set.
type Group struct {
	Classic  *kadm.DescribedGroup
	Consumer *kadm.DescribedConsumerGroup
}

// DescribeGroup describes a group of either protocol. If the group does not exist, the error is
// kerr.GroupIDNotFound.
func DescribeGroup(ctx context.Context, c *kgo.Client, name string) (Group, error) {
	return RetryDial(ctx, func() (Group, error) {
		a := kadm.NewClient(c)
		classics, err := a.DescribeGroups(ctx, name)
		if err != nil {
			return Group{}, err
		}
		classic := classics[name]
		if !errors.Is(classic.Err, kerr.GroupIDNotFound) && (classic.Err != nil || classic.State != "Dead") {
			return Group{Classic: &classic}, classic.Err
		}
		// DescribeGroups does not distinguish a group of the consumer protocol from a missing one.
		versions, err := APIVersions(ctx, c.Broker(int(classic.Coordinator.NodeID)))
		if err != nil {
			return Group{}, err
		}
		if !kversion.FromApiVersionsResponse(versions).HasKey(kmsg.ConsumerGroupDescribe.Int16()) {
			return Group{}, kerr.GroupIDNotFound
		}
		consumers, err := a.DescribeConsumerGroups(ctx, name)
		consumer := consumers[name]
		if errors.Is(consumer.Err, kerr.UnsupportedVersion) { // Apache Kafka with the protocol disabled
			return Group{}, kerr.GroupIDNotFound
		}
		return Group{Consumer: &consumer}, cmp.Or(err, consumer.Err)
	})
}

func (g Group) members() int {
	if g.Consumer != nil {
		return len(g.Consumer.Members)
	}
	return len(g.Classic.Members)
}

// OffsetsBefore returns the committed offsets of a group that is about to be changed. It fails if
// the group has members.
func OffsetsBefore(ctx context.Context, c *kgo.Client, group string) (kadm.OffsetResponses, error) {
	g, err := DescribeGroup(ctx, c, group)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return nil, nil
	case err != nil:
		return nil, GroupError(group, Denied(err, OnGroup(ToRead, group), OnTopic(ToDescribe)))
	case g.members() > 0:
		return nil, fmt.Errorf("group %q has %s: stop them first", group, Count(g.members(), "member"))
	}
	a := kadm.NewClient(c)
	offsets, err := RetryDial(ctx, func() (kadm.OffsetResponses, error) { return a.FetchOffsets(ctx, group) })
	if err != nil {
		return nil, GroupError(group, Denied(err, OnGroup(ToRead, group)))
	}
	return offsets, nil
}

// CommitAll commits offsets for a group without members. It fails if any commit fails.
func CommitAll(ctx context.Context, a *kadm.Client, group string, offsets kadm.Offsets) error {
	res, err := RetryDial(ctx, func() (kadm.OffsetResponses, error) { return a.CommitOffsets(ctx, group, offsets) })
	if err == nil {
		err = res.Error()
	}
	if errors.Is(err, kerr.UnknownMemberID) {
		return fmt.Errorf("group %q has gained members: stop them first", group)
	}
	if err != nil {
		return GroupError(group, Denied(err, OnGroup(ToRead, group), OnTopic(ToRead, offsets.TopicsSet().Topics()...)))
	}
	return nil
}

// GroupError adds the group's name to a broker's error.
func GroupError(name string, err error) error {
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return fmt.Errorf("group %q does not exist", name)
	case errors.Is(err, kerr.NonEmptyGroup):
		return fmt.Errorf("group %q has members: stop them first", name)
	}
	return fmt.Errorf("group %q: %w", name, KafkaError(err, ""))
}
