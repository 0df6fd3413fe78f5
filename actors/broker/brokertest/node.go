package brokertest

import (
	"cmp"
	"context"
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
	"time"
	"weak"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/internal/process"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

const anyPort = "127.0.0.1:0"

// Main is the body of TestMain for a package whose tests start nodes. It runs two tests per
// CPU, because they mostly wait for elections and timers. The -parallel flag overrides that.
func Main(m *testing.M) {
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	// In-memory disks are most of the heap, and the default would allow as much garbage again.
	debug.SetGCPercent(50)
	os.Exit(m.Run())
}

// Option changes a node's configuration.
type Option = func(*broker.Config)

// Config returns the configuration of a test node: the production defaults, free loopback ports,
// a temporary data directory, and warnings in the test's log. Options apply in order.
func Config(t testing.TB, opts ...Option) broker.Config {
	cfg := broker.Config{
		ShutdownTimeout: time.Minute, // the default is too short on a busy machine
		Logger:          testLogger(t),
	}
	OnFreePorts(&cfg)
	for _, opt := range opts {
		opt(&cfg)
	}
	if cfg.DataDir == "" {
		cfg.DataDir = t.TempDir()
	}
	return cfg
}

// OnFreePorts is the [Option] that sets each empty listen address to a free loopback port.
func OnFreePorts(cfg *broker.Config) {
	for _, addr := range []*string{&cfg.KafkaAddr, &cfg.AdminAddr, &cfg.RaftAddr, &cfg.GossipAddr} {
		*addr = cmp.Or(*addr, anyPort)
	}
}

// Small is the [Option] for a node with few shards and little memory. [StartCluster] applies it.
func Small(cfg *broker.Config) {
	cfg.DataShardsPerNode, cfg.OffsetsPartitions, cfg.TailBytes = 1, 3, 16<<20
}

// Quiet is the [Option] that discards the node's log.
func Quiet(cfg *broker.Config) { cfg.Logger = zerolog.Nop() }

// WithSASL is the [Option] for two Kafka listeners: first PLAINTEXT, then SASL_PLAINTEXT.
func WithSASL(cfg *broker.Config) {
	cfg.Listeners = []broker.Listener{{Name: "PLAINTEXT", Addr: anyPort}, {Name: "SASL_PLAINTEXT", Addr: anyPort}}
}

// InDir sets the data directory.
func InDir(dir string) Option {
	return func(cfg *broker.Config) { cfg.DataDir = dir }
}

// OnFS puts the data directory at /data on fsys. It restores the default shutdown timeout,
// because a node whose disk is full or has failed may need all of it.
func OnFS(fsys vfs.FS) Option {
	return func(cfg *broker.Config) { cfg.FS, cfg.DataDir, cfg.ShutdownTimeout = fsys, "/data", 0 }
}

// FreeAddr reserves a loopback address, for a test that needs it before the node starts.
func FreeAddr(t testing.TB) string {
	t.Helper()
	addr, err := process.FreeAddr()
	require.NoError(t, err)
	return addr
}

// Start starts a node with the configuration that [Config] returns.
func Start(t testing.TB, opts ...Option) *broker.Broker {
	t.Helper()
	return StartConfig(t, Config(t, opts...))
}

// StartConfig starts a node and returns when it serves clients. If the node still runs when the
// test ends, it is stopped.
func StartConfig(t testing.TB, cfg broker.Config) *broker.Broker {
	t.Helper()
	b, err := start(t, &cfg)
	require.NoError(t, err)
	ref := weak.Make(b) // a stopped node must not keep its in-memory disk alive
	t.Cleanup(func() {
		if b := ref.Value(); b != nil && Inspect(b).running() {
			Stop(t, b)
		}
	})
	return b
}

// StartError requires that a node fails to start, and returns the error. It applies
// [OnFreePorts] and [Quiet] to cfg.
func StartError(t testing.TB, cfg broker.Config) error {
	t.Helper()
	OnFreePorts(&cfg)
	Quiet(&cfg)
	b, err := start(t, &cfg)
	if err == nil {
		Stop(t, b)
	}
	require.Error(t, err)
	return err
}

func start(t testing.TB, cfg *broker.Config) (*broker.Broker, error) {
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	return broker.Start(ctx, *cfg)
}

// Stop shuts a node down gracefully and requires that it has released all request memory.
func Stop(t testing.TB, b *broker.Broker) {
	t.Helper()
	require.NoError(t, b.Close(context.Background()))
	require.Zero(t, Inspect(b).HeldRequestBytes(), "request memory was not released")
}

// Crash stops a node that runs on disk, and returns a copy of the disk as a power loss at the
// time of the call would have left it. The node may acknowledge requests while it stops, and the
// copy does not have those: stop the clients first.
func Crash(t testing.TB, b *broker.Broker, disk *vfs.Mem) *vfs.Mem {
	t.Helper()
	crashed := disk.Clone()
	Stop(t, b)
	crashed.Crash()
	return crashed
}
