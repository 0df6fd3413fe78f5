package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol"
)

// Table returns the supported APIs, ordered by key.
func Table() []API { return table }

var (
	table []API                 // the only list of supported APIs
	rows  [kmsg.MaxKey + 1]*API // table, indexed by key
)

func init() { //nolint:gochecknoinits // the table refers to handlers that refer to the table
	table = apis()
	for i := range table {
		rows[table[i].Key] = &table[i]
	}
}

// Notes that several rows share.
const (
	securityDisabled    = "Returns SECURITY_DISABLED unless ACLs are enforced; see [Authorization](#authorization)."
	advertisedFromLevel = "Not advertised below its feature level, so that clients can fall back to the classic protocol."
	assignedOrder       = "Manually assigned replicas are reported in the order of their shard, which may differ from the request."
	otherConfigs        = "Client metrics."
	fixedConfigs        = "Internal topics cannot be reconfigured. See [Broker configuration](#broker-configuration) and [Group configuration](#group-configuration)."
)

func apis() []API { //nolint:funlen // it is a table
	return []API{
		{
			Key: protocol.Produce, Min: 3, Max: 13, advertiseV0: true, Needs: []Permission{{toWrite, aTopic}, {toWrite, aTransaction}},
			weight: weightRecords, records: true, audit: auditDenials, onTimeout: handlerReports, raw: (*Handler).produce,
			Unsupported: "Message formats v0 and v1 (versions 0 to 2).", Note: "Advertised from version 0, because librdkafka otherwise disables compression (KAFKA-18659). acks=1 behaves like acks=all.",
		},
		{
			Key: protocol.Fetch, Min: 4, Max: 18, Needs: []Permission{{toRead, aTopic}, {toActForCluster, theCluster}},
			weight: weightFetch, audit: auditDenials, onTimeout: handlerReports, raw: (*Handler).fetch,
			Note: "A consumer that sets client.rack reads from an in-sync follower in that rack (KIP-392), unless --replica-selector is leader.",
		},
		{
			Key: protocol.ListOffsets, Min: 1, Max: 11, Needs: []Permission{{toDescribe, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: handlerReports, sync: (*Handler).listOffsets,
			Unsupported: "Tiered storage.", Note: "As for a Kafka topic without tiered storage, timestamp -4 returns the log start offset, and -5 and -6 return offset -1.",
		},
		{
			Key: protocol.Metadata, Min: 0, Max: 13, Needs: []Permission{{toDescribe, aTopic}, {toCreate, aTopic}},
			weight: weightDefault, audit: auditCreatedTopics, onTimeout: handlerReports, async: (*Handler).metadata,
		},
		{
			Key: protocol.OffsetCommit, Min: 2, Max: 10, Needs: []Permission{{toRead, aGroup}, {toRead, aTopic}},
			weight: weightOpaque, audit: auditSome(auditOffsetCommit, isMemberCommit), onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeOffsetCommit), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.OffsetFetch, Min: 1, Max: 10, Needs: []Permission{{toDescribe, aGroup}, {toDescribe, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeOffsetFetch), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.FindCoordinator, Min: 0, Max: 6, Needs: []Permission{{toDescribe, aGroup}, {toDescribe, aTransaction}},
			weight: weightDefault, audit: auditCreatedTopics, onTimeout: handlerReports, async: (*Handler).findCoordinator,
			Unsupported: "Share coordinators.",
		},
		{
			Key: protocol.JoinGroup, Min: 0, Max: 9, Needs: []Permission{{toRead, aGroup}},
			weight: weightOpaque, audit: auditDenials, onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			prepare: (*Handler).prepareJoinGroup, authorize: authorizeWith((*Handler).authorizeJoinGroup), forward: (*coordinated).toGroups, timeLimit: joinTimeLimit,
		},
		{
			Key: protocol.Heartbeat, Min: 0, Max: 4, Needs: []Permission{{toRead, aGroup}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeHeartbeat), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.LeaveGroup, Min: 0, Max: 5, Needs: []Permission{{toRead, aGroup}},
			weight: weightDefault, audit: auditSome(auditLeaveGroup, nil), onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeLeaveGroup), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.SyncGroup, Min: 0, Max: 5, Needs: []Permission{{toRead, aGroup}},
			weight: weightOpaque, audit: auditDenials, onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			prepare: (*Handler).prepareSyncGroup, authorize: authorizeWith((*Handler).authorizeSyncGroup), forward: (*coordinated).toGroups, timeLimit: syncTimeLimit,
		},
		{
			Key: protocol.DescribeGroups, Min: 0, Max: 6, Needs: []Permission{{toDescribe, aGroup}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeDescribeGroups), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.ListGroups, Min: 0, Max: 5, Needs: []Permission{{toDescribe, aGroup}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeListGroups), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.SaslHandshake, Min: 0, Max: 1, Public: true,
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, sync: (*Handler).saslHandshake,
			Unsupported: "GSSAPI.", Note: "Mechanisms: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER. Any other request during authentication closes the connection, after ILLEGAL_SASL_STATE if its response has a top-level error code.",
		},
		{
			Key: protocol.ApiVersions, Min: 0, Max: protocol.ApiVersionsMax, badVersion: (*Handler).rejectApiVersions, Public: true,
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, sync: (*Handler).apiVersions,
		},
		{
			Key: protocol.CreateTopics, Min: 2, Max: 7, Needs: []Permission{{toCreate, aTopic}, {toDescribeConfigs, aTopic}},
			weight: weightDefault, audit: auditAll(auditCreateTopics), onTimeout: handlerReports, sync: (*Handler).createTopics,
			Note: assignedOrder,
		},
		{
			Key: protocol.DeleteTopics, Min: 1, Max: 6, Needs: []Permission{{toDelete, aTopic}},
			weight: weightDefault, audit: auditAll(auditDeleteTopics), onTimeout: handlerReports, sync: (*Handler).deleteTopics,
		},
		{
			Key: protocol.DeleteRecords, Min: 0, Max: 2, Needs: []Permission{{toDelete, aTopic}},
			weight: weightDefault, audit: auditAll(auditDeleteRecords), onTimeout: handlerReports, sync: (*Handler).deleteRecords,
		},
		{
			Key: protocol.InitProducerId, Min: 0, Max: 5, Needs: []Permission{{toWrite, aTransaction}, {toWriteIdempotently, theCluster}},
			weight: weightDefault, audit: auditSome(auditInitProducerID, nil), onTimeout: failResponse, fail: txnfsm.ErrorResponse,
			prepare: (*Handler).prepareInitProducerID, authorize: authorizeWith((*Handler).authorizeInitProducerID), forward: (*coordinated).toTransactions,
		},
		{
			Key: protocol.OffsetForLeaderEpoch, Min: 2, Max: 4, Needs: []Permission{{toDescribe, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: handlerReports, sync: (*Handler).offsetForLeaderEpoch,
		},
		{
			Key: protocol.AddPartitionsToTxn, Min: 0, Max: 5, Level: shardfsm.TxnLevel, levelError: kerr.ClusterAuthorizationFailed, Needs: []Permission{{toWrite, aTransaction}, {toWrite, aTopic}, {toActForCluster, theCluster}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: txnfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeAddPartitionsToTxn), forward: (*coordinated).toTransactions,
		},
		{
			Key: protocol.AddOffsetsToTxn, Min: 0, Max: 4, Level: shardfsm.TxnLevel, levelError: kerr.ClusterAuthorizationFailed, Needs: []Permission{{toWrite, aTransaction}, {toRead, aGroup}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: txnfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeAddOffsetsToTxn), forward: (*coordinated).toTransactions,
		},
		{
			Key: protocol.EndTxn, Min: 0, Max: 5, Level: shardfsm.TxnLevel, levelError: kerr.ClusterAuthorizationFailed, Needs: []Permission{{toWrite, aTransaction}},
			weight: weightDefault, audit: auditSome(auditEndTxn, nil), onTimeout: failResponse, fail: txnfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeEndTxn), forward: (*coordinated).toTransactions,
		},
		{
			Key: protocol.WriteTxnMarkers, Min: 1, Max: 2, Level: shardfsm.TxnLevel, levelError: kerr.ClusterAuthorizationFailed, Needs: []Permission{{toAlter, theCluster}, {toActForCluster, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditWriteTxnMarkers), onTimeout: handlerReports, fail: failWith(failWriteTxnMarkers), sync: (*Handler).writeTxnMarkers,
		},
		{
			Key: protocol.TxnOffsetCommit, Min: 0, Max: 6, Level: shardfsm.TxnLevel, levelError: kerr.ClusterAuthorizationFailed, Needs: []Permission{{toWrite, aTransaction}, {toRead, aGroup}, {toRead, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeTxnOffsetCommit), forward: (*coordinated).txnOffsetCommit,
		},
		{
			Key: protocol.DescribeAcls, Min: 1, Max: 3, Needs: []Permission{{toDescribe, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditDenials, onTimeout: handlerReports, fail: failTopLevel, sync: (*Handler).describeACLs,
			Note: securityDisabled,
		},
		{
			Key: protocol.CreateAcls, Min: 1, Max: 3, Level: 2, levelPerItem: true, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditCreateACLs), onTimeout: handlerReports, fail: failWith(failCreateACLs), sync: (*Handler).createACLs,
			Note: securityDisabled,
		},
		{
			Key: protocol.DeleteAcls, Min: 1, Max: 3, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditDeleteACLs), onTimeout: handlerReports, fail: failWith(failDeleteACLs), sync: (*Handler).deleteACLs,
			Note: securityDisabled,
		},
		{
			Key: protocol.DescribeConfigs, Min: 1, Max: 4, Needs: []Permission{{toDescribeConfigs, aTopic}, {toDescribeConfigs, aGroup}, {toDescribeConfigs, theCluster}},
			weight: weightDefault, audit: auditDenials, onTimeout: localState, sync: (*Handler).describeConfigs,
			Unsupported: otherConfigs, Note: "Includes every completed change. If no quorum confirms that within 3 s, the node reports the values that it has.",
		},
		{
			Key: protocol.AlterConfigs, Min: 0, Max: 2, Needs: []Permission{{toAlterConfigs, aTopic}, {toAlterConfigs, aGroup}, {toAlterConfigs, theCluster}},
			weight: weightDefault, audit: auditAll(auditAlterConfigs), onTimeout: handlerReports, sync: (*Handler).alterConfigs,
			Unsupported: otherConfigs, Note: fixedConfigs,
		},
		{
			Key: protocol.DescribeLogDirs, Min: 1, Max: 5, Needs: []Permission{{toDescribe, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, fail: failTopLevel, sync: (*Handler).describeLogDirs,
			Note: "A node has one log directory.",
		},
		{
			Key: protocol.SaslAuthenticate, Min: 0, Max: 2, Public: true,
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, sync: (*Handler).saslAuthenticate,
		},
		{
			Key: protocol.CreatePartitions, Min: 0, Max: 3, Needs: []Permission{{toAlter, aTopic}},
			weight: weightDefault, audit: auditAll(auditCreatePartitions), onTimeout: handlerReports, sync: (*Handler).createPartitions,
			Note: assignedOrder,
		},
		{
			Key: protocol.DeleteGroups, Min: 0, Max: 3, Needs: []Permission{{toDelete, aGroup}},
			weight: weightDefault, audit: auditAll(auditDeleteGroups), onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeDeleteGroups), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.ElectLeaders, Min: 0, Max: 2, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditElectLeaders), onTimeout: handlerReports, fail: failWith(failElectLeaders), sync: (*Handler).electLeaders,
			Unsupported: "Unclean elections: a leader needs a quorum.", Note: "The partitions of a shard share one leader, so an election moves all of them.",
		},
		{
			Key: protocol.IncrementalAlterConfigs, Min: 0, Max: 1, Needs: []Permission{{toAlterConfigs, aTopic}, {toAlterConfigs, aGroup}, {toAlterConfigs, theCluster}},
			weight: weightDefault, audit: auditAll(auditIncrementalAlterConfigs), onTimeout: handlerReports, sync: (*Handler).incrementalAlterConfigs,
			Unsupported: otherConfigs, Note: fixedConfigs,
		},
		{
			Key: protocol.AlterPartitionReassignments, Min: 0, Max: 1, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditAlterPartitionAssignments), onTimeout: handlerReports, fail: failWith(failAlterPartitionAssignments), sync: (*Handler).alterPartitionReassignments,
			Note: "The partition moves to a shard with the requested replicas, which is created if none exists. The first replica becomes the preferred leader only if the shard is new or already prefers it.",
		},
		{
			Key: protocol.ListPartitionReassignments, Min: 0, Max: 0, Needs: []Permission{{toDescribe, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, fail: failTopLevel, sync: (*Handler).listPartitionReassignments,
		},
		{
			Key: protocol.OffsetDelete, Min: 0, Max: 0, Needs: []Permission{{toDelete, aGroup}, {toRead, aTopic}},
			weight: weightDefault, audit: auditAll(auditOffsetDelete), onTimeout: failResponse, fail: groupfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeOffsetDelete), forward: (*coordinated).toGroups,
		},
		{
			Key: protocol.DescribeClientQuotas, Min: 0, Max: 1, Needs: []Permission{{toDescribeConfigs, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditDenials, onTimeout: handlerReports, fail: failTopLevel, sync: (*Handler).describeClientQuotas,
		},
		{
			Key: protocol.AlterClientQuotas, Min: 0, Max: 1, Level: metafsm.QuotaLevel, levelPerItem: true, Needs: []Permission{{toAlterConfigs, theCluster}}, Whole: true,
			weight: weightQuotas, audit: auditAll(auditAlterClientQuotas), onTimeout: handlerReports, fail: failWith(failAlterClientQuotas), sync: (*Handler).alterClientQuotas,
			Unsupported: "Host names as ip entities.",
		},
		{
			Key: protocol.DescribeUserScramCredentials, Min: 0, Max: 0, Needs: []Permission{{toDescribe, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditSome(auditDescribeUserSCRAMCredentials, nil), onTimeout: handlerReports, fail: failTopLevel, sync: (*Handler).describeUserScramCredentials,
			Note: "chronik backup also receives the stored keys, encrypted with a cluster secret.",
		},
		{
			Key: protocol.AlterUserScramCredentials, Min: 0, Max: 0, Level: 2, levelPerItem: true, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditAlterUserSCRAMCredentials), onTimeout: handlerReports, fail: failWith(failAlterUserSCRAMCredentials), sync: (*Handler).alterUserScramCredentials,
		},
		{
			Key: protocol.DescribeQuorum, Min: 0, Max: 2, Needs: []Permission{{toDescribe, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditDenials, onTimeout: unknownValues, fail: failTopLevel, sync: (*Handler).describeQuorum,
			Note: "Any broker responds. Offsets are Raft indexes of the metadata shard, or -1 if its leader does not respond within 1 s.",
		},
		{
			Key: protocol.UpdateFeatures, Min: 0, Max: 2, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditUpdateFeatures), onTimeout: handlerReports, fail: failTopLevel, sync: (*Handler).updateFeatures,
			Unsupported: "Downgrades; metadata.version.", Note: "Raises the feature level, from which transaction.version and group.version follow.",
		},
		{
			Key: protocol.DescribeCluster, Min: 0, Max: 2, Public: true,
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, sync: (*Handler).describeCluster,
		},
		{
			Key: protocol.DescribeProducers, Min: 0, Max: 0, Needs: []Permission{{toRead, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, sync: (*Handler).describeProducers,
		},
		{
			Key: protocol.UnregisterBroker, Min: 0, Max: 0, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditAll(auditUnregisterBroker), onTimeout: handlerReports, fail: failTopLevel, sync: (*Handler).unregisterBroker,
			Note: "The broker must be down and hold no replicas; see chronik cluster remove.",
		},
		{
			Key: protocol.DescribeTransactions, Min: 0, Max: 0, Level: shardfsm.TxnLevel, levelError: kerr.ClusterAuthorizationFailed, Needs: []Permission{{toDescribe, aTransaction}, {toDescribe, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: txnfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeDescribeTransactions), forward: (*coordinated).toTransactions,
		},
		{
			Key: protocol.ListTransactions, Min: 0, Max: 2, Level: shardfsm.TxnLevel, levelError: kerr.ClusterAuthorizationFailed, Needs: []Permission{{toDescribe, aTransaction}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: txnfsm.ErrorResponse,
			authorize: authorizeWith((*Handler).authorizeListTransactions), forward: (*coordinated).toTransactions,
		},
		{
			Key: protocol.ConsumerGroupHeartbeat, Min: 0, Max: 1, Level: metafsm.ConsumerProtocolLevel, levelError: kerr.UnsupportedVersion, Needs: []Permission{{toRead, aGroup}, {toDescribe, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: failConsumerProtocol,
			authorize: authorizeWith((*Handler).authorizeConsumerGroupHeartbeat), forward: (*coordinated).toGroups,
			Note: advertisedFromLevel,
		},
		{
			Key: protocol.ConsumerGroupDescribe, Min: 0, Max: 1, Level: metafsm.ConsumerProtocolLevel, levelError: kerr.UnsupportedVersion, Needs: []Permission{{toDescribe, aGroup}, {toDescribe, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: failResponse, fail: failConsumerProtocol,
			authorize: authorizeWith((*Handler).authorizeConsumerGroupDescribe), forward: (*coordinated).toGroups,
			Note: advertisedFromLevel,
		},
		{
			Key: protocol.ListConfigResources, Min: 0, Max: 1, Needs: []Permission{{toDescribeConfigs, theCluster}}, Whole: true,
			weight: weightDefault, audit: auditDenials, onTimeout: localState, fail: failTopLevel, sync: (*Handler).listConfigResources,
			Note: "Lists the groups that have a configuration. There are no client metrics subscriptions.",
		},
		{
			Key: protocol.DescribeTopicPartitions, Min: 0, Max: 0, Needs: []Permission{{toDescribe, aTopic}},
			weight: weightDefault, audit: auditDenials, onTimeout: neverWaits, sync: (*Handler).describeTopicPartitions,
		},
	}
}
