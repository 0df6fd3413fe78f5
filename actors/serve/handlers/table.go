package handlers

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/protocol"
)

// API is one served API. Exactly one of the three functions is set.
type API struct {
	Key protocol.APIKey
	// Min and Max are the served versions.
	Min, Max int16
	// AdvertisedMin is what ApiVersions says if it differs from Min on
	// purpose; see Note.
	AdvertisedMin int16
	// LeftOut says what of the API is not served, and Note what else a user
	// should know, for COMPATIBILITY.md.
	LeftOut, Note string
	// Needs are the permissions that a client needs; which of them depends on the request. An API
	// that has none and is not Public is rejected.
	Needs []Permission
	// Public marks an API that needs no permission.
	Public bool
	// Whole means that one of Needs, all on the cluster, authorizes the whole request before the
	// handler runs. Otherwise the handler authorizes each item.
	Whole bool

	// raw decodes the request itself: the hot paths.
	raw func(h *Handler, r *conn.Request) error
	// sync returns the response; it may wait on the connection's goroutine.
	// An error ends the connection.
	sync func(h *Handler, r *conn.Request, req kmsg.Request) (kmsg.Response, error)
	// async answers later through respond.
	async func(h *Handler, r *conn.Request, req kmsg.Request)
}

// declared reports whether the API either lists permissions or is public.
func (a *API) declared() bool { return a.Public != (len(a.Needs) > 0) }

// undeclaredError closes the connection of a request that has no declared permission.
func undeclaredError(key protocol.APIKey) error {
	return &conn.ProtocolError{Err: fmt.Errorf("%v is rejected: it has no declared permission", key)}
}

// Table returns what is served, by key.
func Table() []API { return table }

// table is the only list of served APIs.
var table []API

func init() { //nolint:gochecknoinits // the table refers to handlers that refer to the table
	table = apis()
}

// securityDisabled is the note of the APIs of ACLs.
const securityDisabled = "SECURITY_DISABLED unless ACLs are enforced, like Kafka without an authorizer."

func apis() []API { //nolint:funlen // it is a table
	return []API{
		{
			Key: protocol.Produce, Min: 3, Max: 13, raw: (*Handler).produce, Needs: []Permission{{toWrite, aTopic}, {toWrite, aTransaction}},
			Note:    "Advertised from version 0, which librdkafka needs to use compression (KAFKA-18659). acks=1 is answered like acks=all, after commit and apply.",
			LeftOut: "Message formats v0 and v1 (versions 0 to 2).",
		},
		{
			Key: protocol.Fetch, Min: 4, Max: 18, AdvertisedMin: 4, raw: (*Handler).fetch, Needs: []Permission{{toRead, aTopic}, {toActForCluster, theCluster}},
			Note: "Followers serve consumers that name the follower's rack (KIP-392), up to what they have applied; --replica-selector leader turns it off.",
		},
		{
			Key: protocol.ListOffsets, Min: 1, Max: 11, AdvertisedMin: 1, sync: (*Handler).listOffsets, Needs: []Permission{{toDescribe, aTopic}}, LeftOut: "Tiered storage.",
			Note: "The timestamps of tiered storage are answered as for a topic without it: -4 by the log start, -5 and -6 by offset -1.",
		},
		{Key: protocol.Metadata, Min: 0, Max: 13, async: (*Handler).metadata, Needs: []Permission{{toDescribe, aTopic}, {toCreate, aTopic}}},
		{Key: protocol.OffsetCommit, Min: 2, Max: 10, AdvertisedMin: 2, async: (*Handler).group, Needs: []Permission{{toRead, aGroup}, {toRead, aTopic}}},
		{Key: protocol.OffsetFetch, Min: 1, Max: 10, AdvertisedMin: 1, async: (*Handler).group, Needs: []Permission{{toDescribe, aGroup}, {toDescribe, aTopic}}},
		{Key: protocol.FindCoordinator, Min: 0, Max: 6, async: (*Handler).findCoordinator, Needs: []Permission{{toDescribe, aGroup}, {toDescribe, aTransaction}}, LeftOut: "Share coordinators."},
		{Key: protocol.JoinGroup, Min: 0, Max: 9, async: (*Handler).group, Needs: []Permission{{toRead, aGroup}}},
		{Key: protocol.Heartbeat, Min: 0, Max: 4, async: (*Handler).group, Needs: []Permission{{toRead, aGroup}}},
		{Key: protocol.LeaveGroup, Min: 0, Max: 5, async: (*Handler).group, Needs: []Permission{{toRead, aGroup}}},
		{Key: protocol.SyncGroup, Min: 0, Max: 5, async: (*Handler).group, Needs: []Permission{{toRead, aGroup}}},
		{Key: protocol.DescribeGroups, Min: 0, Max: 6, async: (*Handler).group, Needs: []Permission{{toDescribe, aGroup}}},
		{Key: protocol.ListGroups, Min: 0, Max: 5, async: (*Handler).group, Needs: []Permission{{toDescribe, aGroup}}},
		{Key: protocol.SaslHandshake, Min: 0, Max: 1, sync: (*Handler).saslHandshake, Public: true, Note: "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER. Any other request during authentication closes the connection, after ILLEGAL_SASL_STATE if its response has a top-level error code."},
		{Key: protocol.ApiVersions, Min: 0, Max: 5, sync: (*Handler).apiVersions, Public: true},
		{Key: protocol.CreateTopics, Min: 2, Max: 7, AdvertisedMin: 2, sync: (*Handler).createTopics, Note: assignedOrder, Needs: []Permission{{toCreate, aTopic}, {toDescribeConfigs, aTopic}}},
		{Key: protocol.DeleteTopics, Min: 1, Max: 6, AdvertisedMin: 1, sync: (*Handler).deleteTopics, Needs: []Permission{{toDelete, aTopic}}},
		{Key: protocol.DeleteRecords, Min: 0, Max: 2, sync: (*Handler).deleteRecords, Needs: []Permission{{toDelete, aTopic}}},
		{Key: protocol.InitProducerId, Min: 0, Max: 5, async: (*Handler).initProducerID, Needs: []Permission{{toWrite, aTransaction}, {toWriteIdempotently, theCluster}}},
		{Key: protocol.OffsetForLeaderEpoch, Min: 2, Max: 4, AdvertisedMin: 2, sync: (*Handler).offsetForLeaderEpoch, Needs: []Permission{{toDescribe, aTopic}}},
		{Key: protocol.AddPartitionsToTxn, Min: 0, Max: 5, async: (*Handler).coordinate, Needs: []Permission{{toWrite, aTransaction}, {toWrite, aTopic}, {toActForCluster, theCluster}}},
		{Key: protocol.AddOffsetsToTxn, Min: 0, Max: 4, async: (*Handler).coordinate, Needs: []Permission{{toWrite, aTransaction}, {toRead, aGroup}}},
		{Key: protocol.EndTxn, Min: 0, Max: 5, async: (*Handler).coordinate, Needs: []Permission{{toWrite, aTransaction}}},
		{Key: protocol.WriteTxnMarkers, Min: 1, Max: 2, AdvertisedMin: 1, sync: (*Handler).writeTxnMarkers, Needs: []Permission{{toAlter, theCluster}, {toActForCluster, theCluster}}, Whole: true},
		{Key: protocol.TxnOffsetCommit, Min: 0, Max: 6, async: (*Handler).txnOffsetCommit, Needs: []Permission{{toWrite, aTransaction}, {toRead, aGroup}, {toRead, aTopic}}},
		{Key: protocol.DescribeAcls, Min: 1, Max: 3, AdvertisedMin: 1, sync: (*Handler).describeACLs, Needs: []Permission{{toDescribe, theCluster}}, Whole: true, Note: securityDisabled},
		{Key: protocol.CreateAcls, Min: 1, Max: 3, AdvertisedMin: 1, sync: (*Handler).createACLs, Needs: []Permission{{toAlter, theCluster}}, Whole: true, Note: securityDisabled},
		{Key: protocol.DeleteAcls, Min: 1, Max: 3, AdvertisedMin: 1, sync: (*Handler).deleteACLs, Needs: []Permission{{toAlter, theCluster}}, Whole: true, Note: securityDisabled},
		{Key: protocol.DescribeConfigs, Min: 1, Max: 4, AdvertisedMin: 1, sync: (*Handler).describeConfigs, Needs: []Permission{{toDescribeConfigs, aTopic}, {toDescribeConfigs, theCluster}}, LeftOut: "Resources other than topics and brokers."},
		{
			Key: protocol.AlterConfigs, Min: 0, Max: 2, sync: (*Handler).alterConfigs, Needs: []Permission{{toAlterConfigs, aTopic}, {toAlterConfigs, theCluster}}, LeftOut: "Configurations of brokers, apart from {leader,follower}.replication.throttled.rate.",
			Note: "The configuration of internal topics is fixed.",
		},
		{Key: protocol.DescribeLogDirs, Min: 1, Max: 5, AdvertisedMin: 1, sync: (*Handler).describeLogDirs, Needs: []Permission{{toDescribe, theCluster}}, Whole: true, Note: "One directory per node."},
		{Key: protocol.SaslAuthenticate, Min: 0, Max: 2, sync: (*Handler).saslAuthenticate, Public: true},
		{Key: protocol.CreatePartitions, Min: 0, Max: 3, sync: (*Handler).createPartitions, Note: assignedOrder, Needs: []Permission{{toAlter, aTopic}}},
		{Key: protocol.DeleteGroups, Min: 0, Max: 3, async: (*Handler).group, Needs: []Permission{{toDelete, aGroup}}},
		{
			Key: protocol.ElectLeaders, Min: 0, Max: 2, sync: (*Handler).electLeaders, Needs: []Permission{{toAlter, theCluster}}, Whole: true, LeftOut: "Unclean elections: a leader needs a majority.",
			Note: "Partitions of one shard have one leader and are elected together.",
		},
		{Key: protocol.IncrementalAlterConfigs, Min: 0, Max: 1, sync: (*Handler).incrementalAlterConfigs, Needs: []Permission{{toAlterConfigs, aTopic}, {toAlterConfigs, theCluster}}, LeftOut: "Configurations of brokers, apart from {leader,follower}.replication.throttled.rate."},
		{
			Key: protocol.AlterPartitionReassignments, Min: 0, Max: 1, sync: (*Handler).alterPartitionReassignments, Needs: []Permission{{toAlter, theCluster}}, Whole: true,
			Note: "The partition moves to a shard with these replicas, which is made if there is none. The order of replicas says who is preferred to lead only where a shard is led like that, or made.",
		},
		{Key: protocol.ListPartitionReassignments, Min: 0, Max: 0, sync: (*Handler).listPartitionReassignments, Needs: []Permission{{toDescribe, theCluster}}, Whole: true},
		{Key: protocol.OffsetDelete, Min: 0, Max: 0, async: (*Handler).group, Needs: []Permission{{toDelete, aGroup}, {toRead, aTopic}}},
		{Key: protocol.DescribeClientQuotas, Min: 0, Max: 1, sync: (*Handler).describeClientQuotas, Needs: []Permission{{toDescribeConfigs, theCluster}}, Whole: true, LeftOut: "Quotas: the answer is that there are none."},
		{Key: protocol.DescribeUserScramCredentials, Min: 0, Max: 0, sync: (*Handler).describeUserScramCredentials, Needs: []Permission{{toDescribe, theCluster}}, Whole: true, Note: "Backups are told hashed keys, too, sealed with a secret of the cluster."},
		{Key: protocol.AlterUserScramCredentials, Min: 0, Max: 0, sync: (*Handler).alterUserScramCredentials, Needs: []Permission{{toAlter, theCluster}}, Whole: true},
		{
			Key: protocol.DescribeQuorum, Min: 0, Max: 2, sync: (*Handler).describeQuorum, Needs: []Permission{{toDescribe, theCluster}}, Whole: true,
			Note: "Offsets are Raft indexes of the metadata shard; any broker answers.",
		},
		{Key: protocol.DescribeCluster, Min: 0, Max: 2, sync: (*Handler).describeCluster, Public: true},
		{Key: protocol.DescribeProducers, Min: 0, Max: 0, sync: (*Handler).describeProducers, Needs: []Permission{{toRead, aTopic}}},
		{Key: protocol.UnregisterBroker, Min: 0, Max: 0, sync: (*Handler).unregisterBroker, Needs: []Permission{{toAlter, theCluster}}, Whole: true, Note: "For a broker that is away and has no replicas left; see chronik cluster remove."},
		{Key: protocol.DescribeTransactions, Min: 0, Max: 0, async: (*Handler).coordinate, Needs: []Permission{{toDescribe, aTransaction}, {toDescribe, aTopic}}},
		{Key: protocol.ListTransactions, Min: 0, Max: 2, async: (*Handler).coordinate, Needs: []Permission{{toDescribe, aTransaction}}},
		{Key: protocol.DescribeTopicPartitions, Min: 0, Max: 0, sync: (*Handler).describeTopicPartitions, Needs: []Permission{{toDescribe, aTopic}}},
	}
}

const assignedOrder = "Replicas that a request assigns are told in the order of their shard, which may be another one."
