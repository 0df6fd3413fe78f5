package conformance

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ofConsumerGroups are the APIs of the consumer protocol, and the other group APIs on its groups.
var ofConsumerGroups = []api{
	{
		key: kmsg.ListGroups, how: "of the consumer protocol", from: 5,
		prepare: func(p *peer, _ *own) error { return joinConsumer(p, &own{name: "listed"}) },
		request: func(_ *world, _ int16, _ *own) kmsg.Request {
			return &kmsg.ListGroupsRequest{StatesFilter: []string{"STABLE"}, TypesFilter: []string{"Consumer"}}
		},
	},
	joining("to join", "", nil, func(*kmsg.ConsumerGroupHeartbeatRequest) {}),
	joining("to join as a static member", "^(InstanceID|RackID|ServerAssignor|MemberEpoch)", nil, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.InstanceID, r.RackID, r.ServerAssignor = new("instance"), new("rack"), new("range")
	}),
	joining("to join with an invalid expression", noVariants, nil, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicRegex = new("(") }),
	joining("to join with an expression", "^SubscribedTopicRegex", nil, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, new("no-such-.*")
	}),
	joining("to join without topics", noVariants, nil, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{} }),
	joining("to join with partitions", noVariants, nil, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: [16]byte{1}, Partitions: []int32{0}}}
	}),
	joining("to join again", noVariants, joinConsumer, func(*kmsg.ConsumerGroupHeartbeatRequest) {}),
	joining("to join as a live instance", noVariants, joinStatic, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.MemberID, r.InstanceID = "second", new("instance")
	}),
	joining("to join a group that has only offsets", noVariants, func(p *peer, o *own) error { return commitTo(p, o.name) },
		func(*kmsg.ConsumerGroupHeartbeatRequest) {}),
	joining("to join a group with an unreadable assignment", noVariants, join, func(*kmsg.ConsumerGroupHeartbeatRequest) {}),
	{key: kmsg.ConsumerGroupHeartbeat, how: "of a member", prepare: joinConsumer, request: func(w *world, _ int16, o *own) kmsg.Request {
		r := consumerHeartbeat(o)
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: w.ids["records"], Partitions: []int32{0, 1}}}
		return r
	}},
	{
		key: kmsg.ConsumerGroupHeartbeat, how: "of a static member", only: "^(InstanceID|Member)", prepare: joinStatic,
		request: func(_ *world, _ int16, o *own) kmsg.Request {
			r := consumerHeartbeat(o)
			r.InstanceID = new("instance")
			return r
		},
	},
	{
		key: kmsg.ConsumerGroupHeartbeat, how: "to leave", only: "^(Group|MemberID)", prepare: joinConsumer,
		request: func(_ *world, _ int16, o *own) kmsg.Request {
			return consumerHeartbeat(&own{name: o.name, member: o.member, generation: -1})
		},
	},
	{key: kmsg.ConsumerGroupDescribe, prepare: joinStatic, request: describeConsumerGroup},
	{key: kmsg.ConsumerGroupDescribe, how: "of a classic group", only: noVariants, prepare: join, request: describeConsumerGroup},
	onConsumerGroup(kmsg.DescribeGroups, noVariants, func(_ *world, _ int16, o *own) kmsg.Request {
		return &kmsg.DescribeGroupsRequest{Groups: []string{o.name}}
	}),
	onConsumerGroup(kmsg.DeleteGroups, noVariants, func(_ *world, _ int16, o *own) kmsg.Request {
		return &kmsg.DeleteGroupsRequest{Groups: []string{o.name}}
	}),
	onConsumerGroup(kmsg.OffsetCommit, "^(Generation|MemberID)", func(w *world, v int16, o *own) kmsg.Request {
		r := offsetCommit(v, o.name)
		r.Topics[0].TopicID, r.MemberID, r.Generation = w.ids["records"], o.member, o.generation
		return r
	}),
	onConsumerGroup(kmsg.OffsetFetch, `^Groups\.Member`, func(w *world, _ int16, o *own) kmsg.Request {
		return &kmsg.OffsetFetchRequest{Group: o.name, Topics: []kmsg.OffsetFetchRequestTopic{}, Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: o.name, MemberID: new(o.member), MemberEpoch: o.generation,
			Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "records", TopicID: w.ids["records"], Partitions: []int32{0}}},
		}}}
	}),
	onConsumerGroup(kmsg.OffsetDelete, noVariants, func(_ *world, _ int16, o *own) kmsg.Request {
		return &kmsg.OffsetDeleteRequest{Group: o.name, Topics: []kmsg.OffsetDeleteRequestTopic{{
			Topic: "records", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}},
		}}}
	}),
	onConsumerGroup(kmsg.JoinGroup, `^Protocol(Type|s: |s\.Metadata)`, func(_ *world, v int16, o *own) kmsg.Request { return joinGroup(v, o.name) }),
	onConsumerGroup(kmsg.SyncGroup, noVariants, func(_ *world, v int16, o *own) kmsg.Request { return syncGroup(v, o) }),
	onConsumerGroup(kmsg.Heartbeat, noVariants, func(_ *world, _ int16, o *own) kmsg.Request {
		return &kmsg.HeartbeatRequest{Group: o.name, Generation: o.generation, MemberID: o.member}
	}),
	onConsumerGroup(kmsg.LeaveGroup, `^Members\.MemberID`, func(_ *world, _ int16, o *own) kmsg.Request {
		return &kmsg.LeaveGroupRequest{Group: o.name, MemberID: o.member, Members: []kmsg.LeaveGroupRequestMember{{MemberID: o.member}}}
	}),
}

// joining is a first heartbeat with a change.
func joining(how, only string, prepare func(*peer, *own) error, change func(*kmsg.ConsumerGroupHeartbeatRequest)) api {
	return api{key: kmsg.ConsumerGroupHeartbeat, how: how, only: only, prepare: prepare, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := firstHeartbeat(o.name)
		change(r)
		return r
	}}
}

// onConsumerGroup is a request to a consumer group with one member.
func onConsumerGroup(key kmsg.Key, only string, request func(*world, int16, *own) kmsg.Request) api {
	return api{key: key, how: "in a consumer group", only: only, prepare: joinConsumer, request: request}
}

func describeConsumerGroup(_ *world, _ int16, o *own) kmsg.Request {
	return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{o.name}}
}

func consumerHeartbeat(o *own) *kmsg.ConsumerGroupHeartbeatRequest {
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch = 1, o.name, o.member, o.generation
	return r
}

func firstHeartbeat(group string) *kmsg.ConsumerGroupHeartbeatRequest {
	r := consumerHeartbeat(&own{name: group, member: "member"})
	r.RebalanceTimeoutMillis, r.SubscribedTopicNames, r.Topics = 300_000, []string{"records"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return r
}

func joinConsumer(p *peer, o *own) error { return joinAs(p, o, nil) }
func joinStatic(p *peer, o *own) error   { return joinAs(p, o, new("instance")) }

// joinAs creates a consumer group whose only member owns both partitions of "records".
func joinAs(p *peer, o *own, instance *string) error {
	req := firstHeartbeat(o.name)
	req.InstanceID = instance
	resp, err := await(p, req, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 {
		if r.ErrorCode == 0 && (r.Assignment == nil || len(r.Assignment.Topics) == 0) {
			req.MemberEpoch = r.MemberEpoch
			return kerr.RebalanceInProgress.Code
		}
		return r.ErrorCode
	})
	if err == nil {
		o.member, o.generation = req.MemberID, resp.MemberEpoch
	}
	return err
}
