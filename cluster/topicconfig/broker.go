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
	Default string // what holds if the node does not say otherwise
	Doc     string
	// Dynamic keys can be set while the broker runs. All others come from the
	// node's own configuration.
	Dynamic bool
}

// ownBrokerKeys are the settings that are not defaults of a topic key.
var ownBrokerKeys = []BrokerKey{
	{Name: "advertised.listeners", Type: List, Doc: "The addresses that clients are told to connect to."},
	{Name: "allow.everyone.if.no.acl.found", Type: Boolean, Default: "false", Doc: "Whether everybody may do everything with resources for which there is no ACL."},
	{Name: "authorizer.class.name", Type: String, Doc: "Not empty if clients need ACLs."},
	{Name: "auto.create.topics.enable", Type: Boolean, Default: "true", Doc: "Whether a request for metadata of an unknown topic creates it."},
	{Name: "auto.leader.rebalance.enable", Type: Boolean, Default: "true", Doc: "Whether leadership returns to the preferred replica by itself."},
	{Name: "broker.id", Type: Int, Default: "-1", Doc: "The broker's id, given by the cluster when the node first joined."},
	{Name: "broker.rack", Type: String, Doc: "The rack that placement keeps replicas apart by."},
	{Name: "connections.max.idle.ms", Type: Long, Default: "600000", Doc: "How long a connection may be without requests."},
	{Name: "connections.max.reauth.ms", Type: Long, Default: "0", Doc: "How long a SASL session lasts until the client must re-authenticate; 0 is unlimited."},
	{Name: "controlled.shutdown.enable", Type: Boolean, Default: "true", Doc: "A stopping node hands its leaderships over first."},
	{Name: "default.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of topics created without one; -1 follows the number of nodes up to three."},
	{Name: "delete.topic.enable", Type: Boolean, Default: "true", Doc: "Whether topics can be deleted."},
	{Name: "fetch.max.bytes", Type: Int, Default: "67108864", Doc: "The most bytes of records in an answer to a fetch, apart from a longer first batch."},
	{
		Name: FollowerRate, Type: Long, Default: unlimitedRate, Dynamic: true,
		Doc: "Bytes per second that partitions which move to this broker bring at most, of the replicas in " + FollowerThrottled + ".",
	},
	{Name: "group.coordinator.rebalance.protocols", Type: List, Default: "classic", Doc: "The protocols by which consumers form groups."},
	{Name: "group.initial.rebalance.delay.ms", Type: Int, Default: "3000", Doc: "How long the first rebalance of an empty group waits for more members."},
	{Name: "group.max.session.timeout.ms", Type: Int, Default: "1800000", Doc: "The longest session timeout that a group's member may ask for."},
	{Name: "group.max.size", Type: Int, Default: "2147483647", Doc: "The most members of a group."},
	{Name: "group.min.session.timeout.ms", Type: Int, Default: "6000", Doc: "The shortest session timeout that a group's member may ask for."},
	{
		Name: LeaderRate, Type: Long, Default: unlimitedRate, Dynamic: true,
		Doc: "Bytes per second that partitions which move away from this broker take at most, of the replicas in " + LeaderThrottled + ". Replicas that are far behind are filled by chronik start --snapshot-bytes-per-second.",
	},
	{Name: "listeners", Type: List, Doc: "The addresses on which the broker takes connections of clients."},
	{Name: "log.cleaner.backoff.ms", Type: Long, Default: "15000", Doc: "The time between two passes of log compaction."},
	{Name: "log.cleaner.enable", Type: Boolean, Default: "true", Doc: "Whether topics are compacted that ask for it."},
	{Name: "log.dirs", Type: List, Doc: "The directory that holds all of the node's data."},
	{Name: "log.retention.check.interval.ms", Type: Long, Default: "30000", Doc: "The time between two looks for records that may go."},
	{Name: "max.connections", Type: Int, Doc: "The most connections of clients, by how many files the process may open."},
	{Name: "node.id", Type: Int, Doc: "The same as broker.id."},
	{Name: "num.partitions", Type: Int, Default: "1", Doc: "The number of partitions of topics created without one."},
	{Name: "offset.metadata.max.bytes", Type: Int, Default: "4096", Doc: "The most bytes that a consumer may commit beside an offset."},
	{Name: "offsets.retention.minutes", Type: Int, Default: "10080", Doc: "How long the offsets of a group without members are kept."},
	{Name: "offsets.topic.num.partitions", Type: Int, Default: "50", Doc: "The number of partitions of __consumer_offsets."},
	{Name: "offsets.topic.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of __consumer_offsets; -1 follows the number of nodes up to three."},
	{Name: "process.roles", Type: List, Default: "broker,controller", Doc: "Every node is both."},
	{Name: "producer.id.expiration.ms", Type: Int, Default: "86400000", Doc: "How long an idempotent producer may be silent before its partitions forget it."},
	{Name: "queued.max.request.bytes", Type: Long, Doc: "The most bytes of all requests that are being served."},
	{Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false", Doc: "Always false: there is no tiered storage."},
	{Name: "replica.selector.class", Type: String, Default: "rack-aware", Doc: "Where consumers that name their rack read: rack-aware is an in-sync replica there, leader is the leader."},
	{Name: "sasl.enabled.mechanisms", Type: List, Default: "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", Doc: "The mechanisms that SASL listeners offer."},
	{Name: "sasl.oauthbearer.clock.skew.seconds", Type: Int, Default: "30", Doc: "The tolerance for the times in a token."},
	{Name: "sasl.oauthbearer.expected.audience", Type: List, Doc: "The values of which a token's aud claim must have one."},
	{Name: "sasl.oauthbearer.expected.issuer", Type: String, Doc: "The value that a token's iss claim must equal."},
	{Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Type: Long, Default: "300000", Doc: "How long the token issuer's keys are cached."},
	{Name: "sasl.oauthbearer.jwks.endpoint.url", Type: String, Doc: "The URL or file with the token issuer's keys."},
	{Name: "sasl.oauthbearer.sub.claim.name", Type: String, Default: "sub", Doc: "The claim of a token that names its principal."},
	{Name: "socket.request.max.bytes", Type: Int, Default: "104857600", Doc: "The longest request."},
	{Name: "super.users", Type: String, Doc: "The principals that may do everything."},
	{Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Type: Int, Default: "1", Doc: "Transactions are aborted as soon as their time is over."},
	{
		Name: TransactionMaxTimeout, Type: Int, Default: "900000", Dynamic: true,
		Doc: "The longest time that a producer may have its transactions stay open, of the ids that this broker coordinates.",
	},
	{Name: "transaction.partition.verification.enable", Type: Boolean, Default: "true", Doc: "Whether partitions ask the coordinator about batches that begin a transaction there."},
	{
		Name: TransactionCleanup, Type: Int, Default: "3600000", Dynamic: true,
		Doc: "The time between two looks for transactional ids that nobody uses any more, not less than 10 s.",
	},
	{Name: "transaction.state.log.num.partitions", Type: Int, Default: "50", Doc: "The number of partitions of __transaction_state."},
	{Name: "transaction.state.log.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of __transaction_state; -1 follows the number of nodes up to three."},
	{Name: "transaction.two.phase.commit.enable", Type: Boolean, Default: "false", Doc: "Always false: transactions end by their timeout."},
	{
		Name: TransactionalIDExpiration, Type: Int, Default: "604800000", Dynamic: true,
		Doc: "How long a transactional id is kept that nobody uses, of those that this broker coordinates.",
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

// ErrStatic tells that a broker has no such key that can be set while it runs.
var ErrStatic = errors.New("it cannot be set while the broker runs")

// CheckBroker checks a change of a broker's configuration other than OpDelete. The
// error is ErrStatic or an *Error.
func CheckBroker(op Op) error {
	at := slices.IndexFunc(brokerTable, func(k BrokerKey) bool { return k.Name == op.Key })
	switch {
	case at < 0 || !brokerTable[at].Dynamic:
		return ErrStatic
	case op.Kind != OpSet:
		return &Error{Key: op.Key, Reason: "append and subtract are for keys of type LIST, this one is " + brokerTable[at].Type.String()}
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
