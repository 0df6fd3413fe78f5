// Package chronik embeds a Kafka-compatible broker in a Go program. Any Kafka client can connect to
// it.
//
//	node, err := chronik.Start(ctx, chronik.Dir("data"))
//	if err != nil { … }
//	defer node.Close()
//	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()))
//
// Every acknowledged record is on disk. It is available again when a node starts on the same
// directory, whether through this package or through "chronik start".
//
// In tests, [StartTest] starts a node and [StartTestCluster] a three-node cluster.
package chronik

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"chronik/actors/broker"
)

// Node is a running node.
type Node struct {
	broker *broker.Broker
	log    *relay
	close  func() error
}

// Option configures a node.
type Option func(*settings)

type settings struct {
	config broker.Config
	logger *slog.Logger
}

// Dir sets the node's data directory, which is created if necessary. The default is "chronik-data".
// Only one node at a time can use a directory.
func Dir(path string) Option {
	return func(s *settings) { s.config.DataDir = path }
}

// Addr sets the HOST:PORT on which the node listens for Kafka clients. The default is a free port
// on 127.0.0.1.
func Addr(addr string) Option {
	return func(s *settings) { s.config.KafkaAddr = addr }
}

// Logger sets the node's logger. The default is [slog.Default]. The Raft library logs per process,
// so its messages for all nodes go to the node that was started last.
func Logger(l *slog.Logger) Option {
	return func(s *settings) { s.logger = l }
}

// Config changes any other setting. The function sees the values set by this package and by earlier
// options.
func Config(change func(*broker.Config)) Option {
	return func(s *settings) { change(&s.config) }
}

// Start starts a node and returns when it serves clients. ctx bounds only the startup.
//
// After an error, fix its cause and call Start again. If the disk failed or hung, or the log could
// not be replayed, the directory may stay locked until the process exits.
func Start(ctx context.Context, options ...Option) (*Node, error) {
	const free = "127.0.0.1:0"
	s := settings{config: broker.Config{DataDir: "chronik-data", KafkaAddr: free, AdminAddr: free, RaftAddr: free, GossipAddr: free}}
	for _, o := range options {
		o(&s)
	}
	if s.logger == nil {
		s.logger = slog.Default()
	}
	log := &relay{to: s.logger}
	s.config.Logger = zerolog.New(log).Level(log.level())
	b, err := broker.Start(ctx, s.config)
	if err != nil {
		log.end()
		return nil, err
	}
	n := &Node{broker: b, log: log}
	n.close = sync.OnceValue(n.stop)
	return n, nil
}

// Addr returns the HOST:PORT where Kafka clients connect.
func (n *Node) Addr() string { return n.broker.Addrs().Kafka }

// AdminAddr returns the HOST:PORT of the admin API, which serves /metrics and the commands "chronik
// cluster" and "chronik doctor".
func (n *Node) AdminAddr() string { return n.broker.Addrs().Admin }

// Failed delivers the error that stops the node from running, such as a disk failure. The program
// should then exit: the failed resources are not released before that.
func (n *Node) Failed() <-chan error { return n.broker.Fatal() }

// Close shuts the node down and releases its resources. All acknowledged data stays in its
// directory. Close the clients first.
func (n *Node) Close() error { return n.close() }

func (n *Node) stop() error {
	defer n.log.end()
	return n.broker.Close(context.Background())
}

// TB is the part of *testing.T, *testing.B and *testing.F that [StartTest] and [StartTestCluster]
// use.
type TB interface {
	Helper()
	TempDir() string
	Cleanup(func())
	Log(args ...any)
	Fatal(args ...any)
}

// testTimeout bounds the start and the shutdown of a test node, allowing for a busy machine.
const testTimeout = time.Minute

// StartTest starts a node on free ports with a temporary data directory. Test cleanup closes the
// node and removes the directory. Warnings and errors go to the test's log. The node has the
// minimum memory budget and no initial rebalance delay.
func StartTest(t TB, options ...Option) *Node {
	t.Helper()
	nodes, err := startAll([][]Option{testOptions(t, options)})
	if err != nil {
		t.Fatal(err)
	}
	closeAfter(t, nodes)
	return nodes[0]
}

// StartTestCluster is like [StartTest] with three nodes that form a cluster: topics have three
// replicas, and any one node may be closed.
func StartTestCluster(t TB, options ...Option) []*Node {
	t.Helper()
	// The nodes need a join address before the first one listens on it. If another process takes
	// that port first, retry with a new one. The gossip key keeps unrelated nodes out.
	keys := filepath.Join(t.TempDir(), "gossip-keys")
	secret := sha256.Sum256([]byte(rand.Text()))
	if err := os.WriteFile(keys, []byte(base64.StdEncoding.EncodeToString(secret[:])), 0o600); err != nil {
		t.Fatal(err)
	}
	for {
		meet, err := freeAddr()
		if err != nil {
			t.Fatal(err)
		}
		each := make([][]Option, 3)
		for i := range each {
			each[i] = append(testOptions(t, options), Config(func(c *broker.Config) {
				c.Expect, c.Join, c.GossipKeys = len(each), []string{meet}, keys
				if i == 0 {
					c.GossipAddr = meet
				}
			}))
		}
		nodes, err := startAll(each)
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		closeAfter(t, nodes)
		return nodes
	}
}

// testOptions returns the defaults for tests, followed by options.
func testOptions(t TB, options []Option) []Option {
	dir := t.TempDir() // first, so that its cleanup runs after the node is closed
	log := slog.New(slog.NewTextHandler(testLog{t}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return append([]Option{Dir(dir), Logger(log), Config(func(c *broker.Config) {
		c.DataShardsPerNode, c.MemoryBytes = 1, broker.MinMemoryBytes
		c.GroupRebalanceDelay = -1
		c.ShutdownTimeout = testTimeout
	})}, options...)
}

// startAll starts nodes concurrently, because they may wait for each other. If one fails, it closes
// all.
func startAll(each [][]Option) ([]*Node, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	nodes, errs := make([]*Node, len(each)), make([]error, len(each))
	var wg sync.WaitGroup
	for i, options := range each {
		wg.Go(func() {
			if nodes[i], errs[i] = Start(ctx, options...); errs[i] != nil {
				cancel()
			}
		})
	}
	wg.Wait()
	err := errors.Join(errs...)
	if err != nil {
		err = errors.Join(err, closeAll(nodes))
	}
	return nodes, err
}

func closeAfter(t TB, nodes []*Node) {
	t.Cleanup(func() {
		if err := closeAll(nodes); err != nil {
			t.Fatal(err)
		}
	})
}

// closeAll closes nodes one at a time, so that clients and leaders can move to the remaining ones.
func closeAll(nodes []*Node) error {
	var errs []error
	for _, n := range nodes {
		if n != nil {
			errs = append(errs, n.Close())
		}
	}
	return errors.Join(errs...)
}

// freeAddr returns a loopback address that is currently unused.
func freeAddr() (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return ln.Addr().String(), ln.Close()
}

// testLog writes lines to a test's log.
type testLog struct{ t TB }

func (l testLog) Write(p []byte) (int, error) {
	l.t.Log(strings.TrimSuffix(string(p), "\n"))
	return len(p), nil
}

// relay forwards the node's log to slog until the node is closed. Later lines could reach a
// finished test or a closed file.
type relay struct {
	to *slog.Logger

	mu    sync.RWMutex
	ended bool
}

func (r *relay) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
}

// levels maps zerolog's levels to slog's, lowest first.
var levels = [...]struct {
	ours zerolog.Level
	slog slog.Level
}{
	{zerolog.TraceLevel, slog.LevelDebug - 4},
	{zerolog.DebugLevel, slog.LevelDebug},
	{zerolog.InfoLevel, slog.LevelInfo},
	{zerolog.WarnLevel, slog.LevelWarn},
	{zerolog.ErrorLevel, slog.LevelError},
}

// level returns the lowest level that the logger has enabled.
func (r *relay) level() zerolog.Level {
	for _, l := range levels {
		if r.to.Enabled(context.Background(), l.slog) {
			return l.ours
		}
	}
	return zerolog.Disabled
}

// Write implements io.Writer. p is one line, a JSON object.
func (r *relay) Write(p []byte) (int, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.ended {
		return len(p), nil
	}
	level, msg, attrs := slog.LevelInfo, "", []slog.Attr(nil)
	d := json.NewDecoder(bytes.NewReader(p))
	d.UseNumber()
	if _, err := d.Token(); err != nil {
		return 0, err
	}
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return 0, err
		}
		var value any
		if err := d.Decode(&value); err != nil {
			return 0, err
		}
		switch key {
		case zerolog.LevelFieldName:
			for _, l := range levels {
				if l.ours.String() == value {
					level = l.slog
				}
			}
		case zerolog.MessageFieldName:
			msg, _ = value.(string)
		default:
			attrs = append(attrs, slog.Any(key.(string), value))
		}
	}
	r.to.LogAttrs(context.Background(), level, msg, attrs...)
	return len(p), nil
}
