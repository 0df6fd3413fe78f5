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
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// Config are a node's settings. The zero value of a field stands for its
// default.
type Config struct {
	// DataDir holds all of the node's data. Default "./chronik-data".
	DataDir string
	// KafkaAddr is where Kafka clients connect. Default "127.0.0.1:9092";
	// port 0 picks a free one.
	KafkaAddr string
	// AdvertiseKafkaAddr is the host:port that clients are told to connect
	// to. Default: the address that KafkaAddr turned out to be. A port of 0
	// stands for the real one.
	AdvertiseKafkaAddr string
	// Listeners are the addresses for Kafka clients if there is more than one, or
	// one under another name. Default: PLAINTEXT at KafkaAddr, advertised as
	// AdvertiseKafkaAddr, which are then unused.
	Listeners []Listener
	// KafkaTLS encrypts the connections of clients to the listeners that say so.
	KafkaTLS KafkaTLS
	// TLSMinVersion is the lowest TLS version that the Kafka listeners and the admin API accept:
	// "1.2", the default, or "1.3". Links between nodes always use TLS 1.3.
	TLSMinVersion string
	// Login says how clients log in to the listeners that ask for it.
	Login Login
	// AuditLog names a file or pipe for the audit log of changes, authentications and denials.
	// Default: see Audit.
	AuditLog string
	// Audit turns the audit log in the data directory on, and bounds its size. Default: off.
	Audit Audit
	// FirstUser are the credentials of a user that is created if the cluster has never had one.
	// Default: none.
	FirstUser []metafsm.Credential
	// FirstUserSeed is a secret shared by all nodes with the same FirstUser. A cluster whose first
	// user was created with it enforces ACLs even without SuperUsers. The first user is then the
	// super user, and PLAINTEXT listeners are exempt.
	FirstUserSeed metafsm.Secret
	// Bundle is what a new node gets that this one has invited. Default: it invites none.
	Bundle metafsm.Secret
	// Rotation keeps the files that the node derives from its bundle, so that the bundle can be
	// replaced while the node runs. It takes precedence over Bundle. Default: no rotation.
	Rotation rotation.Store
	// SuperUsers are principals, such as User:admin, that may do everything. All others then need
	// ACLs, on every node of the cluster. Default: the cluster's access policy applies unchanged.
	SuperUsers []string
	// AllowEveryoneIfNoACLFound lets everybody do everything with resources for which there
	// is no ACL.
	AllowEveryoneIfNoACLFound bool
	// AdminAddr serves /ready, /health, /metrics and the admin API. Default
	// "127.0.0.1:9644".
	AdminAddr string
	// AdminNames are further host names under which AdminAddr is asked, as through a proxy;
	// httpapi.AnyName stands for all. The node's addresses, its own host name and those that it
	// tells others are known.
	AdminNames []string
	// AdminAccess says who may use AdminAddr. Default: everybody who reaches it.
	AdminAccess AdminAccess

	// OnAnswering is called once AdminAddr answers, which is before the node has found its
	// cluster and again if it starts anew. Default: nobody is told.
	OnAnswering func(Addrs)
	// Reload has the node read the files of keys and certificates again, as ReloadFiles does, with each
	// signal, also while it starts: without new keys it may never find its cluster. Default: never.
	Reload <-chan os.Signal

	// RaftAddr is where the other nodes of the cluster connect. Default
	// "127.0.0.1:9192".
	RaftAddr string
	// AdvertiseRaftAddr is the host:port that other nodes are told. Default
	// and a port of 0 as for AdvertiseKafkaAddr.
	AdvertiseRaftAddr string
	// GossipAddr is where nodes find each other, TCP and UDP. Default
	// "127.0.0.1:9193".
	GossipAddr string
	// AdvertiseGossipAddr is the host or host:port where other nodes find this
	// one, as through NAT. Default: GossipAddr.
	AdvertiseGossipAddr string
	// Join are gossip addresses of other nodes. A new node that is given some
	// joins their cluster.
	Join []string
	// Expect is how many new nodes form a cluster together. Default 1 without
	// Join: the node forms one alone; 0 with Join: the node never forms one.
	Expect int
	// FormTimeout bounds how long a new node waits for the others. Default 5
	// minutes.
	FormTimeout time.Duration
	// ClusterName keeps a new node from joining or forming a cluster with nodes
	// that have a different one. It never separates members. Default: none.
	ClusterName string
	// ClusterTLS encrypts the links between nodes, if it is set.
	ClusterTLS ClusterTLS
	// GossipKeys names a file of keys that encrypt gossip. Default: plain text.
	GossipKeys string
	// Name is what people call the node. A new node of the same name takes its place once
	// it is gone. Default: its address for Kafka clients.
	Name string
	// Rack is the node's rack, empty if it has none.
	Rack string

	// ReplicaSelector says where consumers read that name their rack (KIP-392):
	// [SelectRackAware] or [SelectLeader]. Default: the first.
	ReplicaSelector string

	// NoAutoCreateTopics keeps metadata requests from creating unknown topics.
	NoAutoCreateTopics bool
	// DefaultPartitions of topics created without a number. Default 1.
	DefaultPartitions int32
	// OffsetsPartitions of __consumer_offsets. Default 50.
	OffsetsPartitions int32
	// GroupRebalanceDelay is how long the first rebalance of an empty consumer group waits
	// for more members (group.initial.rebalance.delay.ms); negative for not at all. Default 3 s.
	GroupRebalanceDelay time.Duration
	// GroupMinSessionTimeout and GroupMaxSessionTimeout bound the session timeout that a group
	// member may request (group.min.session.timeout.ms, group.max.session.timeout.ms).
	// Defaults: 6 s, 30 minutes.
	GroupMinSessionTimeout, GroupMaxSessionTimeout time.Duration
	// OffsetsRetention is how long the committed offsets of a group without members are kept
	// (offsets.retention.minutes), at least a minute. The node that coordinates a group
	// decides, so all nodes need the same value. Default 7 days.
	OffsetsRetention time.Duration
	// DataShardsPerNode, see placement.Params. Default: one for each two cores that
	// the process may use, 1 to 4: each shard's commits have an fsync of their own.
	DataShardsPerNode int
	// MemoryBytes is the budget for the process's memory under load, at least
	// MinMemoryBytes. Default: a quarter of what the process may use (control
	// groups count); the rest is left to others. RequestBytes and TailBytes are
	// parts of it.
	MemoryBytes int64
	// RequestBytes bounds the bytes of all requests in flight, and so the longest
	// one. Default: an eighth of MemoryBytes, at most 1 GiB.
	RequestBytes int64
	// TailBytes bounds the memory of all partition tails: what bursts of records
	// fill before the disk gets them a second time, in their segments. Default: see
	// tailBytes.
	TailBytes int64
	// SegmentBytes bounds the size of segments: a topic's segment.bytes counts
	// if it is smaller. Default: no bound beyond segment.bytes.
	SegmentBytes int64
	// CheckpointBytes is how much a shard applies before it writes a
	// checkpoint, unless the tails of all shards together ask for it earlier.
	// Default: three quarters of TailBytes, at least 16 MiB.
	CheckpointBytes int64
	// KeepBytes is how many bytes of records a checkpoint must have to leave them in files
	// of the write-ahead log, and KeepRunBytes how many must lie there together.
	// Defaults: 256 MiB, 12 KiB.
	KeepBytes    int64
	KeepRunBytes int
	// RetainLogBytes is how much of each shard's log is kept for nodes that are
	// away for a short while. Default 64 MiB.
	RetainLogBytes int64
	// SnapshotBytesPerSecond bounds what the node sends to fill nodes that are
	// far behind. Default 32 MiB.
	SnapshotBytesPerSecond int64
	// MoveBytesPerSecond bounds the records that partitions on their way to this
	// node's shards bring with them. Default 64 MiB.
	MoveBytesPerSecond int64
	// RetentionInterval is the time between two looks for records that may
	// go. Default 30 s.
	RetentionInterval time.Duration
	// CleanerInterval is the time between two passes of log compaction.
	// Default 15 s.
	CleanerInterval time.Duration
	// ProducerExpiration is how long an idempotent producer may be silent
	// before its partitions forget it (producer.id.expiration.ms). Default one
	// day.
	ProducerExpiration time.Duration
	// TrustClockAfter is how long a jump of the machine's clock must stand before records
	// expire by it, if no other nodes can tell what time it is. Default one day.
	TrustClockAfter time.Duration
	// ProducerExpiryInterval is the time between two looks for such producers.
	// Default ten minutes.
	ProducerExpiryInterval time.Duration
	// CheckpointInterval is the longest time between two checkpoints of a
	// shard that has changed: what a restart has to replay. Default one minute.
	CheckpointInterval time.Duration
	// ReplaceVoterAfter is how long a voter of the metadata may be away before
	// another node, if there is one, votes in its place. Default 5 minutes.
	ReplaceVoterAfter time.Duration
	// RetireShardAfter is how long a shard that was made for a topic's replica set
	// may carry nothing before it is removed. 0 means a minute.
	RetireShardAfter time.Duration
	// ScrubInterval is the time from one check of all files on the node to the
	// next; negative for none. Default 7 days.
	ScrubInterval time.Duration
	// ScrubBytesPerSecond bounds how fast that reads. Default 8 MiB.
	ScrubBytesPerSecond int64
	// DigestInterval is the time between two comparisons of the states of replicas.
	// Default 10 s.
	DigestInterval time.Duration
	// ShutdownTimeout bounds a clean stop. Default 8 s: docker stop and others kill after 10.
	ShutdownTimeout time.Duration

	// Chaos lets whoever reaches AdminAddr break the node on purpose.
	Chaos bool
	// ChaosProcess is how the process itself is broken; nil: it cannot be.
	ChaosProcess chaos.Process

	// MaxLevel is the highest level that the node says it supports and follows
	// (R5). Default: this program's. Tests plant older and newer programs.
	MaxLevel uint32
	// Version of the program, for other nodes and people.
	Version string
	// FS is the file system that holds DataDir. Default: the machine's.
	FS vfs.FS
	// Logger receives the node's log.
	Logger zerolog.Logger
}

// The replica selectors.
const (
	SelectRackAware = "rack-aware" // an in-sync replica in the consumer's rack, else the leader
	SelectLeader    = "leader"
)

// tailBytes returns the default of TailBytes. A node with little memory needs most
// of it for other things; one with more than 3 GiB of tails would take long to
// replay them when it starts again.
func tailBytes(memory, requests int64) int64 {
	return min(max(memory/8, min(memory*5/8-768<<20, heldBytes(memory)-requests)), 3<<30)
}

// heldBytes is how much of the memory budget requests and tails may hold: the heap
// grows by half of that before the collector returns what they let go.
func heldBytes(memory int64) int64 { return memory * 2 / 3 }

// EnsureDefaults replaces zero values by the defaults.
func (c *Config) EnsureDefaults() {
	setString(&c.DataDir, "./chronik-data")
	setString(&c.KafkaAddr, "127.0.0.1:9092")
	setString(&c.AdminAddr, "127.0.0.1:9644")
	setString(&c.RaftAddr, "127.0.0.1:9192")
	setString(&c.GossipAddr, "127.0.0.1:9193")
	setString(&c.ReplicaSelector, SelectRackAware)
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
	c.ensureRepairDefaults()
	c.ShutdownTimeout = cmp.Or(c.ShutdownTimeout, 8*time.Second)
	c.ReplaceVoterAfter = cmp.Or(c.ReplaceVoterAfter, 5*time.Minute)
	c.MaxLevel = cmp.Or(c.MaxLevel, metafsm.MaxLevel)
	if c.FS == nil {
		c.FS = vfs.OS()
	}
}

func setString(p *string, def string) {
	if *p == "" {
		*p = def
	}
}

// MinMemoryBytes is the least memory budget that a node works with.
const MinMemoryBytes = 256 << 20

// maxFounders is how many nodes can form a cluster together: all are voters of
// the metadata shard.
const maxFounders = 5

// Validate tells of every setting that cannot work, each in a sentence.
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
		"expect %d: form the cluster with an odd number of nodes, more can join later", c.Expect)
	wrong(c.DefaultPartitions < 1 || c.OffsetsPartitions < 1 || c.DataShardsPerNode < 1, "numbers of partitions and shards must be at least 1")
	wrong(c.MemoryBytes < MinMemoryBytes, "memory budget of %d MiB: a node needs %d MiB", c.MemoryBytes>>20, MinMemoryBytes>>20)
	wrong(c.MemoryBytes >= MinMemoryBytes && c.RequestBytes+c.TailBytes > heldBytes(c.MemoryBytes),
		"request-bytes and tail-bytes, %d MiB together, are more than two thirds of the memory budget of %d MiB",
		(c.RequestBytes+c.TailBytes)>>20, c.MemoryBytes>>20)
	wrong(c.CheckpointInterval < 0 || c.ShutdownTimeout < 0 || c.FormTimeout < 0 || c.ReplaceVoterAfter < 0 || c.RetireShardAfter < 0,
		"checkpoint-interval, shutdown-timeout, form-timeout, replace-voter-after and RetireShardAfter must be positive")
	return errors.Join(errs...)
}

// validateAddrs returns what is wrong with the addresses.
func (c *Config) validateAddrs() (errs []error) {
	type named struct{ name, addr string }
	var listens []named
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Name == defaultListener && l.Addr == c.KafkaAddr && l.Advertise == c.AdvertiseKafkaAddr {
			listens = append(listens, named{"kafka-addr", l.Addr}) // which it stands for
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
			errs = append(errs, fmt.Errorf("%s and %s are both %s: each needs an address of its own", other, a.name, a.addr))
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

// validateName refuses what commands could not tell from a node's id.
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

// scrubRate is how fast files are read to check them.
const scrubRate = 8 << 20

// ensureRepairDefaults replaces zero values of the settings about repair.
func (c *Config) ensureRepairDefaults() {
	c.ScrubBytesPerSecond = cmp.Or(c.ScrubBytesPerSecond, scrubRate)
	c.ScrubInterval = cmp.Or(c.ScrubInterval, 7*24*time.Hour)
	c.ScrubBytesPerSecond = min(c.ScrubBytesPerSecond, math.MaxInt32)
}
