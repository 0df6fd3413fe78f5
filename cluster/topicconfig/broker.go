package topicconfig

import (
	"fmt"
	"slices"
	"strings"
)

// Scope says where a broker key can be set while the cluster runs.
type Scope uint8

// The scopes.
const (
	Static      Scope = iota // nowhere: the value comes from the node's own settings
	ClusterWide              // as a cluster default; on one broker, the effect would depend on who leads
	PerBroker                // as a cluster default and for one broker
)

// String says what a key can be set for.
func (s Scope) String() string { return [...]string{"nothing", "cluster", "cluster, broker"}[s] }

// BrokerKey is one broker-level setting that DescribeConfigs reports for a broker resource.
type BrokerKey struct {
	Name    string
	Type    Type
	Default string // reported unless the node supplies a value
	Doc     string
	Scope   Scope
	// Topic is the topic key whose default this key is, if any.
	Topic  string
	unitMs int64                        // for a default in minutes or hours
	set    func(*Dynamic, string) error // for a dynamic key without Topic
}

// staticKeys are the read-only keys that are not defaults of a topic key.
var staticKeys = []BrokerKey{
	{Name: "advertised.listeners", Type: List, Doc: "The listener addresses that the broker advertises to clients."},
	{Name: "allow.everyone.if.no.acl.found", Type: Boolean, Default: "false", Doc: "Whether every principal has full access to resources that have no ACL."},
	{Name: "authorizer.class.name", Type: String, Doc: "Non-empty if ACLs are enforced."},
	{Name: "auto.leader.rebalance.enable", Type: Boolean, Default: "true", Doc: "Whether leadership returns to the preferred replica automatically."},
	{Name: "broker.id", Type: Int, Default: "-1", Doc: "The broker's ID, assigned by the cluster when the node first joined."},
	{Name: "broker.rack", Type: String, Doc: "The broker's rack. Placement spreads the replicas of a shard across racks."},
	{Name: "connections.max.idle.ms", Type: Long, Default: "600000", Doc: "How long a client connection may be idle before the broker closes it."},
	{Name: "connections.max.reauth.ms", Type: Long, Default: "0", Doc: "How long a SASL session lasts until the client must re-authenticate; 0 is unlimited."},
	{Name: "controlled.shutdown.enable", Type: Boolean, Default: "true", Doc: "Whether a node transfers its leaderships before it shuts down."},
	{Name: "delete.topic.enable", Type: Boolean, Default: "true", Doc: "Whether topics can be deleted."},
	{Name: "fetch.max.bytes", Type: Int, Default: "67108864", Doc: "The maximum size of the records in a Fetch response. A larger first batch is still returned."},
	{Name: "group.consumer.max.assignment.interval.ms", Type: Int, Default: "15000", Doc: "The maximum of consumer.assignment.interval.ms."},
	{Name: "group.consumer.max.heartbeat.interval.ms", Type: Int, Default: "15000", Doc: "The maximum of consumer.heartbeat.interval.ms."},
	{Name: "group.consumer.max.session.timeout.ms", Type: Int, Default: "60000", Doc: "The maximum of consumer.session.timeout.ms."},
	{Name: "group.consumer.min.assignment.interval.ms", Type: Int, Default: "0", Doc: "The minimum of consumer.assignment.interval.ms."},
	{Name: "group.consumer.min.heartbeat.interval.ms", Type: Int, Default: "500", Doc: "The minimum of consumer.heartbeat.interval.ms."},
	{Name: "group.consumer.min.session.timeout.ms", Type: Int, Default: "6000", Doc: "The minimum of consumer.session.timeout.ms."},
	{Name: "group.consumer.regex.refresh.interval.ms", Type: Int, Default: "600000", Doc: "How often subscriptions by regular expression are resolved again, so that they follow changes of ACLs."},
	{Name: "group.coordinator.rebalance.protocols", Type: List, Default: "classic", Doc: "The supported consumer group rebalance protocols."},
	{Name: "group.initial.rebalance.delay.ms", Type: Int, Default: "3000", Doc: "How long the first rebalance of an empty group waits for more members."},
	{Name: "group.max.session.timeout.ms", Type: Int, Default: "1800000", Doc: "The maximum session timeout that a group member may request."},
	{Name: "group.max.size", Type: Int, Default: "2147483647", Doc: "The maximum number of members in a group."},
	{Name: "group.min.session.timeout.ms", Type: Int, Default: "6000", Doc: "The minimum session timeout that a group member may request."},
	{Name: "listeners", Type: List, Doc: "The addresses on which the broker accepts client connections."},
	{Name: "log.cleaner.enable", Type: Boolean, Default: "true", Doc: "Whether topics with cleanup.policy=compact are compacted."},
	{Name: "log.cleaner.threads", Type: Int, Default: "1", Doc: "Always 1: a node compacts one partition at a time."},
	{Name: "log.dirs", Type: List, Doc: "The directory that holds all of the node's data."},
	{Name: "max.connections", Type: Int, Doc: "The maximum number of client connections, derived from the process's open file limit."},
	{Name: "node.id", Type: Int, Doc: "The node's ID, which equals broker.id."},
	{Name: "offset.metadata.max.bytes", Type: Int, Default: "4096", Doc: "The maximum size of the metadata that a consumer may commit with an offset."},
	{Name: "offsets.retention.check.interval.ms", Type: Long, Default: "600000", Doc: "The interval between checks for expired committed offsets."},
	{Name: "offsets.retention.minutes", Type: Int, Default: "10080", Doc: "How long the committed offsets of an empty group are retained."},
	{Name: "offsets.topic.num.partitions", Type: Int, Default: "50", Doc: "The number of partitions of __consumer_offsets."},
	{Name: "offsets.topic.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of __consumer_offsets; -1 follows the number of nodes, up to three."},
	{Name: "process.roles", Type: List, Default: "broker,controller", Doc: "The node's roles. Every node is both a broker and a controller."},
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
	{Name: "transaction.partition.verification.enable", Type: Boolean, Default: "true", Doc: "Whether a partition verifies with the transaction coordinator the first batch that a transaction writes to it."},
	{Name: "transaction.state.log.num.partitions", Type: Int, Default: "50", Doc: "The number of partitions of __transaction_state."},
	{Name: "transaction.state.log.replication.factor", Type: Short, Default: "-1", Doc: "The replication factor of __transaction_state; -1 follows the number of nodes, up to three."},
	{Name: "transaction.two.phase.commit.enable", Type: Boolean, Default: "false", Doc: "Always false: two-phase commit is not supported, so every transaction is subject to its timeout."},
}

var brokerTable = makeBrokerTable()

// makeBrokerTable joins the broker's own keys with the defaults of the topic and group keys.
func makeBrokerTable() []BrokerKey {
	t := slices.Concat(staticKeys, dynamicKeys, coarseKeys)
	for i := range table {
		if table[i].Synonym != "" {
			t = append(t, defaultKey(&table[i]))
		}
	}
	for i := range groupKeys {
		t = append(t, groupDefaultKey(&groupKeys[i]))
	}
	slices.SortFunc(t, func(a, b BrokerKey) int { return strings.Compare(a.Name, b.Name) })
	return t
}

// BrokerKeys returns the broker-level table, sorted by name. The caller must not modify it.
func BrokerKeys() []BrokerKey { return brokerTable }

// LookupBroker returns the row of a broker key and whether there is one.
func LookupBroker(name string) (BrokerKey, bool) {
	i, ok := slices.BinarySearchFunc(brokerTable, name, func(k BrokerKey, n string) int { return strings.Compare(k.Name, n) })
	if !ok {
		return BrokerKey{}, false
	}
	return brokerTable[i], true
}

// Check validates a value of a dynamic key. The error is an *Error.
func (k *BrokerKey) Check(value string) error {
	switch {
	case k.Scope == Static:
		return &Error{Key: k.Name, Reason: "it cannot be set while the broker runs"}
	case k.Topic != "":
		_, err := k.TopicValue(value)
		return err
	}
	if err := k.set(new(Dynamic), value); err != nil {
		return &Error{Key: k.Name, Reason: err.Error()}
	}
	return nil
}

// Result returns the value that results from a change other than OpDelete, given the value that is
// in effect. The error is an *Error.
func (op *Op) Result(t Type, current string) (string, error) {
	switch {
	case op.Value == nil:
		return "", &Error{Key: op.Key, Reason: "null values are not supported"}
	case op.Kind == OpSet:
		return strings.TrimSpace(*op.Value), nil
	case op.Kind != OpAppend && op.Kind != OpSubtract:
		return "", &Error{Key: op.Key, Reason: fmt.Sprintf("unknown operation %d", op.Kind)}
	case t != List:
		return "", &Error{Key: op.Key, Reason: "append and subtract apply only to keys of type LIST; this key has type " + t.String()}
	}
	return alterList(current, *op.Value, op.Kind), nil
}
