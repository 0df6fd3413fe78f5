package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// OffsetsBefore returns the committed offsets of a group that is about to be changed. It fails if
// the group has members.
func OffsetsBefore(ctx context.Context, a *kadm.Client, group string) (kadm.OffsetResponses, error) {
	described, err := RetryDial(ctx, func() (kadm.DescribedGroups, error) { return a.DescribeGroups(ctx, group) })
	if err != nil {
		return nil, GroupError(group, Denied(err, OnGroup(ToRead, group)))
	}
	g := described[group]
	switch {
	case errors.Is(g.Err, kerr.GroupIDNotFound):
		return nil, nil
	case g.Err != nil:
		return nil, GroupError(group, Denied(g.Err, OnGroup(ToRead, group)))
	case len(g.Members) > 0:
		return nil, fmt.Errorf("group %q has %s: stop them first", group, Count(len(g.Members), "member"))
	}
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
