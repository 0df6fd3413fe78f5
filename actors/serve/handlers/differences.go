package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol"
)

// Difference is a case in which clients get another error than from Kafka 4.4, for
// COMPATIBILITY.md.
type Difference struct {
	API   string
	When  string
	Kafka string        // what Kafka answers
	Codes []*kerr.Error // here; none if it is done
	Why   string
}

// Allowed says that there is no error.
const Allowed = "done"

// Differences returns all of them.
func Differences() []Difference {
	return []Difference{
		{
			"Produce", "records that do not decompress, or not in Kafka's clients", kerr.UnknownServerError.Message,
			[]*kerr.Error{kerr.InvalidRecord},
			"The producer is told what is wrong with them.",
		},
		{
			"Produce", "bytes after the batch, or unknown attributes", Allowed,
			[]*kerr.Error{kerr.InvalidRecord},
			"Kafka drops them without a word.",
		},
		{
			"Produce", "the disk is nearly full", "none: the broker ends",
			[]*kerr.Error{kerr.KafkaStorageError},
			"The node goes on serving what it has.",
		},
		{
			"FindCoordinator, InitProducerId, Produce", "for transactions, before the cluster's level is 2", Allowed,
			[]*kerr.Error{kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed},
			"At these codes all clients end at once. chronik cluster features upgrade raises the level.",
		},
		{
			"Metadata", "a topic that the request creates", kerr.UnknownTopicOrPartition.Message,
			nil,
			"The topic is there with the first answer.",
		},
		{
			"ListOffsets", "no majority confirms in time that the node still leads", "an offset that may be old",
			[]*kerr.Error{kerr.OffsetNotAvailable, kerr.LeaderNotAvailable},
			"Consumers would skip or repeat records. The second code is for versions before 5.",
		},
		{
			"SyncGroup", "the group is not known in a generation that another coordinator may have begun", kerr.UnknownMemberID.Message,
			[]*kerr.Error{kerr.RebalanceInProgress},
			"Clients join again; some report the other code as a failure.",
		},
		{
			"CreateTopics, DeleteTopics, CreatePartitions, AlterConfigs, IncrementalAlterConfigs", "internal topics", Allowed,
			[]*kerr.Error{kerr.InvalidTopicException, kerr.InvalidPartitions, kerr.InvalidRequest},
			"The cluster makes and keeps them itself.",
		},
		{
			"CreateTopics, AlterConfigs, IncrementalAlterConfigs", "a topic configuration beyond Chronik's limits, before the cluster's level is 3", Allowed,
			[]*kerr.Error{kerr.InvalidConfig},
			"Nodes of earlier releases would misread it. chronik cluster features upgrade raises the level.",
		},
		{
			"ElectLeaders", "unclean, for a partition without a leader", Allowed,
			[]*kerr.Error{kerr.EligibleLeadersNotAvailable},
			"Nothing acknowledged may get lost: a leader needs a majority.",
		},
		{
			"AlterUserScramCredentials", "a name of more than 255 bytes, or no salt", Allowed,
			[]*kerr.Error{kerr.UnacceptableCredential},
			"A password without salt is no secret.",
		},
		{
			"UnregisterBroker", "the broker runs, or has replicas", Allowed,
			[]*kerr.Error{kerr.InvalidRequest},
			"What it holds would be missing; chronik cluster remove moves it first.",
		},
	}
}

// Unserved are APIs of Kafka 4.4 for clients that are not served, for COMPATIBILITY.md.
type Unserved struct {
	Why  string
	APIs []protocol.APIKey
}

// AllUnserved returns all of them.
func AllUnserved() []Unserved {
	return []Unserved{
		{"There are no quotas.", []protocol.APIKey{protocol.AlterClientQuotas}},
		{"chronik cluster features upgrade raises the cluster's level.", []protocol.APIKey{protocol.UpdateFeatures}},
		{
			"Groups speak the classic protocol, as clients do unless they are told otherwise.",
			[]protocol.APIKey{protocol.ConsumerGroupHeartbeat, protocol.ConsumerGroupDescribe, protocol.StreamsGroupHeartbeat, protocol.StreamsGroupDescribe},
		},
		{
			"There are no share groups.",
			[]protocol.APIKey{
				protocol.ShareGroupHeartbeat, protocol.ShareGroupDescribe, protocol.ShareFetch, protocol.ShareAcknowledge,
				protocol.DescribeShareGroupOffsets, protocol.AlterShareGroupOffsets, protocol.DeleteShareGroupOffsets,
			},
		},
		{"Clients' metrics are not collected.", []protocol.APIKey{protocol.GetTelemetrySubscriptions, protocol.PushTelemetry, protocol.ListConfigResources}},
		{
			"There are no delegation tokens.",
			[]protocol.APIKey{protocol.CreateDelegationToken, protocol.RenewDelegationToken, protocol.ExpireDelegationToken, protocol.DescribeDelegationToken},
		},
		{"A node has one directory.", []protocol.APIKey{protocol.AlterReplicaLogDirs}},
		{"The cluster chooses its voters itself.", []protocol.APIKey{protocol.AddRaftVoter, protocol.RemoveRaftVoter, protocol.UnregisterController}},
	}
}
