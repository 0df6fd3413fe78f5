package start

import (
	"errors"
	"reflect"

	"chronik/actors/serve/sasl/oauth"
)

// setting declares one setting of a node. Its flag, environment variable, configuration key, help,
// line in --check and row in the configuration reference all follow from it.
type setting struct {
	name string
	// subject is the title under which help and the reference list the setting.
	subject string
	// field points to where the value is stored. Its type is the setting's type; int64 is a size.
	field any
	// help stands alone. A word in backquotes names the value; "file", "directory" and "address"
	// also select how it is parsed.
	help string
	// def is the default of a field outside broker.Config. All others default as broker.Config does.
	def any
	// auto describes a default that is not a constant. The field stays zero until the node starts.
	auto string
	// kafka lists Kafka's keys for the same purpose, separated by spaces, the closest one first.
	kafka string
	// check validates the value, and may adjust it. Rules that apply to embedded nodes too belong
	// in broker.Config.Validate.
	check func(reflect.Value) error
}

// rows returns all settings, bound to the fields of s, in the order of the help.
func (s *settings) rows() []setting { //nolint:funlen // a table
	c := &s.node
	return []setting{
		{name: "data-dir", subject: "Node", field: &c.DataDir, check: notEmpty, kafka: "log.dirs log.dir metadata.log.dir", help: "`directory` that holds all of the node's data"},
		{name: "name", subject: "Node", field: &c.Name, help: "`name` of the node in commands and messages; a new node with the name of a lost one replaces it", auto: "its Kafka address"},
		{name: "rack", subject: "Node", field: &c.Rack, kafka: "broker.rack", help: "`name` of the node's rack or availability zone"},
		{name: "shutdown-timeout", subject: "Node", field: &c.ShutdownTimeout, check: positive, help: "time limit for a graceful shutdown; many process managers kill a process 10s after SIGTERM"},
		{name: "storage-failure-marker", subject: "Node", field: &s.failureMarker, help: "`file` outside --data-dir that records exit code 74; the next start then idles until it is stopped, which breaks a restart loop"},
		{name: "chaos", subject: "Node", field: &c.Chaos, help: "allow fault injection through the admin API, see 'chronik chaos'; not for production"},

		{name: "kafka-addr", subject: "Kafka listener", field: &c.KafkaAddr, help: "`address` to listen on for Kafka clients", auto: "127.0.0.1:9092; with a remote --join, the local address that reaches it"},
		{name: "advertise-kafka-addr", subject: "Kafka listener", field: &c.AdvertiseKafkaAddr, help: "`address` advertised to Kafka clients; port 0 means the bound port", auto: "--kafka-addr"},
		{name: "listeners", subject: "Kafka listener", field: &s.listeners, kafka: "listeners", help: "named listeners for Kafka clients as `NAME://HOST:PORT,...` in place of --kafka-addr"},
		{name: "advertised-listeners", subject: "Kafka listener", field: &s.advertisedListeners, kafka: "advertised.listeners", help: "addresses advertised to the clients of --listeners as `NAME://HOST:PORT,...`"},
		{name: "listener-protocols", subject: "Kafka listener", field: &s.listenerProtocols, kafka: "listener.security.protocol.map", help: "`NAME:PROTOCOL,...` for listeners that are not named after their protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"},
		{name: "replica-selector", subject: "Kafka listener", field: &c.ReplicaSelector, kafka: "replica.selector.class", help: "`policy` for consumers that set client.rack: 'rack-aware' reads from an in-sync replica in that rack; 'leader' always reads from the leader"},

		{name: "join", subject: "Cluster", field: &c.Join, kafka: "controller.quorum.bootstrap.servers controller.quorum.voters", help: "gossip `addresses` of nodes to join, separated by commas"},
		{name: "expect", subject: "Cluster", field: &c.Expect, help: "form a new cluster once `N` new nodes have found each other: 1, 3 or 5", auto: "1; with --join, only join an existing cluster"},
		{name: "cluster-name", subject: "Cluster", field: &c.ClusterName, help: "`name` of the cluster; a new node does not join or form a cluster with nodes that have a different one"},
		{name: "form-timeout", subject: "Cluster", field: &c.FormTimeout, check: positive, help: "how long a new node waits to form or join a cluster"},
		{name: "raft-addr", subject: "Cluster", field: &c.RaftAddr, help: "`address` to listen on for replication between nodes", auto: "127.0.0.1:9192; with a remote --join, the local address that reaches it"},
		{name: "advertise-raft-addr", subject: "Cluster", field: &c.AdvertiseRaftAddr, help: "replication `address` advertised to other nodes; port 0 means the bound port", auto: "--raft-addr"},
		{name: "gossip-addr", subject: "Cluster", field: &c.GossipAddr, help: "`address` to listen on for node discovery, TCP and UDP", auto: "127.0.0.1:9193; with a remote --join, the local address that reaches it"},
		{name: "advertise-gossip-addr", subject: "Cluster", field: &c.AdvertiseGossipAddr, help: "gossip `address` advertised to other nodes", auto: "--gossip-addr"},
		{name: "replace-voter-after", subject: "Cluster", field: &c.ReplaceVoterAfter, check: positive, help: "how long a metadata voter may be unreachable before another node takes over its vote"},

		{name: "admin-addr", subject: "Admin API", field: &c.AdminAddr, help: "`address` of the admin API, which can change the cluster, and of the health probes and /metrics"},
		{name: "admin-names", subject: "Admin API", field: &c.AdminNames, help: "additional host `names` that the admin API accepts in requests, such as a proxy's; * accepts any"},
		{name: "admin-login", subject: "Admin API", field: &c.AdminAccess.Login, help: "require authentication on the admin API, except for /ready, /serving and /health"},

		{name: "auto-create-topics", subject: "Topic and consumer group", field: &s.autoCreateTopics, def: true, kafka: "auto.create.topics.enable", help: "create an unknown topic when a client requests its metadata"},
		{name: "default-partitions", subject: "Topic and consumer group", field: &c.DefaultPartitions, check: positive, kafka: "num.partitions", help: "number of partitions of a topic that is created without a partition count"},
		{name: "offsets-partitions", subject: "Topic and consumer group", field: &c.OffsetsPartitions, check: positive, kafka: "offsets.topic.num.partitions", help: "number of partitions with which __consumer_offsets is created"},
		{name: "offsets-retention", subject: "Topic and consumer group", field: &c.OffsetsRetention, check: positive, kafka: "offsets.retention.minutes", help: "how long the committed offsets of an empty consumer group are kept; use the same value on all nodes"},
		{name: "group-initial-rebalance-delay", subject: "Topic and consumer group", field: &c.GroupRebalanceDelay, check: zeroDisables, kafka: "group.initial.rebalance.delay.ms", help: "how long the first rebalance of an empty consumer group waits for more members; 0 disables the wait"},
		{name: "group-min-session-timeout", subject: "Topic and consumer group", field: &c.GroupMinSessionTimeout, check: positive, kafka: "group.min.session.timeout.ms", help: "shortest session timeout that a consumer may request"},
		{name: "group-max-session-timeout", subject: "Topic and consumer group", field: &c.GroupMaxSessionTimeout, check: positive, kafka: "group.max.session.timeout.ms", help: "longest session timeout that a consumer may request"},
		{name: "group-consumer-session-timeout", subject: "Topic and consumer group", field: &c.Consumer.SessionTimeout, check: positive, kafka: "group.consumer.session.timeout.ms", help: "time without a heartbeat after which a member with group.protocol=consumer is removed"},
		{name: "group-consumer-min-session-timeout", subject: "Topic and consumer group", field: &c.Consumer.MinSessionTimeout, check: positive, kafka: "group.consumer.min.session.timeout.ms", help: "shortest session timeout that can be configured for a group of the consumer protocol"},
		{name: "group-consumer-max-session-timeout", subject: "Topic and consumer group", field: &c.Consumer.MaxSessionTimeout, check: positive, kafka: "group.consumer.max.session.timeout.ms", help: "longest session timeout that can be configured for a group of the consumer protocol"},
		{name: "group-consumer-heartbeat-interval", subject: "Topic and consumer group", field: &c.Consumer.HeartbeatInterval, check: positive, kafka: "group.consumer.heartbeat.interval.ms", help: "time between the heartbeats of a member with group.protocol=consumer"},
		{name: "group-consumer-min-heartbeat-interval", subject: "Topic and consumer group", field: &c.Consumer.MinHeartbeatInterval, check: positive, kafka: "group.consumer.min.heartbeat.interval.ms", help: "shortest heartbeat interval that can be configured for a group of the consumer protocol"},
		{name: "group-consumer-max-heartbeat-interval", subject: "Topic and consumer group", field: &c.Consumer.MaxHeartbeatInterval, check: positive, kafka: "group.consumer.max.heartbeat.interval.ms", help: "longest heartbeat interval that can be configured for a group of the consumer protocol"},
		{name: "group-consumer-assignment-interval", subject: "Topic and consumer group", field: &c.Consumer.AssignmentInterval, check: zeroDisables, kafka: "group.consumer.assignment.interval.ms", help: "shortest time between two assignments of a group of the consumer protocol; 0 assigns immediately"},
		{name: "group-consumer-regex-refresh-interval", subject: "Topic and consumer group", field: &c.Consumer.RegexRefresh, check: positive, kafka: "group.consumer.regex.refresh.interval.ms", help: "how often subscriptions by regular expression are resolved again to follow changed ACLs"},

		{name: "memory", subject: "Memory", field: &c.MemoryBytes, help: "memory budget of the node under load, at least 256MiB", auto: "a quarter of the machine's memory or cgroup limit"},
		{name: "request-bytes", subject: "Memory", field: &c.RequestBytes, kafka: "queued.max.request.bytes", help: "part of --memory for requests in flight", auto: "an eighth of --memory, at most 1GiB"},
		{name: "tail-bytes", subject: "Memory", field: &c.TailBytes, help: "part of --memory that holds recent records", auto: "an eighth to a half of --memory, at most 3GiB"},

		{name: "data-shards", subject: "Storage and replication", field: &c.DataShardsPerNode, check: notNegative, help: "`number` of shards (Raft groups) for the partitions that this node leads", auto: "one per two CPU cores, from 1 to 4"},
		{name: "checkpoint-interval", subject: "Storage and replication", field: &c.CheckpointInterval, check: positive, help: "longest time between checkpoints of a shard that has changed; limits how much a restart replays"},
		{name: "retain-log-bytes", subject: "Storage and replication", field: &c.RetainLogBytes, help: "amount of each shard's Raft log that is kept so that a lagging replica can catch up without a snapshot"},
		{name: "snapshot-bytes-per-second", subject: "Storage and replication", field: &c.SnapshotBytesPerSecond, help: "rate limit for the snapshots that this node sends to lagging replicas"},
		{name: "move-bytes-per-second", subject: "Storage and replication", field: &c.MoveBytesPerSecond, help: "rate limit for partitions that move to this node's shards"},
		{name: "scrub-interval", subject: "Storage and replication", field: &c.ScrubInterval, check: zeroDisables, help: "time between scrubs, which check all of the node's files for corruption; 0 disables them"},
		{name: "scrub-bytes-per-second", subject: "Storage and replication", field: &c.ScrubBytesPerSecond, help: "rate limit for the reads of a scrub"},

		{name: "secure", subject: "Security", field: &s.secure, help: "enable TLS, authentication and ACLs with generated keys; the node stays secured until --secure=false"},
		{name: "secure-bundle", subject: "Security", field: &s.secureBundle, help: "`file` from 'chronik secure init' with the cluster's CA and keys; needed for the first start only"},
		{name: tokenFlag, subject: "Security", field: &s.secureToken, help: "`token` from 'chronik secure invite' with which a new node fetches the cluster's CA and keys and joins it"},
		{name: "sasl-mechanisms", subject: "Security", field: &c.Login.Mechanisms, kafka: "sasl.enabled.mechanisms", help: "`names` of the mechanisms that SASL listeners offer", auto: "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512, and OAUTHBEARER with --oauth-jwks"},
		{name: "sasl-lifetime", subject: "Security", field: &c.Login.Lifetime, kafka: "connections.max.reauth.ms", help: "how long a SASL session lasts until the client must re-authenticate", auto: "unlimited, or until its token expires"},
		{name: "super-users", subject: "Security", field: &s.superUsers, kafka: "super.users", help: "principals with all permissions as `User:NAME;...` (separated by semicolons); all others then need ACLs on every node, see 'chronik acl policy'", auto: "the cluster's policy"},
		{name: "allow-everyone-if-no-acl-found", subject: "Security", field: &c.AllowEveryoneIfNoACLFound, kafka: "allow.everyone.if.no.acl.found", help: "where ACLs are enforced, give every principal full access to resources that have no ACL"},
		{name: "gossip-keys", subject: "Security", field: &c.GossipKeys, help: "`file` with base64 AES keys, one per line; the first encrypts gossip, all decrypt it"},

		{name: "kafka-tls-cert", subject: "TLS", field: &c.KafkaTLS.Cert, kafka: "ssl.keystore.location ssl.keystore.certificate.chain", help: "PEM `file` with the certificate and intermediates of the SSL and SASL_SSL listeners"},
		{name: "kafka-tls-key", subject: "TLS", field: &c.KafkaTLS.Key, kafka: "ssl.keystore.key", help: "PEM `file` with the unencrypted key of --kafka-tls-cert; both are reloaded when they change"},
		{name: "kafka-tls-client-ca", subject: "TLS", field: &c.KafkaTLS.ClientCA, kafka: "ssl.truststore.location ssl.truststore.certificates ssl.client.auth", help: "PEM `file` with the CAs of client certificates; Kafka clients then need a certificate"},
		{name: "kafka-tls-client-crl", subject: "TLS", field: &c.KafkaTLS.ClientCRL, help: "PEM or DER `file` with revocation lists of the CAs in --kafka-tls-client-ca; reloaded when it changes"},
		{name: "kafka-tls-client-optional", subject: "TLS", field: &c.KafkaTLS.ClientsOptional, help: "with --kafka-tls-client-ca, also accept clients without a certificate"},
		{name: "kafka-tls-principals", subject: "TLS", field: &c.KafkaTLS.Principals, kafka: "ssl.principal.mapping.rules", help: "`rules` that map a client certificate's subject to a user name"},
		{name: "admin-tls-cert", subject: "TLS", field: &c.AdminAccess.Cert, help: "PEM `file` with the certificate and intermediates of the admin API"},
		{name: "admin-tls-key", subject: "TLS", field: &c.AdminAccess.Key, help: "PEM `file` with the unencrypted key of --admin-tls-cert; both are reloaded when they change"},
		{name: "admin-tls-client-ca", subject: "TLS", field: &c.AdminAccess.ClientCA, help: "PEM `file` with the CAs whose client certificates replace a password on the admin API"},
		{name: "admin-tls-client-crl", subject: "TLS", field: &c.AdminAccess.ClientCRL, help: "PEM or DER `file` with revocation lists of the CAs in --admin-tls-client-ca; reloaded when it changes"},
		{name: "cluster-tls-cert", subject: "TLS", field: &c.ClusterTLS.Cert, help: "PEM `file` with this node's certificate for connections between nodes"},
		{name: "cluster-tls-key", subject: "TLS", field: &c.ClusterTLS.Key, help: "PEM `file` with the key of --cluster-tls-cert"},
		{name: "cluster-tls-ca", subject: "TLS", field: &c.ClusterTLS.CA, help: "PEM `file` with the CA of the other nodes' certificates"},
		{name: "cluster-tls-optional", subject: "TLS", field: &c.ClusterTLS.Optional, help: "also accept nodes without a certificate or gossip key; use it only while you secure a running cluster"},
		{name: "tls-min-version", subject: "TLS", field: &c.TLSMinVersion, kafka: "ssl.enabled.protocols", help: "lowest TLS `version` of the Kafka listeners and the admin API: 1.2 or 1.3; connections between nodes always use 1.3", auto: "1.2"},

		{name: "oauth-jwks", subject: "OAuth", field: &c.Login.OAuth.JWKS, kafka: "sasl.oauthbearer.jwks.endpoint.url", help: "https `URL` or file with the token issuer's keys; enables OAuth tokens"},
		{name: "oauth-jwks-ca", subject: "OAuth", field: &c.Login.OAuth.CA, help: "PEM `file` with the CA that verifies the URL in --oauth-jwks", auto: "the system's CAs"},
		{name: "oauth-jwks-refresh", subject: "OAuth", field: &c.Login.OAuth.Refresh, check: positive, kafka: "sasl.oauthbearer.jwks.endpoint.refresh.ms", help: "how long the keys from the URL in --oauth-jwks are cached"},
		{name: "oauth-issuer", subject: "OAuth", field: &c.Login.OAuth.Issuer, kafka: "sasl.oauthbearer.expected.issuer", help: "`value` that a token's iss claim must equal"},
		{name: "oauth-audience", subject: "OAuth", field: &c.Login.OAuth.Audiences, kafka: "sasl.oauthbearer.expected.audience", help: "accepted audiences; a token's aud claim must contain one of these `values`"},
		{name: "oauth-principal-claim", subject: "OAuth", field: &c.Login.OAuth.PrincipalClaim, kafka: "sasl.oauthbearer.sub.claim.name", help: "`claim` of a token that names its principal"},
		{name: "oauth-principal-prefix", subject: "OAuth", field: &c.Login.OAuth.PrincipalPrefix, check: prefixNotEmpty, help: "`prefix` of token principals in ACLs; with 'none', a token has the permissions of the user or super user of the same name"},
		{name: "oauth-clock-skew", subject: "OAuth", field: &c.Login.OAuth.ClockSkew, check: zeroDisables, kafka: "sasl.oauthbearer.clock.skew.seconds", help: "clock skew that is tolerated when a token's times are checked"},

		{name: "log-level", subject: "Logging and audit", field: &s.logLevel, def: "info", help: "lowest `level` that is logged: debug, info, warn or error"},
		{name: "log-format", subject: "Logging and audit", field: &s.logFormat, def: "auto", help: "`format` of the log: console, json, or auto, which is console on a terminal and json elsewhere"},
		{name: "audit", subject: "Logging and audit", field: &c.Audit.Enabled, help: "write an audit log to audit/audit.log in --data-dir; it stays on at later starts until --audit=false", auto: "on for a new secured node"},
		{name: "audit-log", subject: "Logging and audit", field: &c.AuditLog, help: "write the audit log of changes, authentications and denials to this `file` or pipe instead of the data directory"},
		{name: "audit-max-bytes", subject: "Logging and audit", field: &c.Audit.MaxBytes, help: "size limit of the audit log with its rotated files", auto: "256MiB; the file of --audit-log is rotated only if this is set"},
		{name: "audit-file-bytes", subject: "Logging and audit", field: &c.Audit.FileBytes, help: "size at which the audit log is rotated", auto: "a sixteenth of --audit-max-bytes"},
	}
}

func positive(v reflect.Value) error { return errorIf(v.Int() <= 0, "must be more than 0") }

func notNegative(v reflect.Value) error { return errorIf(v.Int() < 0, "must not be below 0") }

func notEmpty(v reflect.Value) error { return errorIf(v.IsZero(), "is empty") }

func prefixNotEmpty(v reflect.Value) error {
	return errorIf(v.IsZero(), "is empty: to use no prefix, set it to "+oauth.NoPrefix)
}

// zeroDisables turns 0 into -1, because 0 selects the default in a broker.Config.
func zeroDisables(v reflect.Value) error {
	if v.IsZero() {
		v.SetInt(-1)
	}
	return nil
}

func errorIf(invalid bool, message string) error {
	if invalid {
		return errors.New(message)
	}
	return nil
}
