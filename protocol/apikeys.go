package protocol

import "strconv"

// APIKey is the number of a Kafka API. Names are Kafka's.
type APIKey int16

// The APIs that a client may send to a broker (Kafka 4.4). Keys of the controller
// listener and of removed APIs are only in the table below.
const (
	Produce                               APIKey = 0
	Fetch                                 APIKey = 1
	ListOffsets                           APIKey = 2
	Metadata                              APIKey = 3
	OffsetCommit                          APIKey = 8
	OffsetFetch                           APIKey = 9
	FindCoordinator                       APIKey = 10
	JoinGroup                             APIKey = 11
	Heartbeat                             APIKey = 12
	LeaveGroup                            APIKey = 13
	SyncGroup                             APIKey = 14
	DescribeGroups                        APIKey = 15
	ListGroups                            APIKey = 16
	SaslHandshake                         APIKey = 17
	ApiVersions                           APIKey = 18
	CreateTopics                          APIKey = 19
	DeleteTopics                          APIKey = 20
	DeleteRecords                         APIKey = 21
	InitProducerId                        APIKey = 22
	OffsetForLeaderEpoch                  APIKey = 23
	AddPartitionsToTxn                    APIKey = 24
	AddOffsetsToTxn                       APIKey = 25
	EndTxn                                APIKey = 26
	WriteTxnMarkers                       APIKey = 27
	TxnOffsetCommit                       APIKey = 28
	DescribeAcls                          APIKey = 29
	CreateAcls                            APIKey = 30
	DeleteAcls                            APIKey = 31
	DescribeConfigs                       APIKey = 32
	AlterConfigs                          APIKey = 33
	AlterReplicaLogDirs                   APIKey = 34
	DescribeLogDirs                       APIKey = 35
	SaslAuthenticate                      APIKey = 36
	CreatePartitions                      APIKey = 37
	CreateDelegationToken                 APIKey = 38
	RenewDelegationToken                  APIKey = 39
	ExpireDelegationToken                 APIKey = 40
	DescribeDelegationToken               APIKey = 41
	DeleteGroups                          APIKey = 42
	ElectLeaders                          APIKey = 43
	IncrementalAlterConfigs               APIKey = 44
	AlterPartitionReassignments           APIKey = 45
	ListPartitionReassignments            APIKey = 46
	OffsetDelete                          APIKey = 47
	DescribeClientQuotas                  APIKey = 48
	AlterClientQuotas                     APIKey = 49
	DescribeUserScramCredentials          APIKey = 50
	AlterUserScramCredentials             APIKey = 51
	DescribeQuorum                        APIKey = 55
	UpdateFeatures                        APIKey = 57
	DescribeCluster                       APIKey = 60
	DescribeProducers                     APIKey = 61
	UnregisterBroker                      APIKey = 64
	DescribeTransactions                  APIKey = 65
	ListTransactions                      APIKey = 66
	ConsumerGroupHeartbeat                APIKey = 68
	ConsumerGroupDescribe                 APIKey = 69
	GetTelemetrySubscriptions             APIKey = 71
	PushTelemetry                         APIKey = 72
	ListConfigResources                   APIKey = 74
	DescribeTopicPartitions               APIKey = 75
	ShareGroupHeartbeat                   APIKey = 76
	ShareGroupDescribe                    APIKey = 77
	ShareFetch                            APIKey = 78
	ShareAcknowledge                      APIKey = 79
	AddRaftVoter                          APIKey = 80
	RemoveRaftVoter                       APIKey = 81
	InitializeShareGroupState             APIKey = 83
	ReadShareGroupState                   APIKey = 84
	WriteShareGroupState                  APIKey = 85
	DeleteShareGroupState                 APIKey = 86
	ReadShareGroupStateSummary            APIKey = 87
	StreamsGroupHeartbeat                 APIKey = 88
	StreamsGroupDescribe                  APIKey = 89
	DescribeShareGroupOffsets             APIKey = 90
	AlterShareGroupOffsets                APIKey = 91
	DeleteShareGroupOffsets               APIKey = 92
	StreamsGroupTopologyDescriptionUpdate APIKey = 93
	UnregisterController                  APIKey = 94
)

// ApiVersionsMax is the newest supported version of ApiVersions. The API table and the SASL gate,
// which lets that request through before authentication, share it.
const ApiVersionsMax = 5

// controlledShutdown is the one API that had header version 0.
const controlledShutdown APIKey = 7

// notFlexible marks an API without flexible versions.
const notFlexible = -1

// apiFact holds the wire format properties of an API. Package handlers decides which APIs and
// versions are supported.
type apiFact struct {
	name string
	// flexibleFrom is the first version with compact types and tagged fields
	// (KIP-482), or notFlexible.
	flexibleFrom int16
}

// apiFacts is indexed by key.
var apiFacts = [...]apiFact{
	0:  {"Produce", 9},
	1:  {"Fetch", 12},
	2:  {"ListOffsets", 6},
	3:  {"Metadata", 9},
	4:  {"LeaderAndIsr", 4},
	5:  {"StopReplica", 2},
	6:  {"UpdateMetadata", 6},
	7:  {"ControlledShutdown", 3},
	8:  {"OffsetCommit", 8},
	9:  {"OffsetFetch", 6},
	10: {"FindCoordinator", 3},
	11: {"JoinGroup", 6},
	12: {"Heartbeat", 4},
	13: {"LeaveGroup", 4},
	14: {"SyncGroup", 4},
	15: {"DescribeGroups", 5},
	16: {"ListGroups", 3},
	17: {"SaslHandshake", notFlexible},
	18: {"ApiVersions", 3},
	19: {"CreateTopics", 5},
	20: {"DeleteTopics", 4},
	21: {"DeleteRecords", 2},
	22: {"InitProducerId", 2},
	23: {"OffsetForLeaderEpoch", 4},
	24: {"AddPartitionsToTxn", 3},
	25: {"AddOffsetsToTxn", 3},
	26: {"EndTxn", 3},
	27: {"WriteTxnMarkers", 1},
	28: {"TxnOffsetCommit", 3},
	29: {"DescribeAcls", 2},
	30: {"CreateAcls", 2},
	31: {"DeleteAcls", 2},
	32: {"DescribeConfigs", 4},
	33: {"AlterConfigs", 2},
	34: {"AlterReplicaLogDirs", 2},
	35: {"DescribeLogDirs", 2},
	36: {"SaslAuthenticate", 2},
	37: {"CreatePartitions", 2},
	38: {"CreateDelegationToken", 2},
	39: {"RenewDelegationToken", 2},
	40: {"ExpireDelegationToken", 2},
	41: {"DescribeDelegationToken", 2},
	42: {"DeleteGroups", 2},
	43: {"ElectLeaders", 2},
	44: {"IncrementalAlterConfigs", 1},
	45: {"AlterPartitionReassignments", 0},
	46: {"ListPartitionReassignments", 0},
	47: {"OffsetDelete", notFlexible},
	48: {"DescribeClientQuotas", 1},
	49: {"AlterClientQuotas", 1},
	50: {"DescribeUserScramCredentials", 0},
	51: {"AlterUserScramCredentials", 0},
	52: {"Vote", 0},
	53: {"BeginQuorumEpoch", 1},
	54: {"EndQuorumEpoch", 1},
	55: {"DescribeQuorum", 0},
	56: {"AlterPartition", 0},
	57: {"UpdateFeatures", 0},
	58: {"Envelope", 0},
	59: {"FetchSnapshot", 0},
	60: {"DescribeCluster", 0},
	61: {"DescribeProducers", 0},
	62: {"BrokerRegistration", 0},
	63: {"BrokerHeartbeat", 0},
	64: {"UnregisterBroker", 0},
	65: {"DescribeTransactions", 0},
	66: {"ListTransactions", 0},
	67: {"AllocateProducerIds", 0},
	68: {"ConsumerGroupHeartbeat", 0},
	69: {"ConsumerGroupDescribe", 0},
	70: {"ControllerRegistration", 0},
	71: {"GetTelemetrySubscriptions", 0},
	72: {"PushTelemetry", 0},
	73: {"AssignReplicasToDirs", 0},
	74: {"ListConfigResources", 0},
	75: {"DescribeTopicPartitions", 0},
	76: {"ShareGroupHeartbeat", 0},
	77: {"ShareGroupDescribe", 0},
	78: {"ShareFetch", 0},
	79: {"ShareAcknowledge", 0},
	80: {"AddRaftVoter", 0},
	81: {"RemoveRaftVoter", 0},
	82: {"UpdateRaftVoter", 0},
	83: {"InitializeShareGroupState", 0},
	84: {"ReadShareGroupState", 0},
	85: {"WriteShareGroupState", 0},
	86: {"DeleteShareGroupState", 0},
	87: {"ReadShareGroupStateSummary", 0},
	88: {"StreamsGroupHeartbeat", 0},
	89: {"StreamsGroupDescribe", 0},
	90: {"DescribeShareGroupOffsets", 0},
	91: {"AlterShareGroupOffsets", 0},
	92: {"DeleteShareGroupOffsets", 0},
	93: {"StreamsGroupTopologyDescriptionUpdate", 0},
	94: {"UnregisterController", 0},
}

// Known reports whether the key is in Kafka's table.
func (k APIKey) Known() bool { return k >= 0 && int(k) < len(apiFacts) }

// String returns Kafka's name of the API.
func (k APIKey) String() string {
	if !k.Known() {
		return "API(" + strconv.Itoa(int(k)) + ")"
	}
	return apiFacts[k].name
}

// ClientFacing reports whether clients may send the API to a broker: not removed
// APIs, nor those of the controller listener.
func (k APIKey) ClientFacing() bool {
	switch k {
	case 4, 5, 6, controlledShutdown, 52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82:
		return false
	default:
		return k.Known()
	}
}

// FlexibleFrom returns the first flexible version (KIP-482); ok is false if the API
// is unknown or has none.
func (k APIKey) FlexibleFrom() (version int16, ok bool) {
	if !k.Known() || apiFacts[k].flexibleFrom == notFlexible {
		return 0, false
	}
	return apiFacts[k].flexibleFrom, true
}

// Flexible reports whether the version has compact types and tagged fields. It is
// true for versions above the known ones too, because flexibility never goes away.
func (k APIKey) Flexible(version int16) bool {
	from, ok := k.FlexibleFrom()
	return ok && version >= from
}
