package topicconfig

import (
	"errors"
	"math"
	"slices"
	"strings"
)

// BrokerKey is one broker-level setting that DescribeConfigs reports for a
// broker resource.
type BrokerKey struct {
	Name    string
	Type    Type
	Default string // reported unless the node supplies a value
	Doc     string
	// Dynamic keys can be set while the broker runs. All others come from the
	// node's own configuration.
	Dynamic bool
}

// ownBrokerKeys are the settings that are not defaults of a topic key.
var ownBrokerKeys = []BrokerKey{
	{Name: "advertised.listeners", Type: List, Doc: "The listener addresses that the broker advertises to clients."},
	{Name: "allow.everyone.if.no.acl.found", Type: Boolean, Default: "false", Doc: "Whether every principal has full access to resources that have no ACL."},
	{Name: "authorizer.class.name", Type: String, Doc: "Non-empty if ACLs are enforced."},
	{Name: "auto.create.topics.enable", Type: Boolean, Default: "true", Doc: "Whether a Metadata request for an unknown topic creates the topic."},
	{Name: "auto.leader.rebalance.enable", Type: Boolean, Default: "true", Doc: "Whether leadership returns to the preferred replica automatically."},
	{Name: "broker.id", Type: Int, Default: "-1", Doc: "The broker's ID, assigned by the cluster when the node first joined."},
	{Name: "broker.rack", Type: String, Doc: "The broker's rack. Placement spreads the replicas of a shard across racks."},
	{Name: "connections.max.idle.ms", Type: Long, Default: "600000", Doc: "How long a client connection may be idle before the broker closes it."},
	{Name: "connections.max.reauth.ms", Type: Long, Default: "0", Doc: "How long a SASL session lasts until the client must re-authenticate; 0 is unlimited."},
	{Name: "controlled.shutdown.enable", Type: Boolean, Default: "true", Doc: "Whether a node transfers its leaderships before it shuts down."},
	{Name: "default.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of topics created without one; -1 follows the number of nodes, up to three."},
	{Name: "delete.topic.enable", Type: Boolean, Default: "true", Doc: "Whether topics can be deleted."},
	{Name: "fetch.max.bytes", Type: Int, Default: "67108864", Doc: "The maximum size of the records in a Fetch response. A larger first batch is still returned."},
	{
		Name: FollowerRate, Type: Long, Default: unlimitedRate, Dynamic: true,
		Doc: "The maximum rate, in bytes per second, of partition moves to this broker. Applies to the replicas listed in " + FollowerThrottled + ".",
	},
	{Name: "group.coordinator.rebalance.protocols", Type: List, Default: "classic", Doc: "The supported consumer group rebalance protocols."},
	{Name: "group.initial.rebalance.delay.ms", Type: Int, Default: "3000", Doc: "How long the first rebalance of an empty group waits for more members."},
	{Name: "group.max.session.timeout.ms", Type: Int, Default: "1800000", Doc: "The maximum session timeout that a group member may request."},
	{Name: "group.max.size", Type: Int, Default: "2147483647", Doc: "The maximum number of members in a group."},
	{Name: "group.min.session.timeout.ms", Type: Int, Default: "6000", Doc: "The minimum session timeout that a group member may request."},
	{
		Name: LeaderRate, Type: Long, Default: unlimitedRate, Dynamic: true,
		Doc: "The maximum rate, in bytes per second, of partition moves away from this broker. Applies to the replicas listed in " + LeaderThrottled + ". Snapshots for lagging replicas are limited by chronik start --snapshot-bytes-per-second.",
	},
	{Name: "listeners", Type: List, Doc: "The addresses on which the broker accepts client connections."},
	{Name: "log.cleaner.backoff.ms", Type: Long, Default: "15000", Doc: "The interval between log compaction passes."},
	{Name: "log.cleaner.enable", Type: Boolean, Default: "true", Doc: "Whether topics with cleanup.policy=compact are compacted."},
	{Name: "log.dirs", Type: List, Doc: "The directory that holds all of the node's data."},
	{Name: "log.retention.check.interval.ms", Type: Long, Default: "30000", Doc: "The interval between checks for segments that retention can delete."},
	{Name: "max.connections", Type: Int, Doc: "The maximum number of client connections, derived from the process's open file limit."},
	{Name: "node.id", Type: Int, Doc: "The node's ID, which equals broker.id."},
	{Name: "num.partitions", Type: Int, Default: "1", Doc: "The number of partitions of topics created without a partition count."},
	{Name: "offset.metadata.max.bytes", Type: Int, Default: "4096", Doc: "The maximum size of the metadata that a consumer may commit with an offset."},
	{Name: "offsets.retention.minutes", Type: Int, Default: "10080", Doc: "How long the committed offsets of an empty group are retained."},
	{Name: "offsets.topic.num.partitions", Type: Int, Default: "50", Doc: "The number of partitions of __consumer_offsets."},
	{Name: "offsets.topic.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of __consumer_offsets; -1 follows the number of nodes, up to three."},
	{Name: "process.roles", Type: List, Default: "broker,controller", Doc: "The node's roles. Every node is both a broker and a controller."},
	{Name: "producer.id.expiration.ms", Type: Int, Default: "86400000", Doc: "How long a partition retains the state of an idempotent producer that has stopped writing."},
	{Name: "queued.max.request.bytes", Type: Long, Doc: "The maximum total size of the requests in flight."},
	{Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false", Doc: "Always false: tiered storage is not supported."},
	{Name: "replica.selector.class", Type: String, Default: "rack-aware", Doc: "Which replica serves consumers that set client.rack: \"rack-aware\" selects an in-sync replica in that rack, \"leader\" always selects the leader."},
	{Name: "sasl.enabled.mechanisms", Type: List, Default: "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", Doc: "The mechanisms that SASL listeners offer."},
	{Name: "sasl.oauthbearer.clock.skew.seconds", Type: Int, Default: "30", Doc: "The clock skew tolerated when the times in an OAuth token are checked."},
	{Name: "sasl.oauthbearer.expected.audience", Type: List, Doc: "The accepted audiences. An OAuth token's aud claim must contain one of them."},
	{Name: "sasl.oauthbearer.expected.issuer", Type: String, Doc: "The value that a token's iss claim must equal."},
	{Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Type: Long, Default: "300000", Doc: "How long the token issuer's keys are cached."},
	{Name: "sasl.oauthbearer.jwks.endpoint.url", Type: String, Doc: "The URL or file with the token issuer's keys."},
	{Name: "sasl.oauthbearer.sub.claim.name", Type: String, Default: "sub", Doc: "The claim of a token that names its principal."},
	{Name: "socket.request.max.bytes", Type: Int, Default: "104857600", Doc: "The maximum size of a request."},
	{Name: "super.users", Type: String, Doc: "The principals that are allowed every operation, regardless of ACLs."},
	{Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Type: Int, Default: "1", Doc: "Reported for compatibility: a transaction is aborted as soon as it times out."},
	{
		Name: TransactionMaxTimeout, Type: Int, Default: "900000", Dynamic: true,
		Doc: "The maximum transaction timeout that a producer may request, for the transactional IDs that this broker coordinates.",
	},
	{Name: "transaction.partition.verification.enable", Type: Boolean, Default: "true", Doc: "Whether a partition verifies with the transaction coordinator the first batch that a transaction writes to it."},
	{
		Name: TransactionCleanup, Type: Int, Default: "3600000", Dynamic: true,
		Doc: "The interval between checks for expired transactional IDs. Values below 10 s act as 10 s.",
	},
	{Name: "transaction.state.log.num.partitions", Type: Int, Default: "50", Doc: "The number of partitions of __transaction_state."},
	{Name: "transaction.state.log.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of __transaction_state; -1 follows the number of nodes, up to three."},
	{Name: "transaction.two.phase.commit.enable", Type: Boolean, Default: "false", Doc: "Always false: two-phase commit is not supported, so every transaction is subject to its timeout."},
	{
		Name: TransactionalIDExpiration, Type: Int, Default: "604800000", Dynamic: true,
		Doc: "How long an unused transactional ID is retained, for the IDs that this broker coordinates.",
	},
}

// Keys of transactions that can be set while a broker runs.
const (
	TransactionMaxTimeout     = "transaction.max.timeout.ms"
	TransactionCleanup        = "transaction.remove.expired.transaction.cleanup.interval.ms"
	TransactionalIDExpiration = "transactional.id.expiration.ms"
)

// unlimitedRate is the largest number of Kafka's LONG.
const unlimitedRate = "9223372036854775807"

var brokerTable = makeBrokerTable()

// makeBrokerTable adds the broker-level synonyms of the topic keys: their
// values are the defaults of topics, and clients look for them under this name.
func makeBrokerTable() []BrokerKey {
	t := slices.Clone(ownBrokerKeys)
	for i := range table {
		k := &table[i]
		if k.Synonym != "" {
			t = append(t, BrokerKey{Name: k.Synonym, Type: k.Type, Default: k.Default, Doc: "Default of " + k.Name + ". " + k.Doc})
		}
	}
	slices.SortFunc(t, func(a, b BrokerKey) int { return strings.Compare(a.Name, b.Name) })
	return t
}

// BrokerKeys returns the broker-level table, sorted by name. The caller must
// not modify it.
func BrokerKeys() []BrokerKey { return brokerTable }

// ErrStatic reports that a key is not a dynamic broker configuration.
var ErrStatic = errors.New("it cannot be set while the broker runs")

// CheckBroker checks a change of a broker's configuration other than OpDelete. The
// error is ErrStatic or an *Error.
func CheckBroker(op Op) error {
	at := slices.IndexFunc(brokerTable, func(k BrokerKey) bool { return k.Name == op.Key })
	switch {
	case at < 0 || !brokerTable[at].Dynamic:
		return ErrStatic
	case op.Kind != OpSet:
		return &Error{Key: op.Key, Reason: "append and subtract apply only to keys of type LIST; this key has type " + brokerTable[at].Type.String()}
	case op.Value == nil:
		return &Error{Key: op.Key, Reason: "null values are not supported"}
	}
	low, high := int64(0), int64(math.MaxInt64) // rates
	if brokerTable[at].Type == Int {            // times
		low, high = 1, math.MaxInt32
	}
	if _, err := parseInt(*op.Value, low, high); err != nil {
		return &Error{Key: op.Key, Reason: err.Error()}
	}
	return nil
}
