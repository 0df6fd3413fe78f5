package conformance

import (
	"regexp"
	"strings"

	"chronik/protocol"
)

// difference is a kind of answers that are not Kafka's, on purpose.
type difference struct {
	questions *regexp.Regexp // what is asked, and its variant
	why       string
}

func differs(questions, why string) *difference {
	return &difference{regexp.MustCompile("^(" + questions + ")$"), why}
}

// differences are all there are. One that is no longer met fails the test.
var differences = []*difference{
	differs(`(AlterPartitionAssignments|CreatePartitions|CreateTopics|DeleteTopics.*|ElectLeaders) TimeoutMillis: (-1|-2|0|lowest)`,
		"No time means the broker's own limit; Kafka gives up before it begins."),
	differs(`AddPartitionsToTxn Transactions\.Topics\.(Partitions|Topic): .*`,
		"Only brokers ask so, and for partitions of their own: the coordinator may not know a new one yet."),
	differs(`AlterUserSCRAMCredentials.* (Upsertions\.Salt: null|(Upsertions|Deletions)\.Name: very long)`,
		"A password without salt is no secret, and names of users have at most 255 bytes."),
	differs(`AlterUserSCRAMCredentials to delete one Deletions: repeated`, "What is named twice is not looked at any further."),
	differs(`AlterClientQuotas.* (Entries(\.Entity)?: repeated|Entries\.Entity\.Name: very long)`,
		"An entity that is named twice gets its error twice, a type that is given twice is invalid, and names have at most 1,024 bytes."),
	differs(`(Incremental)?AlterConfigs of a group Resources\.ResourceName: very long`, "The name of a group with a configuration has a size limit."),
	differs(`(Incremental)?AlterConfigs of (one broker|the cluster) Resources\.Configs\.Name: .*|DescribeConfigs of one broker Resources\.ConfigNames: very long`,
		"An unknown broker key is rejected. Kafka stores it, so a misspelled key seems to work."),
	differs(`IncrementalAlterConfigs of the cluster with log\.retention\.ms=-2 as it is`, "A default must be a valid value of its topic key."),
	differs(`DescribeConfigs of a topic with a cluster default as it is`, "Synonyms are in order of precedence, and the built-in default is in milliseconds."),
	differs(`ConsumerGroupHeartbeat to join with an expression SubscribedTopicRegex: (unknown|very long)`,
		"An expression is resolved in the first response, and is limited to 16 KiB."),
	differs(`ListTransactions ProducerIDFilters: null`, "A transaction begins with its first partition, not with a request that names none."),
	differs(`(ConsumerGroupDescribe|DescribeConfigs.*|DescribeGroups|DescribeTransactions|FindCoordinator) (Resources|Groups|TransactionalIDs|CoordinatorKeys): repeated`,
		"What is named twice is described once: a short request gets no endless answer."),
	differs(`(DeleteRecords|Fetch|Produce) Topics(\.Partitions)?: repeated`,
		"A partition that is named twice is answered twice; Kafka takes the last and forgets the others."),
	differs(`ListOffsets Topics: repeated|(DeleteRecords|ListOffsets|OffsetCommit.*|OffsetDelete|Produce|TxnOffsetCommit) Topics\.Partitions: null`,
		"Topics of which no partition is answered are listed."),
	differs(`(AlterConfigs|IncrementalAlterConfigs|DescribeConfigs.*) Resources\.ResourceType: (8|16|32)`,
		"There are no client metrics, and the only logger is root."),
	differs(`DescribeConfigs of a broker .*`, "Brokers are given their settings when they start, and show those that count."),
	differs(`(Create|Delete|Describe)ACLs .*(Type|Operation): 0`, "There are no ACLs, whatever is asked."),
	differs(`DeleteTopics Topics\.Topic: internal`, "Internal topics stay."),
	differs(`DeleteGroups Groups: (unknown|very long|with a space)`,
		"An earlier request took the last offset of these groups. They are gone at once, in Kafka later."),
	differs(`DescribeTopicPartitions Cursor\.Partition: highest`, "Kafka's next partition is a number that has overflowed."),
	differs(`ElectLeaders ElectionType: .*`, "The error is said once, not for each partition as well."),
	differs(`Fetch (ReplicaID|ReplicaState\.ID): (0|highest)`, "Replicas do not fetch: who says it is one is a consumer."),
	differs(`Fetch (ReplicaState\..*|Topics\.Partitions\.(HighWatermark|ReplicaDirectoryID): .*)`,
		"Tagged fields that a version does not know are passed over."),
	differs(`Fetch Topics\.Partitions\.LastFetchedEpoch: highest`, "Only replicas say it."),
	differs(`(ListOffsets|OffsetForLeaderEpoch) Topics\.Partitions\.(Current)?LeaderEpoch: (-2|lowest)`, "Each epoch below 0 is none, as in Fetch."),
	differs(`Metadata Topics\.(Topic: null|TopicID: unknown)`, "Versions 10 and 11 answer like later ones, and names that were sent come back."),
	differs(`OffsetCommit of a member Group: .*`, "ILLEGAL_GENERATION has members join again, if a new coordinator does not know their group."),
	differs(`SyncGroup (Generation: highest|Group: .*)`, "REBALANCE_IN_PROGRESS has members join again, if a new coordinator does not know their generation."),
	differs(`Produce Topics\.Partitions\.Records: (a byte more|a later attribute)`, "What no consumer would be given is refused, not dropped."),
	differs(`Produce Topics\.Partitions\.Records: (a record's length|another last offset|control|(more|no) records counted)`,
		"Where the log begins is told with what was written."),
}

// unrecorded are APIs of which no answers of Kafka's are recorded: only brokers ask for them.
var unrecorded = []protocol.APIKey{protocol.WriteTxnMarkers}

// hasNoSay tells if Kafka's answer is that of a broker in trouble, so that any other is as good.
func hasNoSay(answer string) bool {
	return answer == silent || strings.Contains(answer, "UNKNOWN_SERVER_ERROR") || strings.Contains(answer, "COORDINATOR_LOAD_IN_PROGRESS")
}
