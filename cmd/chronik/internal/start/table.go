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

// subject is a titled group of settings.
type subject struct {
	title    string
	settings []setting
}

// subjects returns all settings, bound to the fields of s, in the order of the help.
func (s *settings) subjects() []subject {
	return []subject{
		{"Node", s.nodeRows()},
		{"Kafka listener", s.listenerRows()},
		{"Cluster", s.clusterRows()},
		{"Admin API", s.adminRows()},
		{"Topic and consumer group", s.topicRows()},
		{"Memory", s.memoryRows()},
		{"Storage and replication", s.storageRows()},
		{"Security", s.securityRows()},
		{"TLS", s.tlsRows()},
		{"OAuth", s.oauthRows()},
		{"Logging and audit", s.logRows()},
	}
}

func (s *settings) nodeRows() []setting {
	c := &s.node
	return []setting{
		{name: "data-dir", field: &c.DataDir, check: notEmpty, kafka: "log.dirs log.dir metadata.log.dir", help: "`directory` that holds all of the node's data"},
		{name: "name", field: &c.Name, help: "`name` of the node in commands and messages; a new node with the name of a lost one replaces it", auto: "its Kafka address"},
		{name: "rack", field: &c.Rack, kafka: "broker.rack", help: "`name` of the node's rack or availability zone"},
		{name: "shutdown-timeout", field: &c.ShutdownTimeout, check: positive, help: "time limit for a graceful shutdown; many process managers kill a process 10s after SIGTERM"},
		{name: "storage-failure-marker", field: &s.failureMarker, help: "`file` outside --data-dir that records exit code 74; the next start then idles until it is stopped, which breaks a restart loop"},
		{name: "chaos", field: &c.Chaos, help: "allow fault injection through the admin API, see 'chronik chaos'; not for production"},
	}
}

func (s *settings) listenerRows() []setting {
	c := &s.node
	return []setting{
		{name: "kafka-addr", field: &c.KafkaAddr, help: "`address` to listen on for Kafka clients", auto: "127.0.0.1:9092; with a remote --join, the local address that reaches it"},
		{name: "advertise-kafka-addr", field: &c.AdvertiseKafkaAddr, help: "`address` advertised to Kafka clients; port 0 means the bound port", auto: "--kafka-addr"},
		{name: "listeners", field: &s.listeners, kafka: "listeners", help: "named listeners for Kafka clients, `NAME://HOST:PORT,...`; replaces --kafka-addr"},
		{name: "advertised-listeners", field: &s.advertisedListeners, kafka: "advertised.listeners", help: "addresses advertised to the clients of --listeners, `NAME://HOST:PORT,...`"},
		{name: "listener-protocols", field: &s.listenerProtocols, kafka: "listener.security.protocol.map", help: "`NAME:PROTOCOL,...` for listeners that are not named after their protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"},
		{name: "replica-selector", field: &c.ReplicaSelector, kafka: "replica.selector.class", help: "`policy` for consumers that set client.rack: rack-aware reads from an in-sync replica in that rack, leader from the leader"},
	}
}

func (s *settings) clusterRows() []setting {
	c := &s.node
	return []setting{
		{name: "join", field: &c.Join, kafka: "controller.quorum.bootstrap.servers controller.quorum.voters", help: "gossip `addresses` of nodes to join, separated by commas"},
		{name: "expect", field: &c.Expect, help: "form a new cluster once `N` new nodes have found each other: 1, 3 or 5", auto: "1; with --join, only join an existing cluster"},
		{name: "cluster-name", field: &c.ClusterName, help: "`name` of the cluster; a new node does not join or form a cluster with nodes that have a different one"},
		{name: "form-timeout", field: &c.FormTimeout, check: positive, help: "how long a new node waits to form or join a cluster"},
		{name: "raft-addr", field: &c.RaftAddr, help: "`address` to listen on for replication between nodes", auto: "127.0.0.1:9192; with a remote --join, the local address that reaches it"},
		{name: "advertise-raft-addr", field: &c.AdvertiseRaftAddr, help: "replication `address` advertised to other nodes; port 0 means the bound port", auto: "--raft-addr"},
		{name: "gossip-addr", field: &c.GossipAddr, help: "`address` to listen on for node discovery, TCP and UDP", auto: "127.0.0.1:9193; with a remote --join, the local address that reaches it"},
		{name: "advertise-gossip-addr", field: &c.AdvertiseGossipAddr, help: "gossip `address` advertised to other nodes", auto: "--gossip-addr"},
		{name: "replace-voter-after", field: &c.ReplaceVoterAfter, check: positive, help: "how long a metadata voter may be unreachable before another node takes over its vote"},
	}
}

func (s *settings) adminRows() []setting {
	c := &s.node
	return []setting{
		{name: "admin-addr", field: &c.AdminAddr, help: "`address` of the admin API, which can change the cluster, and of the health probes and /metrics"},
		{name: "admin-names", field: &c.AdminNames, help: "additional host `names` that the admin API accepts in requests, such as a proxy's; * accepts any"},
		{name: "admin-login", field: &c.AdminAccess.Login, help: "require authentication on the admin API, except for /ready, /serving and /health"},
	}
}

func (s *settings) topicRows() []setting {
	c := &s.node
	return []setting{
		{name: "auto-create-topics", field: &s.autoCreateTopics, def: true, kafka: "auto.create.topics.enable", help: "create an unknown topic when a client requests its metadata"},
		{name: "default-partitions", field: &c.DefaultPartitions, check: positive, kafka: "num.partitions", help: "number of partitions of a topic that is created without a partition count"},
		{name: "offsets-partitions", field: &c.OffsetsPartitions, check: positive, kafka: "offsets.topic.num.partitions", help: "number of partitions with which __consumer_offsets is created"},
		{name: "offsets-retention", field: &c.OffsetsRetention, check: positive, kafka: "offsets.retention.minutes", help: "how long the committed offsets of an empty consumer group are kept; use the same value on all nodes"},
		{name: "group-initial-rebalance-delay", field: &c.GroupRebalanceDelay, check: zeroDisables, kafka: "group.initial.rebalance.delay.ms", help: "how long the first rebalance of an empty consumer group waits for more members; 0 disables the wait"},
		{name: "group-min-session-timeout", field: &c.GroupMinSessionTimeout, check: positive, kafka: "group.min.session.timeout.ms", help: "shortest session timeout that a consumer may request"},
		{name: "group-max-session-timeout", field: &c.GroupMaxSessionTimeout, check: positive, kafka: "group.max.session.timeout.ms", help: "longest session timeout that a consumer may request"},
	}
}

func (s *settings) memoryRows() []setting {
	c := &s.node
	return []setting{
		{name: "memory", field: &c.MemoryBytes, help: "memory budget of the node under load, at least 256MiB", auto: "a quarter of the machine's memory or cgroup limit"},
		{name: "request-bytes", field: &c.RequestBytes, kafka: "queued.max.request.bytes", help: "part of --memory for requests in flight", auto: "an eighth of --memory, at most 1GiB"},
		{name: "tail-bytes", field: &c.TailBytes, help: "part of --memory that holds recent records", auto: "an eighth to a half of --memory, at most 3GiB"},
	}
}

func (s *settings) storageRows() []setting {
	c := &s.node
	return []setting{
		{name: "data-shards", field: &c.DataShardsPerNode, check: notNegative, help: "`number` of shards (Raft groups) for the partitions that this node leads", auto: "one per two CPU cores, from 1 to 4"},
		{name: "checkpoint-interval", field: &c.CheckpointInterval, check: positive, help: "longest time between checkpoints of a shard that has changed; limits how much a restart replays"},
		{name: "retain-log-bytes", field: &c.RetainLogBytes, help: "amount of each shard's Raft log that is kept so that a lagging replica can catch up without a snapshot"},
		{name: "snapshot-bytes-per-second", field: &c.SnapshotBytesPerSecond, help: "rate limit for the snapshots that this node sends to lagging replicas"},
		{name: "move-bytes-per-second", field: &c.MoveBytesPerSecond, help: "rate limit for partitions that move to this node's shards"},
		{name: "scrub-interval", field: &c.ScrubInterval, check: zeroDisables, help: "time between scrubs, which check all of the node's files for corruption; 0 disables them"},
		{name: "scrub-bytes-per-second", field: &c.ScrubBytesPerSecond, help: "rate limit for the reads of a scrub"},
	}
}

func (s *settings) securityRows() []setting {
	c := &s.node
	return []setting{
		{name: "secure", field: &s.secure, help: "enable TLS, authentication and ACLs with generated keys; the node stays secured until --secure=false"},
		{name: "secure-bundle", field: &s.secureBundle, help: "`file` from 'chronik secure init' with the cluster's CA and keys; needed for the first start only"},
		{name: tokenFlag, field: &s.secureToken, help: "`token` from 'chronik secure invite' with which a new node fetches the cluster's CA and keys and joins it"},
		{name: "sasl-mechanisms", field: &c.Login.Mechanisms, kafka: "sasl.enabled.mechanisms", help: "`names` of the mechanisms that SASL listeners offer", auto: "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512, and OAUTHBEARER with --oauth-jwks"},
		{name: "sasl-lifetime", field: &c.Login.Lifetime, kafka: "connections.max.reauth.ms", help: "how long a SASL session lasts until the client must re-authenticate", auto: "unlimited, or until its token expires"},
		{name: "super-users", field: &s.superUsers, kafka: "super.users", help: "principals with all permissions, `User:NAME;...`; all others then need ACLs on every node, see 'chronik acl policy'", auto: "the cluster's policy"},
		{name: "allow-everyone-if-no-acl-found", field: &c.AllowEveryoneIfNoACLFound, kafka: "allow.everyone.if.no.acl.found", help: "where ACLs are enforced, give every principal full access to resources that have no ACL"},
		{name: "gossip-keys", field: &c.GossipKeys, help: "`file` with base64 AES keys, one per line; the first encrypts gossip, all decrypt it"},
	}
}

func (s *settings) tlsRows() []setting {
	c := &s.node
	return []setting{
		{name: "kafka-tls-cert", field: &c.KafkaTLS.Cert, kafka: "ssl.keystore.location ssl.keystore.certificate.chain", help: "PEM `file` with the certificate and intermediates of the SSL and SASL_SSL listeners"},
		{name: "kafka-tls-key", field: &c.KafkaTLS.Key, kafka: "ssl.keystore.key", help: "PEM `file` with the unencrypted key of --kafka-tls-cert; both are reloaded when they change"},
		{name: "kafka-tls-client-ca", field: &c.KafkaTLS.ClientCA, kafka: "ssl.truststore.location ssl.truststore.certificates ssl.client.auth", help: "PEM `file` with the CAs of client certificates; Kafka clients then need a certificate"},
		{name: "kafka-tls-client-crl", field: &c.KafkaTLS.ClientCRL, help: "PEM or DER `file` with revocation lists of the CAs in --kafka-tls-client-ca; reloaded when it changes"},
		{name: "kafka-tls-client-optional", field: &c.KafkaTLS.ClientsOptional, help: "with --kafka-tls-client-ca, also accept clients without a certificate"},
		{name: "kafka-tls-principals", field: &c.KafkaTLS.Principals, kafka: "ssl.principal.mapping.rules", help: "`rules` that map a client certificate's subject to a user name"},
		{name: "admin-tls-cert", field: &c.AdminAccess.Cert, help: "PEM `file` with the certificate and intermediates of the admin API"},
		{name: "admin-tls-key", field: &c.AdminAccess.Key, help: "PEM `file` with the unencrypted key of --admin-tls-cert; both are reloaded when they change"},
		{name: "admin-tls-client-ca", field: &c.AdminAccess.ClientCA, help: "PEM `file` with the CAs whose client certificates replace a password on the admin API"},
		{name: "admin-tls-client-crl", field: &c.AdminAccess.ClientCRL, help: "PEM or DER `file` with revocation lists of the CAs in --admin-tls-client-ca; reloaded when it changes"},
		{name: "cluster-tls-cert", field: &c.ClusterTLS.Cert, help: "PEM `file` with this node's certificate for connections between nodes"},
		{name: "cluster-tls-key", field: &c.ClusterTLS.Key, help: "PEM `file` with the key of --cluster-tls-cert"},
		{name: "cluster-tls-ca", field: &c.ClusterTLS.CA, help: "PEM `file` with the CA of the other nodes' certificates"},
		{name: "cluster-tls-optional", field: &c.ClusterTLS.Optional, help: "also accept nodes without a certificate or gossip key; use it only while you secure a running cluster"},
		{name: "tls-min-version", field: &c.TLSMinVersion, kafka: "ssl.enabled.protocols", help: "lowest TLS `version` of the Kafka listeners and the admin API: 1.2 or 1.3; connections between nodes always use 1.3", auto: "1.2"},
	}
}

func (s *settings) oauthRows() []setting {
	c := &s.node.Login.OAuth
	return []setting{
		{name: "oauth-jwks", field: &c.JWKS, kafka: "sasl.oauthbearer.jwks.endpoint.url", help: "https `URL` or file with the token issuer's keys; enables OAuth tokens"},
		{name: "oauth-jwks-ca", field: &c.CA, help: "PEM `file` with the CA that verifies the URL in --oauth-jwks", auto: "the system's CAs"},
		{name: "oauth-jwks-refresh", field: &c.Refresh, check: positive, kafka: "sasl.oauthbearer.jwks.endpoint.refresh.ms", help: "how long the keys from the URL in --oauth-jwks are cached"},
		{name: "oauth-issuer", field: &c.Issuer, kafka: "sasl.oauthbearer.expected.issuer", help: "`value` that a token's iss claim must equal"},
		{name: "oauth-audience", field: &c.Audiences, kafka: "sasl.oauthbearer.expected.audience", help: "accepted audiences; a token's aud claim must contain one of these `values`"},
		{name: "oauth-principal-claim", field: &c.PrincipalClaim, kafka: "sasl.oauthbearer.sub.claim.name", help: "`claim` of a token that names its principal"},
		{name: "oauth-principal-prefix", field: &c.PrincipalPrefix, check: prefixNotEmpty, help: "`prefix` of token principals in ACLs; with 'none', a token has the permissions of the user or super user of the same name"},
		{name: "oauth-clock-skew", field: &c.ClockSkew, check: zeroDisables, kafka: "sasl.oauthbearer.clock.skew.seconds", help: "clock skew that is tolerated when a token's times are checked"},
	}
}

func (s *settings) logRows() []setting {
	c := &s.node
	return []setting{
		{name: "log-level", field: &s.logLevel, def: "info", help: "lowest `level` that is logged: debug, info, warn or error"},
		{name: "log-format", field: &s.logFormat, def: "auto", help: "`format` of the log: console, json, or auto, which is console on a terminal and json elsewhere"},
		{name: "audit", field: &c.Audit.Enabled, help: "write an audit log to audit/audit.log in --data-dir; it stays on at later starts until --audit=false", auto: "on for a new secured node"},
		{name: "audit-log", field: &c.AuditLog, help: "write the audit log of changes, authentications and denials to this `file` or pipe instead of the data directory"},
		{name: "audit-max-bytes", field: &c.Audit.MaxBytes, help: "size limit of the audit log with its rotated files", auto: "256MiB; the file of --audit-log is rotated only if this is set"},
		{name: "audit-file-bytes", field: &c.Audit.FileBytes, help: "size at which the audit log is rotated", auto: "a sixteenth of --audit-max-bytes"},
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
