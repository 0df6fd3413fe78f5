package broker

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/chaos"
	"chronik/actors/peers/rotation"
	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// Config holds a node's settings. The zero value of a field selects its default.
type Config struct {
	// DataDir holds all of the node's data. Default "./chronik-data".
	DataDir string
	// KafkaAddr is the host:port to listen on for Kafka clients; port 0 picks a free port. Default
	// "127.0.0.1:9092".
	KafkaAddr string
	// AdvertiseKafkaAddr is the host:port advertised to Kafka clients; port 0 means the bound port.
	// Default: the address that KafkaAddr is bound to.
	AdvertiseKafkaAddr string
	// Listeners are named listeners for Kafka clients. They replace KafkaAddr and
	// AdvertiseKafkaAddr. Default: one PLAINTEXT listener made from those two.
	Listeners []Listener
	// KafkaTLS configures TLS for the SSL and SASL_SSL listeners.
	KafkaTLS KafkaTLS
	// TLSMinVersion is the lowest TLS version that the Kafka listeners and the admin API accept:
	// "1.2", the default, or "1.3". Links between nodes always use TLS 1.3.
	TLSMinVersion string
	// Login configures authentication on the SASL listeners.
	Login Login
	// AuditLog names a file or pipe for the audit log of changes, authentications and denials.
	// Default: see Audit.
	AuditLog string
	// Audit enables the audit log in the data directory and limits its size. Default: off.
	Audit Audit
	// FirstUser holds the credentials of a user that is created if the cluster has never had one.
	// Default: none.
	FirstUser []metafsm.Credential
	// FirstUserSeed is a secret shared by all nodes with the same FirstUser. A cluster whose first
	// user was created with it enforces ACLs even without SuperUsers. The first user is then the
	// super user, and PLAINTEXT listeners are exempt.
	FirstUserSeed metafsm.Secret
	// Bundle is the secret that this node hands to a node it has invited. Default: invitations are
	// disabled.
	Bundle metafsm.Secret
	// Rotation keeps the files that the node derives from its bundle, so that the bundle can be
	// replaced while the node runs. It takes precedence over Bundle. Default: no rotation.
	Rotation rotation.Store
	// SuperUsers are principals, such as User:admin, that have all permissions. All others then
	// need ACLs, on every node of the cluster. Default: the cluster's access policy applies
	// unchanged.
	SuperUsers []string
	// AllowEveryoneIfNoACLFound gives every principal full access to resources that have no ACL.
	AllowEveryoneIfNoACLFound bool
	// AdminAddr is the host:port of the admin API, which can change the cluster. It also serves
	// /ready, /serving, /health and /metrics. Default "127.0.0.1:9644".
	AdminAddr string
	// AdminNames are additional host names that the admin API accepts in requests, such as a
	// proxy's; "*" accepts any. The node's addresses, host name and advertised names are always
	// accepted.
	AdminNames []string
	// AdminAccess configures TLS and authentication for the admin API. Default: neither.
	AdminAccess AdminAccess

	// OnAnswering, if set, is called once the admin API responds, which is before the node has
	// found its cluster. It is called again if the node restarts to rejoin as a new member.
	OnAnswering func(Addrs)
	// Reload triggers [Broker.ReloadFiles] with each signal. This also works during startup,
	// because a node may need new keys to find its cluster. Default: none.
	Reload <-chan os.Signal

	// RaftAddr is the host:port to listen on for replication between nodes. Default
	// "127.0.0.1:9192".
	RaftAddr string
	// AdvertiseRaftAddr is the replication host:port advertised to other nodes; port 0 means the
	// bound port. Default: the address that RaftAddr is bound to.
	AdvertiseRaftAddr string
	// GossipAddr is the host:port to listen on for node discovery, TCP and UDP. Default
	// "127.0.0.1:9193".
	GossipAddr string
	// AdvertiseGossipAddr is the gossip host or host:port advertised to other nodes, for example
	// behind NAT. Default: GossipAddr.
	AdvertiseGossipAddr string
	// Join lists gossip addresses of other nodes. A new node joins their cluster.
	Join []string
	// Expect is the number of new nodes that form a cluster together: 1, 3 or 5. Default: 1 without
	// Join; with Join, the node only joins an existing cluster.
	Expect int
	// FormTimeout is how long a new node waits to form or join a cluster. Default 5 minutes.
	FormTimeout time.Duration
	// ClusterName keeps a new node from joining or forming a cluster with nodes
	// that have a different one. It never separates members. Default: none.
	ClusterName string
	// ClusterTLS configures mutual TLS between nodes. Default: plaintext.
	ClusterTLS ClusterTLS
	// GossipKeys names a file of base64 AES keys, one per line. The first encrypts gossip, and all
	// decrypt it. Default: plaintext.
	GossipKeys string
	// Name identifies the node in commands and messages. A new node with the name of a lost one
	// replaces it. Default: the node's Kafka address.
	Name string
	// Rack is the node's rack or availability zone (broker.rack). Default: none.
	Rack string

	// ReplicaSelector selects the replica for consumers that set client.rack (KIP-392):
	// [SelectRackAware], the default, or [SelectLeader].
	ReplicaSelector string

	// NoAutoCreateTopics stops Metadata requests from creating unknown topics.
	NoAutoCreateTopics bool
	// DefaultPartitions is the partition count of topics created without one (num.partitions).
	// Default 1.
	DefaultPartitions int32
	// OffsetsPartitions is the partition count with which __consumer_offsets is created. Default
	// 50.
	OffsetsPartitions int32
	// GroupRebalanceDelay is how long the first rebalance of an empty consumer group waits for more
	// members (group.initial.rebalance.delay.ms). A negative value disables the wait. Default 3 s.
	GroupRebalanceDelay time.Duration
	// GroupMinSessionTimeout and GroupMaxSessionTimeout bound the session timeout that a group
	// member may request (group.min.session.timeout.ms, group.max.session.timeout.ms).
	// Defaults: 6 s, 30 minutes.
	GroupMinSessionTimeout, GroupMaxSessionTimeout time.Duration
	// Consumer holds the settings of groups that use the consumer protocol (KIP-848).
	Consumer topicconfig.Consumer
	// OffsetsRetention is how long the committed offsets of a group without members are kept
	// (offsets.retention.minutes), at least a minute. The node that coordinates a group
	// decides, so all nodes need the same value. Default 7 days.
	OffsetsRetention time.Duration
	// DataShardsPerNode is the number of shards (Raft groups) for the partitions that this node
	// leads. Each shard's commits need their own fsync. Default: one per two usable CPU cores, from
	// 1 to 4.
	DataShardsPerNode int
	// MemoryBytes is the process's memory budget under load, at least [MinMemoryBytes]. It includes
	// RequestBytes and TailBytes. Default: a quarter of the machine's memory or cgroup limit.
	MemoryBytes int64
	// RequestBytes limits the total size of the requests in flight, and therefore the size of one
	// request. Default: an eighth of MemoryBytes, at most 1 GiB.
	RequestBytes int64
	// TailBytes limits the memory of all partition tails, which hold recent records until they are
	// written to their segments. Default: an eighth to a half of MemoryBytes, at most 3 GiB.
	TailBytes int64
	// SegmentBytes caps every topic's segment.bytes. Default: no cap.
	SegmentBytes int64
	// CheckpointBytes is how many bytes a shard applies before it writes a checkpoint. Memory
	// pressure on the tails of all shards can trigger one earlier. Default: three quarters of
	// TailBytes, at least 16 MiB.
	CheckpointBytes int64
	// KeepBytes is the amount of records from which a checkpoint leaves them in the files of the
	// write-ahead log instead of copying them. KeepRunBytes is the shortest contiguous run that
	// qualifies. Defaults: 256 MiB, 12 KiB.
	KeepBytes    int64
	KeepRunBytes int
	// RetainLogBytes is how much of each shard's Raft log is kept so that a lagging replica can
	// catch up without a snapshot. Default 64 MiB.
	RetainLogBytes int64
	// SnapshotBytesPerSecond limits the rate at which the node sends snapshots. Default 32 MiB.
	SnapshotBytesPerSecond int64
	// MoveBytesPerSecond limits the rate at which partitions move to this node's shards. Default 64
	// MiB.
	MoveBytesPerSecond int64
	// RetentionInterval is the time between checks for segments that retention can delete. Default
	// 30 s.
	RetentionInterval time.Duration
	// CleanerInterval is the time between log compaction passes. Default 15 s.
	CleanerInterval time.Duration
	// ProducerExpiration is how long partitions keep the state of an idle idempotent producer
	// (producer.id.expiration.ms). Default one day.
	ProducerExpiration time.Duration
	// TrustClockAfter is how long a jump of the system clock must persist before records expire by
	// it, if no other node can confirm the time. Default one day.
	TrustClockAfter time.Duration
	// ProducerExpiryInterval is the time between checks for expired producers. Default 10 minutes.
	ProducerExpiryInterval time.Duration
	// CheckpointInterval is the longest time between checkpoints of a shard that has changed. It
	// limits how much a restart replays. Default one minute.
	CheckpointInterval time.Duration
	// ReplaceVoterAfter is how long a metadata voter may be unreachable before another node, if
	// there is one, takes over its vote. Default 5 minutes.
	ReplaceVoterAfter time.Duration
	// RetireShardAfter is how long a shard that was created for a topic's replica set may be empty
	// before it is removed. Default one minute.
	RetireShardAfter time.Duration
	// ScrubInterval is the time between scrubs, which check all of the node's files for corruption.
	// A negative value disables them. Default 7 days.
	ScrubInterval time.Duration
	// ScrubBytesPerSecond limits the read rate of a scrub. Default 8 MiB.
	ScrubBytesPerSecond int64
	// DigestInterval is the time between comparisons of the replicas' states. Default 10 s.
	DigestInterval time.Duration
	// ShutdownTimeout limits a graceful shutdown. Default 8 s, because docker stop and others kill
	// a process after 10 s.
	ShutdownTimeout time.Duration

	// Chaos allows fault injection through the admin API.
	Chaos bool
	// ChaosProcess kills or pauses the process for fault injection. If it is nil, those faults are
	// unavailable.
	ChaosProcess chaos.Process

	// MaxLevel is the highest feature level that the node announces and supports (R5). Tests set it
	// to imitate older and newer versions. Default: the level of this binary.
	MaxLevel uint32
	// Version is the binary's version, as reported to other nodes and operators.
	Version string
	// FS is the file system that holds DataDir. Default: the operating system's.
	FS vfs.FS
	// Logger receives the node's log.
	Logger zerolog.Logger
}

// Values of Config.ReplicaSelector.
const (
	SelectRackAware = "rack-aware" // an in-sync replica in the consumer's rack, else the leader
	SelectLeader    = "leader"
)

// tailBytes returns the default of TailBytes. A node with little memory needs most of it for other
// purposes, and more than 3 GiB of tails would take long to replay at a restart.
func tailBytes(memory, requests int64) int64 {
	return min(max(memory/8, min(memory*5/8-768<<20, heldBytes(memory)-requests)), 3<<30)
}

// heldBytes is how much of the memory budget requests and tails may hold. The heap grows by half of
// that before the GC reclaims what they release.
func heldBytes(memory int64) int64 { return memory * 2 / 3 }

// EnsureDefaults replaces zero values by their defaults. Some fields stay zero: the component that
// uses them applies the default.
func (c *Config) EnsureDefaults() {
	c.DataDir = cmp.Or(c.DataDir, "./chronik-data")
	c.KafkaAddr = cmp.Or(c.KafkaAddr, "127.0.0.1:9092")
	c.AdminAddr = cmp.Or(c.AdminAddr, "127.0.0.1:9644")
	c.RaftAddr = cmp.Or(c.RaftAddr, "127.0.0.1:9192")
	c.GossipAddr = cmp.Or(c.GossipAddr, "127.0.0.1:9193")
	c.ReplicaSelector = cmp.Or(c.ReplicaSelector, SelectRackAware)
	if len(c.Listeners) == 0 {
		c.Listeners = []Listener{{Name: defaultListener, Addr: c.KafkaAddr, Advertise: c.AdvertiseKafkaAddr}}
	}
	for i := range c.Listeners {
		c.Listeners[i].ensureProtocol()
	}
	if len(c.Login.Mechanisms) == 0 {
		c.Login.Mechanisms = c.Login.defaultMechanisms()
	}
	if c.Expect == 0 && len(c.Join) == 0 {
		c.Expect = 1
	}
	c.FormTimeout = cmp.Or(c.FormTimeout, 5*time.Minute)
	c.DefaultPartitions = cmp.Or(c.DefaultPartitions, 1)
	c.OffsetsPartitions = cmp.Or(c.OffsetsPartitions, 50)
	c.Consumer.EnsureDefaults()
	if c.DataShardsPerNode == 0 {
		c.DataShardsPerNode = min(4, max(1, runtime.GOMAXPROCS(0)/2))
	}
	if c.MemoryBytes == 0 {
		c.MemoryBytes = max(machineMemory()/4, MinMemoryBytes)
	}
	c.RequestBytes = cmp.Or(c.RequestBytes, min(c.MemoryBytes/8, 1<<30))
	if c.TailBytes == 0 {
		c.TailBytes = tailBytes(c.MemoryBytes, c.RequestBytes)
	}
	c.SegmentBytes = cmp.Or(c.SegmentBytes, math.MaxInt32)
	if c.CheckpointBytes == 0 {
		c.CheckpointBytes = max(int64(partlog.FlushShare*float64(c.TailBytes)), 16<<20)
	}
	c.CheckpointInterval = cmp.Or(c.CheckpointInterval, time.Minute)
	c.RetainLogBytes = cmp.Or(c.RetainLogBytes, 64<<20)
	c.MoveBytesPerSecond = cmp.Or(c.MoveBytesPerSecond, 64<<20)
	c.SnapshotBytesPerSecond = cmp.Or(c.SnapshotBytesPerSecond, 32<<20)
	c.ScrubBytesPerSecond = min(cmp.Or(c.ScrubBytesPerSecond, 8<<20), math.MaxInt32)
	c.ScrubInterval = cmp.Or(c.ScrubInterval, 7*24*time.Hour)
	c.ShutdownTimeout = cmp.Or(c.ShutdownTimeout, 8*time.Second)
	c.ReplaceVoterAfter = cmp.Or(c.ReplaceVoterAfter, 5*time.Minute)
	c.MaxLevel = cmp.Or(c.MaxLevel, metafsm.MaxLevel)
	if c.FS == nil {
		c.FS = vfs.OS()
	}
}

// MinMemoryBytes is the smallest valid Config.MemoryBytes.
const MinMemoryBytes = 256 << 20

// maxFounders is the most nodes that can form a cluster together. All become voters of the metadata
// shard.
const maxFounders = 5

// Validate returns the joined errors of all invalid settings. Call EnsureDefaults first.
func (c *Config) Validate() error {
	errs := c.validateAddrs()
	wrong := func(is bool, format string, args ...any) {
		if is {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	_, err := c.accessFlags()
	errs = append(errs, c.validateClusterTLS(), c.AdminAccess.validate(), c.validateTLS(), c.validateName(), c.validateGroups(), c.validateAudit(), c.validateClusterName(), err)
	wrong(c.ReplicaSelector != SelectRackAware && c.ReplicaSelector != SelectLeader,
		"replica-selector %q is neither %s nor %s", c.ReplicaSelector, SelectRackAware, SelectLeader)
	wrong(c.Expect < 0 || c.Expect > maxFounders, "expect %d: a cluster is formed by 1 to %d nodes; more can join later", c.Expect, maxFounders)
	wrong(c.Expect%2 == 0 && c.Expect > 0 && c.Expect <= maxFounders,
		"expect %d: form the cluster with an odd number of nodes; more can join later", c.Expect)
	wrong(c.DefaultPartitions < 1 || c.OffsetsPartitions < 1 || c.DataShardsPerNode < 1, "numbers of partitions and shards must be at least 1")
	wrong(c.MemoryBytes < MinMemoryBytes, "memory budget of %d MiB: a node needs %d MiB", c.MemoryBytes>>20, MinMemoryBytes>>20)
	wrong(c.MemoryBytes >= MinMemoryBytes && c.RequestBytes+c.TailBytes > heldBytes(c.MemoryBytes),
		"request-bytes and tail-bytes, %d MiB together, are more than two thirds of the memory budget of %d MiB",
		(c.RequestBytes+c.TailBytes)>>20, c.MemoryBytes>>20)
	wrong(c.CheckpointInterval < 0 || c.ShutdownTimeout < 0 || c.FormTimeout < 0 || c.ReplaceVoterAfter < 0 || c.RetireShardAfter < 0,
		"checkpoint-interval, shutdown-timeout, form-timeout, replace-voter-after and RetireShardAfter must be positive")
	return errors.Join(errs...)
}

// validateAddrs returns an error for each invalid or duplicate address.
func (c *Config) validateAddrs() (errs []error) {
	type named struct{ name, addr string }
	var listens []named
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Name == defaultListener && l.Addr == c.KafkaAddr && l.Advertise == c.AdvertiseKafkaAddr {
			listens = append(listens, named{"kafka-addr", l.Addr}) // the setting that it was made from
		} else if err := l.validate(); err != nil {
			errs = append(errs, err)
		} else {
			listens = append(listens, named{"listener " + l.Name, l.Addr})
		}
	}
	taken := make(map[string]string)
	for _, a := range append(listens, named{"admin-addr", c.AdminAddr}, named{"raft-addr", c.RaftAddr}, named{"gossip-addr", c.GossipAddr}) {
		_, port, err := net.SplitHostPort(a.addr)
		switch other := taken[a.addr]; {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s %q is not HOST:PORT: %w", a.name, a.addr, err))
		case port != "0" && other != "":
			errs = append(errs, fmt.Errorf("%s and %s are both %s: each needs its own address", other, a.name, a.addr))
		default:
			taken[a.addr] = a.name
		}
	}
	for _, a := range []named{{"advertise-kafka-addr", c.AdvertiseKafkaAddr}, {"advertise-raft-addr", c.AdvertiseRaftAddr}} {
		if a.addr == "" {
			continue
		}
		if host, _, err := net.SplitHostPort(a.addr); err != nil {
			errs = append(errs, fmt.Errorf("%s %q is not HOST:PORT: %w", a.name, a.addr, err))
		} else if host == "" {
			errs = append(errs, fmt.Errorf("%s %q names no host", a.name, a.addr))
		}
	}
	for _, a := range []named{
		{"advertise-kafka-addr", c.AdvertiseKafkaAddr}, {"advertise-raft-addr", c.AdvertiseRaftAddr}, {"advertise-gossip-addr", c.AdvertiseGossipAddr},
	} {
		if host, _, _ := net.SplitHostPort(a.addr); isWildcard(cmp.Or(host, a.addr)) {
			errs = append(errs, fmt.Errorf("%s %q: %w", a.name, a.addr, errWildcard))
		}
	}
	for _, a := range c.Join {
		if _, _, err := net.SplitHostPort(a); err != nil {
			errs = append(errs, fmt.Errorf("join %q is not HOST:PORT: %w", a, err))
		}
	}
	return errs
}

var validLabel = regexp.MustCompile(`^[A-Za-z0-9._:-]{1,128}$`)

// validateName rejects invalid names, and those that commands would take for a node ID.
func (c *Config) validateName() error {
	if c.Name == "" {
		return nil
	}
	if _, err := strconv.Atoi(c.Name); err == nil || !validLabel.MatchString(c.Name) {
		return fmt.Errorf("name %q: 1 to 128 letters, digits, '.', '_', ':' and '-' are allowed, and it must not be a number", c.Name)
	}
	return nil
}

var validClusterName = regexp.MustCompile(`^[A-Za-z0-9._:-]{0,64}$`)

func (c *Config) validateClusterName() error {
	if !validClusterName.MatchString(c.ClusterName) {
		return fmt.Errorf("cluster-name %q: up to 64 letters, digits, '.', '_', ':' and '-' are allowed", c.ClusterName)
	}
	return nil
}
