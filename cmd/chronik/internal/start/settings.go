package start

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/chaos"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// Settings are the flags of start.
type Settings struct {
	DataDir, kafkaAddr, advertiseKafkaAddr, adminAddr string
	adminNames, listeners, advertisedListeners        []string
	adminAccess                                       broker.AdminAccess

	raftAddr, advertiseRaftAddr, gossipAddr, advertiseGossipAddr string
	clusterName, name, rack, replicaSelector                     string
	join                                                         []string
	expect                                                       int
	formTimeout                                                  time.Duration
	clusterTLS                                                   broker.ClusterTLS
	kafkaTLS                                                     broker.KafkaTLS
	tlsMinVersion                                                string
	login                                                        broker.Login
	listenerProtocols, superUsers                                []string
	openWithoutACL                                               bool
	gossipKeys                                                   string
	secure                                                       bool
	SecureBundle, SecureToken                                    string
	audit                                                        auditSettings

	autoCreateTopics                    bool
	defaultPartitions, offsetPartitions int32
	groupRebalanceDelay                 time.Duration
	groupMinSession, groupMaxSession    time.Duration
	offsetsRetention                    time.Duration
	dataShards                          int
	memory, requestBytes, tailBytes     cli.ByteSize
	retainLog, snapshotRate, moveRate   cli.ByteSize
	scrubRate                           cli.ByteSize
	scrubInterval                       time.Duration
	checkpointInterval, shutdownTimeout time.Duration
	replaceVoterAfter                   time.Duration

	failureMarker       string
	logLevel, logFormat string
	chaos               bool
}

func (s *Settings) add(f *pflag.FlagSet) {
	f.String("config", "", "YAML `file` with settings")
	f.StringVar(&s.DataDir, "data-dir", "./chronik-data", "`directory` that holds all of the node's data")
	f.StringVar(&s.kafkaAddr, "kafka-addr", "", "`address` for Kafka clients (default: 127.0.0.1:9092, with --join the address that those nodes reach)")
	f.StringVar(&s.advertiseKafkaAddr, "advertise-kafka-addr", "", "`address` that Kafka clients are told to connect to; port 0 is the real one (default: --kafka-addr)")
	f.StringSliceVar(&s.listeners, "listeners", nil, "several addresses for Kafka clients instead of --kafka-addr, `NAME://HOST:PORT,...`")
	f.StringSliceVar(&s.advertisedListeners, "advertised-listeners", nil, "`NAME://HOST:PORT,...` that clients of these listeners are told to connect to")
	f.StringSliceVar(&s.listenerProtocols, "listener-protocols", nil, "`NAME:PROTOCOL,...` for listeners whose name does not say it: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
	f.StringSliceVar(&s.login.Mechanisms, "sasl-mechanisms", nil, "`names` of the mechanisms that SASL listeners offer (default: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512, and OAUTHBEARER with --oauth-jwks)")
	f.DurationVar(&s.login.Lifetime, "sasl-lifetime", 0, "how long a SASL session lasts until the client must re-authenticate (default: unlimited, or until its token expires)")
	f.StringSliceVar(&s.superUsers, "super-users", nil, "`User:NAME;...` that may do everything; all others then need ACLs on every node, see 'chronik acl policy' (default: the cluster's policy)")
	f.BoolVar(&s.openWithoutACL, "allow-everyone-if-no-acl-found", false, "where ACLs are enforced, allow every principal everything on resources without any ACL")
	f.StringVar(&s.kafkaTLS.Cert, "kafka-tls-cert", "", "PEM `file` with the certificate and intermediates of the SSL and SASL_SSL listeners")
	f.StringVar(&s.kafkaTLS.Key, "kafka-tls-key", "", "PEM `file` with the unencrypted key of --kafka-tls-cert; both are reloaded when they change")
	f.StringVar(&s.kafkaTLS.ClientCA, "kafka-tls-client-ca", "", "PEM `file` with the CAs of client certificates; Kafka clients then need a certificate")
	f.StringVar(&s.kafkaTLS.ClientCRL, "kafka-tls-client-crl", "", "PEM or DER `file` with revocation lists of the CAs in --kafka-tls-client-ca; reloaded when it changes")
	f.BoolVar(&s.kafkaTLS.ClientsOptional, "kafka-tls-client-optional", false, "with --kafka-tls-client-ca, also accept clients without a certificate")
	f.StringVar(&s.kafkaTLS.Principals, "kafka-tls-principals", "", "`rules` that map a certificate's subject to a user name, like Kafka's ssl.principal.mapping.rules")
	f.StringVar(&s.tlsMinVersion, "tls-min-version", "", "lowest TLS `version` of the Kafka listeners and the admin API: 1.2 or 1.3; nodes always use 1.3 (default: 1.2)")
	f.StringVar(&s.adminAddr, "admin-addr", "127.0.0.1:9644", "`address` of the admin API, which can change the cluster, and of the probes and /metrics")
	f.StringSliceVar(&s.adminNames, "admin-names", nil, "further host `names` under which --admin-addr is asked, as through a proxy; * for any")
	f.BoolVar(&s.adminAccess.Login, "admin-login", false, "require a user name and password on the admin API, except for /ready, /serving and /health")
	f.StringVar(&s.adminAccess.Cert, "admin-tls-cert", "", "PEM `file` with the certificate and intermediates of the admin API")
	f.StringVar(&s.adminAccess.Key, "admin-tls-key", "", "PEM `file` with the unencrypted key of --admin-tls-cert; both are reloaded when they change")
	f.StringVar(&s.adminAccess.ClientCA, "admin-tls-client-ca", "", "PEM `file` with the CAs whose client certificates replace a password at the admin API")
	f.StringVar(&s.adminAccess.ClientCRL, "admin-tls-client-crl", "", "PEM or DER `file` with revocation lists of the CAs in --admin-tls-client-ca; reloaded when it changes")
	f.StringVar(&s.raftAddr, "raft-addr", "", "`address` for the other nodes' replication links (default: port 9192, likewise)")
	f.StringVar(&s.advertiseRaftAddr, "advertise-raft-addr", "", "`address` that other nodes are told; port 0 is the real one (default: --raft-addr)")
	f.StringVar(&s.gossipAddr, "gossip-addr", "", "`address` where nodes find each other, TCP and UDP (default: port 9193, likewise)")
	f.StringVar(&s.advertiseGossipAddr, "advertise-gossip-addr", "", "`address` where other nodes find this one (default: --gossip-addr)")
	f.StringSliceVar(&s.join, "join", nil, "gossip `addresses` of nodes to join, separated by commas")
	f.StringVar(&s.clusterName, "cluster-name", "", "`name` of the cluster; a new node does not join or form a cluster with nodes that have a different one")
	f.IntVar(&s.expect, "expect", 0, "form a new cluster when `N` new nodes have met: 1, 3 or 5 (default: 1, with --join none)")
	f.DurationVar(&s.formTimeout, "form-timeout", 5*time.Minute, "longest time that a new node waits for the others")
	f.StringVar(&s.clusterTLS.Cert, "cluster-tls-cert", "", "PEM `file` with this node's certificate for links between nodes")
	f.StringVar(&s.clusterTLS.Key, "cluster-tls-key", "", "PEM `file` with the certificate's key")
	f.StringVar(&s.clusterTLS.CA, "cluster-tls-ca", "", "PEM `file` with the CA of the other nodes' certificates")
	f.BoolVar(&s.clusterTLS.Optional, "cluster-tls-optional", false, "take part with nodes that have no certificate or gossip key yet; for the time of a change")
	f.StringVar(&s.gossipKeys, "gossip-keys", "", "`file` with base64 AES keys, one per line; the first encrypts gossip, all decrypt it")
	s.audit.add(f)
	f.BoolVar(&s.secure, "secure", false, "enable TLS, authentication and ACLs with generated keys; the node stays secured until --secure=false")
	f.StringVar(&s.SecureBundle, "secure-bundle", "", "`file` from 'chronik secure init' with the cluster's CA and keys; needed at the first start")
	f.StringVar(&s.SecureToken, tokenFlag, "", "`token` from 'chronik secure invite' with which a new node gets the bundle and joins")
	f.StringVar(&s.name, "name", "", "`name` that people call the node by; a new node of that name takes the place of one that is gone (default: its address for Kafka clients)")
	f.StringVar(&s.rack, "rack", "", "`name` of the rack or zone that the node is in")
	f.StringVar(&s.replicaSelector, "replica-selector", broker.SelectRackAware, "where consumers read that name their rack: `rack-aware` (a replica there) or leader")
	f.BoolVar(&s.autoCreateTopics, "auto-create-topics", true, "create topics that clients ask for")
	f.Int32Var(&s.defaultPartitions, "default-partitions", 1, "partitions of a topic that is created without a number")
	f.Int32Var(&s.offsetPartitions, "offsets-partitions", 50, "partitions of __consumer_offsets when it is created")
	f.DurationVar(&s.groupRebalanceDelay, "group-initial-rebalance-delay", 3*time.Second, "how long a consumer group that was empty waits for more members; 0 for tests")
	s.addGroupLimits(f)
	addOAuthFlags(f, &s.login.OAuth)
	f.IntVar(&s.dataShards, "data-shards", 0, "`Raft groups` that carry the partitions this node leads (default: one for each two cores, 1 to 4)")
	f.Var(&s.memory, "memory", "memory budget of the node under load, such as 2GiB (default: a quarter of what the machine or its control group gives)")
	f.Var(&s.requestBytes, "request-bytes", "its part for requests in flight, such as 256MiB (default: an eighth of --memory, at most 1GiB)")
	f.Var(&s.tailBytes, "tail-bytes", "its part for the newest records, such as 512MiB (default: an eighth to a half of --memory, at most 3GiB)")
	f.Var(&s.retainLog, "retain-log-bytes", "newest part of each shard's log that is kept for nodes that are away for a short while (default 64MiB)")
	f.Var(&s.moveRate, "move-bytes-per-second", "`size` per second that partitions which move to the node's shards bring at most (default 64MiB)")
	f.Var(&s.snapshotRate, "snapshot-bytes-per-second", "`size` per second that the node sends at most to fill nodes that are far behind (default 32MiB)")
	f.DurationVar(&s.scrubInterval, "scrub-interval", 7*24*time.Hour, "time from one check of all files for damage to the next; 0 for never")
	f.Var(&s.scrubRate, "scrub-bytes-per-second", "`size` per second that this check reads at most (default 8MiB)")
	f.DurationVar(&s.checkpointInterval, "checkpoint-interval", time.Minute, "longest time between two checkpoints of a changed shard: what a restart replays")
	f.DurationVar(&s.replaceVoterAfter, "replace-voter-after", 5*time.Minute, "how long a voter of the metadata may be away before another node votes instead")
	f.DurationVar(&s.shutdownTimeout, "shutdown-timeout", 8*time.Second, "longest time for a clean stop; many process managers kill 10s after they ask for one")
	f.BoolVar(&s.chaos, "chaos", false, "let whoever reaches --admin-addr break this node on purpose, see 'chronik chaos'")
	f.StringVar(&s.failureMarker, "storage-failure-marker", "", "`file` outside --data-dir that records exit code 74; the next start then idles until it is stopped, which ends a restart loop")
	f.StringVar(&s.logLevel, "log-level", "info", "debug, info, warn or error")
	f.StringVar(&s.logFormat, "log-format", "auto", "console, json, or auto: console on a terminal")
}

func (s *Settings) addGroupLimits(f *pflag.FlagSet) {
	f.DurationVar(&s.groupMinSession, "group-min-session-timeout", 6*time.Second, "shortest session timeout that a consumer may request (Kafka's group.min.session.timeout.ms)")
	f.DurationVar(&s.groupMaxSession, "group-max-session-timeout", 30*time.Minute, "longest session timeout that a consumer may request (Kafka's group.max.session.timeout.ms)")
	f.DurationVar(&s.offsetsRetention, "offsets-retention", 7*24*time.Hour,
		"how long the committed offsets of a consumer group without members are kept; use one value on all nodes (Kafka's offsets.retention.minutes)")
}

// brokerConfig returns the node's settings, checked. The log goes to logOut.
func (s *Settings) brokerConfig(logOut io.Writer) (broker.Config, error) {
	logger, err := newLogger(s.logLevel, s.logFormat, logOut)
	errs := []error{err}
	for _, n := range []struct {
		name  string
		value int
	}{
		{"default-partitions", int(s.defaultPartitions)},
		{"offsets-partitions", int(s.offsetPartitions)},
		{"checkpoint-interval", int(s.checkpointInterval)},
		{"shutdown-timeout", int(s.shutdownTimeout)},
		{"replace-voter-after", int(s.replaceVoterAfter)},
		{"form-timeout", int(s.formTimeout)},
		{"offsets-retention", int(s.offsetsRetention)},
		{"group-min-session-timeout", int(s.groupMinSession)},
		{"group-max-session-timeout", int(s.groupMaxSession)},
	} {
		if n.value < 1 {
			errs = append(errs, fmt.Errorf("--%s must be more than 0", n.name))
		}
	}
	if s.dataShards < 0 {
		errs = append(errs, errors.New("--data-shards must not be below 0"))
	}
	if s.DataDir == "" {
		errs = append(errs, errors.New("--data-dir is empty"))
	}
	listeners, err := broker.ParseListeners(cli.Joined(s.listeners), cli.Joined(s.advertisedListeners))
	errs = append(errs, err, broker.ProtocolsOf(listeners, s.listenerProtocols))
	cfg := broker.Config{
		Listeners: listeners,
		DataDir:   s.DataDir, KafkaAddr: s.kafkaAddr, AdvertiseKafkaAddr: s.advertiseKafkaAddr, AdminAddr: s.adminAddr, AdminNames: s.adminNames, AdminAccess: s.adminAccess,
		NoAutoCreateTopics: !s.autoCreateTopics, DefaultPartitions: s.defaultPartitions, OffsetsPartitions: s.offsetPartitions,
		DataShardsPerNode: s.dataShards, MemoryBytes: int64(s.memory), RequestBytes: int64(s.requestBytes), TailBytes: int64(s.tailBytes),
		CheckpointInterval: s.checkpointInterval, ShutdownTimeout: s.shutdownTimeout, Logger: logger,
		ReplaceVoterAfter: s.replaceVoterAfter,
		RaftAddr:          s.raftAddr, AdvertiseRaftAddr: s.advertiseRaftAddr, GossipAddr: s.gossipAddr, AdvertiseGossipAddr: s.advertiseGossipAddr,
		GroupRebalanceDelay: s.groupRebalanceDelay, ScrubInterval: s.scrubInterval, ScrubBytesPerSecond: int64(s.scrubRate),
		GroupMinSessionTimeout: s.groupMinSession, GroupMaxSessionTimeout: s.groupMaxSession, OffsetsRetention: s.offsetsRetention,
		RetainLogBytes: int64(s.retainLog), SnapshotBytesPerSecond: int64(s.snapshotRate), MoveBytesPerSecond: int64(s.moveRate),
		Version: cli.Version, ClusterName: s.clusterName, Join: s.join, Expect: s.expect, FormTimeout: s.formTimeout, Name: s.name, Rack: s.rack, ReplicaSelector: s.replicaSelector,
		SuperUsers: broker.ParseSuperUsers(s.superUsers), AllowEveryoneIfNoACLFound: s.openWithoutACL,
		KafkaTLS: s.kafkaTLS, TLSMinVersion: s.tlsMinVersion, Login: s.login, AuditLog: s.audit.file, Audit: s.audit.config(), ClusterTLS: s.clusterTLS, GossipKeys: s.gossipKeys, Chaos: s.chaos, ChaosProcess: chaos.OwnProcess{},
	}
	if cfg.ScrubInterval == 0 {
		cfg.ScrubInterval = -1 // never; the zero value stands for the default
	}
	if cfg.GroupRebalanceDelay == 0 {
		cfg.GroupRebalanceDelay = -1 // none, likewise
	}
	errs = append(errs, finishOAuth(&cfg.Login.OAuth), s.joinInviter(&cfg))
	hostErr := ensureHost(&cfg)
	s.lock(&cfg)
	cfg.EnsureDefaults()
	if err := errors.Join(append(errs, cfg.Validate())...); err != nil {
		return cfg, &cli.UsageError{Err: err}
	}
	return cfg, hostErr
}

// showMessage keeps a log line's message from being obeyed; its fields are quoted anyway.
func showMessage(line map[string]any) error {
	if message, ok := line[zerolog.MessageFieldName].(string); ok {
		line[zerolog.MessageFieldName] = text.Show(message)
	}
	return nil
}

func newLogger(level, format string, stream io.Writer) (zerolog.Logger, error) {
	l, err := zerolog.ParseLevel(level)
	if err != nil || l < zerolog.DebugLevel || l > zerolog.ErrorLevel {
		return zerolog.Nop(), cli.Usagef("--log-level %q is not one of debug, info, warn, error", level)
	}
	switch format {
	case "json", "console", "auto":
	default:
		return zerolog.Nop(), cli.Usagef("--log-format %q is not one of auto, console, json", format)
	}
	out := stream
	if format == "console" || format == "auto" && cli.OnTerminal(stream) {
		out = zerolog.ConsoleWriter{Out: stream, TimeFormat: time.TimeOnly, NoColor: !cli.OnTerminal(stream), FormatPrepare: showMessage}
	}
	logger := zerolog.New(shortTexts{out}).Level(l).With().Timestamp().Logger()
	if r, ok := stream.(*relay); ok {
		r.onLoss(func(lost int) {
			logger.Warn().Int("lines", lost).Msg("log lines were dropped, because nobody read the log")
		})
	}
	return logger, nil
}
