package security_test

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/handlers"
	"chronik/protocol"
)

// one returns a list of one element, after change.
func one[T any](element T, change func(*T)) []T {
	change(&element)
	return []T{element}
}

// rights makes a list of pairs of an operation and a type of resource.
func rights(pairs ...any) (all []handlers.Permission) {
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, handlers.Permission{Operation: pairs[i].(kmsg.ACLOperation), Type: pairs[i+1].(kmsg.ACLResourceType)})
	}
	return all
}

// guardedRequests are requests of all APIs. What they ask for need not make sense beyond the
// names: rights come first.
func guardedRequests() []guardedRequest {
	return append(append(guardedData(), guardedGroups()...), guardedAdmin()...)
}

const (
	opRead, opWrite, opCreate, opDelete, opAlter, opDescribe = kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate,
		kmsg.ACLOperationDelete, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe
)

func guardedData() []guardedRequest {
	produce := func(version int16, name string, id [16]byte, records []byte) *kmsg.ProduceRequest {
		q := kmsg.NewPtrProduceRequest()
		q.Acks, q.TimeoutMillis = 1, 1000
		q.Topics = one(kmsg.NewProduceRequestTopic(), func(t *kmsg.ProduceRequestTopic) {
			if t.Topic = name; version >= 13 {
				t.TopicID = id
			}
			t.Partitions = one(kmsg.NewProduceRequestTopicPartition(), func(p *kmsg.ProduceRequestTopicPartition) { p.Records = records })
		})
		return q
	}
	transactional := make([]byte, 61)
	transactional[22] = 0x10
	return []guardedRequest{
		{api: protocol.Produce, needs: rights(opWrite, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(version int16, name string, id [16]byte) kmsg.Request {
			return produce(version, name, id, []byte{1})
		}},
		{api: protocol.Produce, needs: rights(opWrite, anyTxn, opWrite, anyTopic), refused: kerr.TransactionalIDAuthorizationFailed, make: func(version int16, name string, id [16]byte) kmsg.Request {
			q := produce(version, name, id, transactional)
			q.TransactionID = &name
			return q
		}},
		{api: protocol.Fetch, needs: rights(opRead, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(version int16, name string, id [16]byte) kmsg.Request {
			return fetchAs(version, name, id, -1)
		}},
		{api: protocol.Fetch, needs: rights(kmsg.ACLOperationClusterAction, anyCluster), refused: kerr.TopicAuthorizationFailed, make: func(version int16, name string, id [16]byte) kmsg.Request {
			return fetchAs(version, name, id, 7)
		}},
		{api: protocol.ListOffsets, needs: rights(opDescribe, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrListOffsetsRequest()
			q.Topics = one(kmsg.NewListOffsetsRequestTopic(), func(t *kmsg.ListOffsetsRequestTopic) {
				t.Topic, t.Partitions = name, one(kmsg.NewListOffsetsRequestTopicPartition(), func(p *kmsg.ListOffsetsRequestTopicPartition) { p.Timestamp = -1 })
			})
			return q
		}},
		{api: protocol.Metadata, needs: rights(opDescribe, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrMetadataRequest()
			q.Topics = one(kmsg.NewMetadataRequestTopic(), func(t *kmsg.MetadataRequestTopic) { t.Topic = &name })
			return q
		}},
		{api: protocol.InitProducerId, needs: rights(opWrite, anyTxn), refused: kerr.TransactionalIDAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrInitProducerIDRequest()
			q.TransactionalID, q.TransactionTimeoutMillis, q.ProducerID, q.ProducerEpoch = &name, 1000, -1, -1
			return q
		}},
		{api: protocol.InitProducerId, needs: rights(kmsg.ACLOperationIdempotentWrite, anyCluster), refused: kerr.ClusterAuthorizationFailed, make: func(int16, string, [16]byte) kmsg.Request {
			q := kmsg.NewPtrInitProducerIDRequest()
			q.ProducerID, q.ProducerEpoch = -1, -1
			return q
		}},
		{api: protocol.OffsetForLeaderEpoch, needs: rights(opDescribe, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrOffsetForLeaderEpochRequest()
			q.Topics = one(kmsg.NewOffsetForLeaderEpochRequestTopic(), func(t *kmsg.OffsetForLeaderEpochRequestTopic) {
				t.Topic, t.Partitions = name, make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, 1)
			})
			return q
		}},
		{api: protocol.AddPartitionsToTxn, needs: rights(opWrite, anyTxn, opWrite, anyTopic), refused: kerr.TransactionalIDAuthorizationFailed, max: 3, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrAddPartitionsToTxnRequest()
			q.TransactionalID = name
			q.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: name, Partitions: []int32{0}}}
			return q
		}},
		{api: protocol.AddPartitionsToTxn, needs: rights(kmsg.ACLOperationClusterAction, anyCluster), refused: kerr.ClusterAuthorizationFailed, min: 4, make: func(int16, string, [16]byte) kmsg.Request {
			return kmsg.NewPtrAddPartitionsToTxnRequest()
		}},
		{api: protocol.AddOffsetsToTxn, needs: rights(opWrite, anyTxn, opRead, anyGroup), refused: kerr.TransactionalIDAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrAddOffsetsToTxnRequest()
			q.TransactionalID, q.Group = name, name
			return q
		}},
		{api: protocol.EndTxn, needs: rights(opWrite, anyTxn), refused: kerr.TransactionalIDAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrEndTxnRequest()
			q.TransactionalID = name
			return q
		}},
		{api: protocol.DescribeTransactions, needs: rights(opDescribe, anyTxn), refused: kerr.TransactionalIDAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrDescribeTransactionsRequest()
			q.TransactionalIDs = []string{name}
			return q
		}},
		{api: protocol.ListTransactions, make: func(int16, string, [16]byte) kmsg.Request { return kmsg.NewPtrListTransactionsRequest() }},
		{api: protocol.DescribeProducers, needs: rights(opRead, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrDescribeProducersRequest()
			q.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: name, Partitions: []int32{0}}}
			return q
		}},
		{api: protocol.WriteTxnMarkers, needs: rights(opAlter, anyCluster), refused: kerr.ClusterAuthorizationFailed, make: markersRequest},
		{api: protocol.WriteTxnMarkers, needs: rights(kmsg.ACLOperationClusterAction, anyCluster), refused: kerr.ClusterAuthorizationFailed, make: markersRequest},
	}
}

// fetchAs asks for a topic as a replica, or as a consumer if that is -1.
func fetchAs(version int16, name string, id [16]byte, replica int32) *kmsg.FetchRequest {
	q := kmsg.NewPtrFetchRequest()
	q.SessionEpoch, q.ReplicaID, q.ReplicaState.ID = -1, replica, replica
	q.Topics = one(kmsg.NewFetchRequestTopic(), func(t *kmsg.FetchRequestTopic) {
		if t.Topic = name; version >= 13 {
			t.TopicID = id
		}
		t.Partitions = one(kmsg.NewFetchRequestTopicPartition(), func(p *kmsg.FetchRequestTopicPartition) { p.PartitionMaxBytes = 1000 })
	})
	return q
}

func markersRequest(_ int16, name string, _ [16]byte) kmsg.Request {
	q := kmsg.NewPtrWriteTxnMarkersRequest()
	q.Markers = one(kmsg.NewWriteTxnMarkersRequestMarker(), func(m *kmsg.WriteTxnMarkersRequestMarker) {
		m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: name, Partitions: []int32{7}}}
	})
	return q
}

func guardedGroups() []guardedRequest {
	group := func(api protocol.APIKey, op kmsg.ACLOperation, make func(version int16, name string) kmsg.Request) guardedRequest {
		return guardedRequest{api: api, needs: rights(op, anyGroup), refused: kerr.GroupAuthorizationFailed, make: func(version int16, name string, _ [16]byte) kmsg.Request {
			return make(version, name)
		}}
	}
	return []guardedRequest{
		{api: protocol.OffsetCommit, needs: rights(opRead, anyGroup, opRead, anyTopic), refused: kerr.GroupAuthorizationFailed, make: func(version int16, name string, id [16]byte) kmsg.Request {
			q := kmsg.NewPtrOffsetCommitRequest()
			q.Group = name
			q.Topics = one(kmsg.NewOffsetCommitRequestTopic(), func(t *kmsg.OffsetCommitRequestTopic) {
				t.Topic, t.Partitions = name, []kmsg.OffsetCommitRequestTopicPartition{kmsg.NewOffsetCommitRequestTopicPartition()}
				if version >= 10 {
					t.TopicID = id
				}
			})
			return q
		}},
		{api: protocol.OffsetFetch, needs: rights(opDescribe, anyGroup, opDescribe, anyTopic), refused: kerr.GroupAuthorizationFailed, make: func(version int16, name string, id [16]byte) kmsg.Request {
			q := kmsg.NewPtrOffsetFetchRequest()
			q.Group, q.Topics = name, []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{0}}}
			q.Groups = one(kmsg.NewOffsetFetchRequestGroup(), func(g *kmsg.OffsetFetchRequestGroup) {
				g.Group, g.Topics = name, []kmsg.OffsetFetchRequestGroupTopic{{Topic: name, Partitions: []int32{0}}}
				if version >= 10 {
					g.Topics[0].TopicID = id
				}
			})
			return q
		}},
		{api: protocol.TxnOffsetCommit, needs: rights(opWrite, anyTxn, opRead, anyGroup, opRead, anyTopic), refused: kerr.TransactionalIDAuthorizationFailed, make: func(version int16, name string, id [16]byte) kmsg.Request {
			q := kmsg.NewPtrTxnOffsetCommitRequest()
			q.TransactionalID, q.Group = name, name
			q.Topics = one(kmsg.NewTxnOffsetCommitRequestTopic(), func(t *kmsg.TxnOffsetCommitRequestTopic) {
				t.Topic, t.Partitions = name, []kmsg.TxnOffsetCommitRequestTopicPartition{kmsg.NewTxnOffsetCommitRequestTopicPartition()}
				if version >= 6 {
					t.TopicID = id
				}
			})
			return q
		}},
		group(protocol.FindCoordinator, opDescribe, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrFindCoordinatorRequest()
			q.CoordinatorKey, q.CoordinatorKeys = name, []string{name}
			return q
		}),
		{api: protocol.FindCoordinator, needs: rights(opDescribe, anyTxn), refused: kerr.TransactionalIDAuthorizationFailed, min: 1, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrFindCoordinatorRequest()
			q.CoordinatorType, q.CoordinatorKey, q.CoordinatorKeys = 1, name, []string{name}
			return q
		}},
		group(protocol.JoinGroup, opRead, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrJoinGroupRequest()
			q.Group = name
			return q
		}),
		group(protocol.Heartbeat, opRead, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrHeartbeatRequest()
			q.Group = name
			return q
		}),
		group(protocol.LeaveGroup, opRead, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrLeaveGroupRequest()
			q.Group = name
			return q
		}),
		group(protocol.SyncGroup, opRead, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrSyncGroupRequest()
			q.Group, q.ProtocolType, q.Protocol = name, new("consumer"), new("range")
			return q
		}),
		group(protocol.DescribeGroups, opDescribe, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrDescribeGroupsRequest()
			q.Groups = []string{name}
			return q
		}),
		{api: protocol.ConsumerGroupHeartbeat, needs: rights(opRead, anyGroup, opDescribe, anyTopic), refused: kerr.GroupAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
			q.Group, q.MemberID, q.MemberEpoch, q.SubscribedTopicNames = name, "member", 1, []string{name}
			return q
		}},
		group(protocol.ConsumerGroupDescribe, opDescribe, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrConsumerGroupDescribeRequest()
			q.Groups = []string{name}
			return q
		}),
		group(protocol.DeleteGroups, opDelete, func(_ int16, name string) kmsg.Request {
			q := kmsg.NewPtrDeleteGroupsRequest()
			q.Groups = []string{name}
			return q
		}),
		{api: protocol.ListGroups, make: func(int16, string, [16]byte) kmsg.Request { return kmsg.NewPtrListGroupsRequest() }},
		{api: protocol.OffsetDelete, needs: rights(opDelete, anyGroup, opRead, anyTopic), refused: kerr.GroupAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrOffsetDeleteRequest()
			q.Group = name
			q.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: name, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}
			return q
		}},
	}
}

func guardedAdmin() []guardedRequest {
	cluster := func(api protocol.APIKey, op kmsg.ACLOperation, make func(name string) kmsg.Request) guardedRequest {
		return guardedRequest{api: api, needs: rights(op, anyCluster), refused: kerr.ClusterAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request { return make(name) }}
	}
	free := func(api protocol.APIKey) guardedRequest {
		return guardedRequest{api: api, make: func(int16, string, [16]byte) kmsg.Request { return kmsg.RequestForKey(int16(api)) }}
	}
	configs := func(api protocol.APIKey, op kmsg.ACLOperation, kind kmsg.ConfigResourceType, of kmsg.ACLResourceType, refused *kerr.Error) guardedRequest {
		return guardedRequest{api: api, needs: rights(op, of), refused: refused, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			describe, alter, incremental := kmsg.NewPtrDescribeConfigsRequest(), kmsg.NewPtrAlterConfigsRequest(), kmsg.NewPtrIncrementalAlterConfigsRequest()
			describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
			alter.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
			incremental.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
			return map[protocol.APIKey]kmsg.Request{protocol.DescribeConfigs: describe, protocol.AlterConfigs: alter, protocol.IncrementalAlterConfigs: incremental}[api]
		}}
	}
	topicConfig, brokerConfig := kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker
	return []guardedRequest{
		free(protocol.ApiVersions), free(protocol.SaslHandshake), free(protocol.SaslAuthenticate), free(protocol.DescribeCluster),
		{api: protocol.CreateTopics, needs: rights(opCreate, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrCreateTopicsRequest()
			q.ValidateOnly, q.TimeoutMillis = true, 1000
			q.Topics = one(kmsg.NewCreateTopicsRequestTopic(), func(t *kmsg.CreateTopicsRequestTopic) { t.Topic, t.NumPartitions, t.ReplicationFactor = name, 1, 1 })
			return q
		}},
		{api: protocol.DeleteTopics, needs: rights(opDelete, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrDeleteTopicsRequest()
			q.TimeoutMillis, q.TopicNames, q.Topics = 1000, []string{name}, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
			return q
		}},
		{api: protocol.DeleteRecords, needs: rights(opDelete, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrDeleteRecordsRequest()
			q.TimeoutMillis, q.Topics = 1000, []kmsg.DeleteRecordsRequestTopic{{Topic: name, Partitions: make([]kmsg.DeleteRecordsRequestTopicPartition, 1)}}
			return q
		}},
		{api: protocol.CreatePartitions, needs: rights(opAlter, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrCreatePartitionsRequest()
			q.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 1}}
			return q
		}},
		{api: protocol.DescribeTopicPartitions, needs: rights(opDescribe, anyTopic), refused: kerr.TopicAuthorizationFailed, make: func(_ int16, name string, _ [16]byte) kmsg.Request {
			q := kmsg.NewPtrDescribeTopicPartitionsRequest()
			q.Topics, q.ResponsePartitionLimit = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}, 10
			return q
		}},
		configs(protocol.DescribeConfigs, kmsg.ACLOperationDescribeConfigs, topicConfig, anyTopic, kerr.TopicAuthorizationFailed),
		configs(protocol.DescribeConfigs, kmsg.ACLOperationDescribeConfigs, brokerConfig, anyCluster, kerr.ClusterAuthorizationFailed),
		configs(protocol.AlterConfigs, kmsg.ACLOperationAlterConfigs, topicConfig, anyTopic, kerr.TopicAuthorizationFailed),
		configs(protocol.AlterConfigs, kmsg.ACLOperationAlterConfigs, brokerConfig, anyCluster, kerr.ClusterAuthorizationFailed),
		configs(protocol.IncrementalAlterConfigs, kmsg.ACLOperationAlterConfigs, topicConfig, anyTopic, kerr.TopicAuthorizationFailed),
		configs(protocol.IncrementalAlterConfigs, kmsg.ACLOperationAlterConfigs, brokerConfig, anyCluster, kerr.ClusterAuthorizationFailed),
		configs(protocol.DescribeConfigs, kmsg.ACLOperationDescribeConfigs, kmsg.ConfigResourceTypeGroupConfig, anyGroup, kerr.GroupAuthorizationFailed),
		configs(protocol.AlterConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ConfigResourceTypeGroupConfig, anyGroup, kerr.GroupAuthorizationFailed),
		configs(protocol.IncrementalAlterConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ConfigResourceTypeGroupConfig, anyGroup, kerr.GroupAuthorizationFailed),
		configs(protocol.IncrementalAlterConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ConfigResourceTypeBrokerLogger, anyCluster, kerr.ClusterAuthorizationFailed),
		cluster(protocol.ListConfigResources, kmsg.ACLOperationDescribeConfigs, func(string) kmsg.Request { return kmsg.NewPtrListConfigResourcesRequest() }),
		cluster(protocol.UpdateFeatures, opAlter, func(string) kmsg.Request { return kmsg.NewPtrUpdateFeaturesRequest() }),
		cluster(protocol.DescribeAcls, opDescribe, func(string) kmsg.Request { return anyACL() }),
		cluster(protocol.CreateAcls, opAlter, func(string) kmsg.Request {
			q := kmsg.NewPtrCreateACLsRequest()
			q.Creations = make([]kmsg.CreateACLsRequestCreation, 1)
			return q
		}),
		cluster(protocol.DeleteAcls, opAlter, func(string) kmsg.Request {
			q := kmsg.NewPtrDeleteACLsRequest()
			q.Filters = make([]kmsg.DeleteACLsRequestFilter, 1)
			return q
		}),
		cluster(protocol.DescribeClientQuotas, kmsg.ACLOperationDescribeConfigs, func(string) kmsg.Request { return kmsg.NewPtrDescribeClientQuotasRequest() }),
		cluster(protocol.AlterClientQuotas, kmsg.ACLOperationAlterConfigs, func(name string) kmsg.Request {
			q := kmsg.NewPtrAlterClientQuotasRequest()
			q.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &name}}}}
			return q
		}),
		cluster(protocol.DescribeUserScramCredentials, opDescribe, func(string) kmsg.Request { return kmsg.NewPtrDescribeUserSCRAMCredentialsRequest() }),
		cluster(protocol.AlterUserScramCredentials, opAlter, func(name string) kmsg.Request {
			q := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
			q.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: name, Mechanism: 1}}
			return q
		}),
		{api: protocol.DescribeLogDirs, needs: rights(opDescribe, anyCluster), refused: kerr.ClusterAuthorizationFailed, min: 3, make: func(int16, string, [16]byte) kmsg.Request {
			return kmsg.NewPtrDescribeLogDirsRequest()
		}},
		cluster(protocol.ElectLeaders, opAlter, func(name string) kmsg.Request {
			q := kmsg.NewPtrElectLeadersRequest()
			q.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0}}}
			return q
		}),
		cluster(protocol.AlterPartitionReassignments, opAlter, func(name string) kmsg.Request {
			q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: name, Partitions: make([]kmsg.AlterPartitionAssignmentsRequestTopicPartition, 1)}}
			return q
		}),
		cluster(protocol.ListPartitionReassignments, opDescribe, func(string) kmsg.Request { return kmsg.NewPtrListPartitionReassignmentsRequest() }),
		cluster(protocol.DescribeQuorum, opDescribe, func(string) kmsg.Request { return kmsg.NewPtrDescribeQuorumRequest() }),
		cluster(protocol.UnregisterBroker, opAlter, func(string) kmsg.Request {
			q := kmsg.NewPtrUnregisterBrokerRequest()
			q.BrokerID = 99
			return q
		}),
	}
}

// anyACL asks for all ACLs.
func anyACL() *kmsg.DescribeACLsRequest {
	q := kmsg.NewPtrDescribeACLsRequest()
	q.ResourceType, q.ResourcePatternType, q.Operation, q.PermissionType = 1, 1, 1, 1
	return q
}
