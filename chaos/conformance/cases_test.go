package conformance

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// api is one API with a request that succeeds.
type api struct {
	key kmsg.Key
	// how tells apart several requests of one API.
	how string
	// from is the first version that has such a request.
	from int16
	// only is a regular expression for the variants to send besides the request itself; empty means all.
	only    string
	request func(w *world, version int16, o *own) kmsg.Request
	// prepare makes what a request has for itself, and the request may change.
	prepare func(p *peer, o *own) error
}

// noVariants is the api.only of a request that is sent only as it is.
const noVariants = "^$"

// apis are in this order because later ones change what earlier ones see.
var apis = slices.Concat(ofResources, ofUsers, ofTransactions, ofRecordsAndGroups, ofConsumerGroups, ofDeletions, ofSettings)

var ofRecordsAndGroups = []api{
	{key: kmsg.ApiVersions, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrApiVersionsRequest()
		r.ClientSoftwareName, r.ClientSoftwareVersion = "conformance", "1"
		return r
	}},
	{key: kmsg.Metadata, request: func(w *world, v int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrMetadataRequest()
		r.Topics = []kmsg.MetadataRequestTopic{{Topic: new("records")}}
		return r
	}},
	{key: kmsg.Metadata, how: "by id", from: 12, request: func(w *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrMetadataRequest()
		r.Topics = []kmsg.MetadataRequestTopic{{TopicID: w.ids["records"]}}
		return r
	}},
	{key: kmsg.DescribeCluster, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeClusterRequest()
		r.EndpointType = 1
		return r
	}},
	{key: kmsg.DescribeTopicPartitions, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeTopicPartitionsRequest()
		r.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "records"}}
		r.ResponsePartitionLimit = 100
		r.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: "records"}
		return r
	}},
	{key: kmsg.DescribeConfigs, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeConfigsRequest()
		r.Resources = []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "records", ConfigNames: []string{"cleanup.policy"},
		}}
		return r
	}},
	{key: kmsg.DescribeConfigs, how: "of a broker", request: func(w *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeConfigsRequest()
		r.Resources = []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: text(w.broker), ConfigNames: []string{"log.retention.ms"},
		}}
		return r
	}},
	{key: kmsg.DescribeLogDirs, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeLogDirsRequest()
		r.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: "records", Partitions: []int32{0}}}
		return r
	}},
	{key: kmsg.DescribeQuorum, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeQuorumRequest()
		r.Topics = []kmsg.DescribeQuorumRequestTopic{{
			Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}},
		}}
		return r
	}},
	{key: kmsg.ListOffsets, request: func(w *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrListOffsetsRequest()
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp, p.CurrentLeaderEpoch = w.fromMs+1, w.epoch
		r.ReplicaID, r.TimeoutMillis = -1, 30_000
		r.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "records", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		return r
	}},
	{key: kmsg.OffsetForLeaderEpoch, request: func(w *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrOffsetForLeaderEpochRequest()
		r.ReplicaID = -1
		p := kmsg.OffsetForLeaderEpochRequestTopicPartition{CurrentLeaderEpoch: w.epoch, LeaderEpoch: w.epoch}
		r.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "records", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
		return r
	}},
	{key: kmsg.Fetch, request: func(w *world, v int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrFetchRequest()
		r.ReplicaID, r.ReplicaState.ID, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.SessionEpoch = -1, -1, 10, 1, 1<<20, -1
		p := kmsg.NewFetchRequestTopicPartition()
		p.CurrentLeaderEpoch, p.PartitionMaxBytes = w.epoch, 1<<20
		r.Topics = []kmsg.FetchRequestTopic{{Topic: "records", TopicID: w.ids["records"], Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		return r
	}},
	{key: kmsg.ListGroups, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrListGroupsRequest()
		r.StatesFilter, r.TypesFilter = []string{"Empty"}, []string{"classic"}
		return r
	}},
	{key: kmsg.DescribeGroups, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeGroupsRequest()
		r.Groups = []string{"group"}
		return r
	}},
	{key: kmsg.OffsetFetch, request: func(w *world, v int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrOffsetFetchRequest()
		r.Group = "group"
		r.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "records", Partitions: []int32{0}}}
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = "group"
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "records", TopicID: w.ids["records"], Partitions: []int32{0}}}
		r.Groups = []kmsg.OffsetFetchRequestGroup{g}
		return r
	}},
	{key: kmsg.FindCoordinator, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.CoordinatorKey, r.CoordinatorKeys = "group", []string{"group"}
		return r
	}},
	{key: kmsg.ListPartitionReassignments, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrListPartitionReassignmentsRequest()
		r.TimeoutMillis = 30_000
		r.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "records", Partitions: []int32{0}}}
		return r
	}},
	{key: kmsg.DescribeACLs, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDescribeACLsRequest()
		r.ResourceType, r.ResourceName, r.Principal, r.Host = kmsg.ACLResourceTypeTopic, new("records"), new("User:a"), new("*")
		r.Operation, r.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		return r
	}},
	{key: kmsg.CreateACLs, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrCreateACLsRequest()
		a := kmsg.NewCreateACLsRequestCreation()
		a.ResourceType, a.ResourceName, a.Principal, a.Host = kmsg.ACLResourceTypeTopic, "records", "User:a", "*"
		a.Operation, a.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		r.Creations = []kmsg.CreateACLsRequestCreation{a}
		return r
	}},
	{key: kmsg.DeleteACLs, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrDeleteACLsRequest()
		f := kmsg.NewDeleteACLsRequestFilter()
		f.ResourceType, f.ResourceName, f.Principal, f.Host = kmsg.ACLResourceTypeTopic, new("records"), new("User:a"), new("*")
		f.Operation, f.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		r.Filters = []kmsg.DeleteACLsRequestFilter{f}
		return r
	}},
	{key: kmsg.ElectLeaders, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrElectLeadersRequest()
		r.TimeoutMillis = 30_000
		r.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "records", Partitions: []int32{0}}}
		return r
	}},
	{key: kmsg.InitProducerID, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrInitProducerIDRequest()
		r.TransactionTimeoutMillis, r.ProducerID, r.ProducerEpoch = 60_000, -1, -1
		return r
	}},
	{key: kmsg.Produce, request: func(w *world, v int16, _ *own) kmsg.Request {
		return produceTo(w, v, "written", records(w.fromMs, "x"))
	}},
	{key: kmsg.DeleteRecords, prepare: fill, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrDeleteRecordsRequest()
		r.TimeoutMillis = 30_000
		r.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: o.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}
		return r
	}},
	{key: kmsg.AlterConfigs, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrAlterConfigsRequest()
		r.Resources = []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "altered",
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("1000000")}},
		}}
		return r
	}},
	{key: kmsg.IncrementalAlterConfigs, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrIncrementalAlterConfigsRequest()
		r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "altered",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpSet, Value: new("compact")}},
		}}
		return r
	}},
	{key: kmsg.AlterPartitionAssignments, request: func(w *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		r.TimeoutMillis = 30_000
		r.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: "records", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{w.broker}}},
		}}
		return r
	}},
	{key: kmsg.CreatePartitions, prepare: func(p *peer, o *own) error { return create(p, o.name) }, request: func(w *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrCreatePartitionsRequest()
		r.TimeoutMillis = 30_000
		r.Topics = []kmsg.CreatePartitionsRequestTopic{{
			Topic: o.name, Count: 3, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{w.broker}}},
		}}
		return r
	}},
	{key: kmsg.CreateTopics, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrCreateTopicsRequest()
		r.TimeoutMillis = 30_000
		r.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: o.name, NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}},
		}}
		return r
	}},
	{key: kmsg.OffsetCommit, request: func(w *world, v int16, _ *own) kmsg.Request {
		r := offsetCommit(v, "committed")
		r.Topics[0].TopicID = w.ids["records"]
		return r
	}},
	{key: kmsg.OffsetDelete, prepare: func(p *peer, o *own) error { return commitTo(p, o.name) }, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrOffsetDeleteRequest()
		r.Group = o.name
		r.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: "records", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
		return r
	}},
	{key: kmsg.DeleteGroups, prepare: func(p *peer, o *own) error { return commitTo(p, o.name) }, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrDeleteGroupsRequest()
		r.Groups = []string{o.name}
		return r
	}},
	{key: kmsg.UnregisterBroker, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		r := kmsg.NewPtrUnregisterBrokerRequest()
		r.BrokerID = 99
		return r
	}},
	{key: kmsg.JoinGroup, request: func(_ *world, v int16, o *own) kmsg.Request { return joinGroup(v, o.name) }},
	{key: kmsg.SyncGroup, prepare: join, request: func(_ *world, v int16, o *own) kmsg.Request { return syncGroup(v, o) }},
	{key: kmsg.Heartbeat, prepare: join, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrHeartbeatRequest()
		r.Group, r.Generation, r.MemberID = o.name, o.generation, o.member
		return r
	}},
	{key: kmsg.LeaveGroup, prepare: join, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrLeaveGroupRequest()
		r.Group, r.MemberID = o.name, o.member
		r.Members = []kmsg.LeaveGroupRequestMember{{MemberID: o.member, Reason: new("done")}}
		return r
	}},
	{key: kmsg.JoinGroup, how: "of a static member", from: 5, request: func(_ *world, v int16, o *own) kmsg.Request {
		r := joinGroup(v, o.name)
		r.InstanceID = new("instance")
		return r
	}},
	{key: kmsg.OffsetCommit, how: "of a member", prepare: join, request: func(w *world, v int16, o *own) kmsg.Request {
		r := offsetCommit(v, o.name)
		r.Topics[0].TopicID = w.ids["records"]
		r.MemberID, r.Generation = o.member, o.generation
		return r
	}},
}

// ofDeletions run after all group APIs, because Kafka lets one of them delete __consumer_offsets.
var ofDeletions = []api{
	{key: kmsg.DeleteTopics, prepare: func(p *peer, o *own) error { return create(p, o.name) }, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrDeleteTopicsRequest()
		r.TimeoutMillis, r.TopicNames = 30_000, []string{o.name}
		r.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new(o.name)}}
		return r
	}},
	{key: kmsg.DeleteTopics, how: "by id", from: 6, prepare: identify, request: func(_ *world, _ int16, o *own) kmsg.Request {
		r := kmsg.NewPtrDeleteTopicsRequest()
		r.TimeoutMillis = 30_000
		r.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: o.id}}
		return r
	}},
}

func produceTo(w *world, version int16, topic string, records []byte) *kmsg.ProduceRequest {
	r := kmsg.NewPtrProduceRequest()
	r.Version, r.Acks, r.TimeoutMillis = version, -1, 30_000
	r.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: w.ids[topic], Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
	}}
	return r
}

func offsetCommit(version int16, group string) *kmsg.OffsetCommitRequest {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.Generation, r.RetentionTimeMillis = version, group, -1, -1
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset, p.LeaderEpoch, p.Metadata = 2, -1, new("note")
	r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "records", Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	return r
}

func joinGroup(version int16, group string) *kmsg.JoinGroupRequest {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = version, group, 300_000, 300_000
	r.ProtocolType = "consumer"
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription()}}
	return r
}

// subscription is what consumers of one topic tell each other.
func subscription() []byte {
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = []string{"records"}
	return m.AppendTo(nil)
}

func syncGroup(version int16, o *own) *kmsg.SyncGroupRequest {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.Generation, r.MemberID = version, o.name, o.generation, o.member
	r.ProtocolType, r.Protocol = new("consumer"), new("range")
	r.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: o.member, MemberAssignment: []byte{0, 0}}}
	return r
}
