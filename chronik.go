// Package chronik runs an event broker inside a Go program. Any Kafka client can use it.
//
//	node, err := chronik.Start(ctx, chronik.Dir("data"))
//	if err != nil { … }
//	defer node.Close()
//	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()))
//
// What the node has acknowledged lies on the disk. It is there again when the next node is started
// with the same directory, by this package or by the command "chronik start".
//
// Tests get a node of their own with [StartTest], or a cluster with [StartTestCluster].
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

// Option is a setting of a node.
type Option func(*settings)

type settings struct {
	config broker.Config
	logger *slog.Logger
}

// Dir names the directory that holds the node's data, "chronik-data" without this option.
// It is made if it does not exist. Only one node at a time can use it.
func Dir(path string) Option {
	return func(s *settings) { s.config.DataDir = path }
}

// Addr is the HOST:PORT where Kafka clients connect, by default a free port of 127.0.0.1.
func Addr(addr string) Option {
	return func(s *settings) { s.config.KafkaAddr = addr }
}

// Logger receives the node's log, [slog.Default] without this option. The lines of the Raft
// library are those of all nodes in the process: the node that was started last gets them.
func Logger(l *slog.Logger) Option {
	return func(s *settings) { s.logger = l }
}

// Config changes any other setting. It sees what this package and earlier options have set.
func Config(change func(*broker.Config)) Option {
	return func(s *settings) { change(&s.config) }
}

// Start starts a node and returns when it serves clients. ctx bounds the start only.
// The error is a sentence that says what to mend; after that Start can be called again. But a disk
// that fails or hangs, or a log that cannot be replayed, may keep the directory locked until the
// program ends.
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

// AdminAddr returns the HOST:PORT that the commands "chronik cluster" and "chronik doctor" ask,
// and where /metrics is.
func (n *Node) AdminAddr() string { return n.broker.Addrs().Admin }

// Failed delivers the error after which the node cannot go on, such as that of a broken disk.
// The program should then end: what has failed is not released before.
func (n *Node) Failed() <-chan error { return n.broker.Fatal() }

// Close ends the node. Nothing of it is left in the process then, and what it has acknowledged
// is in its directory. Clients should be closed before.
func (n *Node) Close() error { return n.close() }

func (n *Node) stop() error {
	defer n.log.end()
	return n.broker.Close(context.Background())
}

// TB is what [StartTest] and [StartTestCluster] need of a *testing.T, *testing.B or *testing.F.
type TB interface {
	Helper()
	TempDir() string
	Cleanup(func())
	Log(args ...any)
	Fatal(args ...any)
}

// testPatience is how long a node may take in a test, on a machine that has much else to do.
const testPatience = time.Minute

// StartTest starts a node for a test: on free ports, with its data in a directory of the test's
// own. When the test ends, so does the node, and the directory goes. What the node warns of is in
// the test's log. Consumer groups do not wait for more members, and memory is used sparingly.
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
	// The nodes must know where to meet before one of them listens there. Somebody else may take
	// that port first: then they meet elsewhere. The key keeps strangers apart meanwhile.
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

// testOptions puts those of a test behind what suits most tests.
func testOptions(t TB, options []Option) []Option {
	dir := t.TempDir() // before what closes the node: it must go after that
	log := slog.New(slog.NewTextHandler(testLog{t}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return append([]Option{Dir(dir), Logger(log), Config(func(c *broker.Config) {
		c.DataShardsPerNode, c.MemoryBytes = 1, broker.MinMemoryBytes
		c.GroupRebalanceDelay = -1
		c.ShutdownTimeout = testPatience
	})}, options...)
}

// startAll starts nodes that may need each other. If one fails, none is left.
func startAll(each [][]Option) ([]*Node, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testPatience)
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

// closeAll closes nodes one after the other, as their clients and leaders go to those that are left.
func closeAll(nodes []*Node) error {
	var errs []error
	for _, n := range nodes {
		if n != nil {
			errs = append(errs, n.Close())
		}
	}
	return errors.Join(errs...)
}

// freeAddr returns an address that nobody listens on at the moment.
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

// relay hands the node's log lines to slog until the node has ended: what still comes then would
// reach a test that is over, or a file that is closed.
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

// levels are those of zerolog, lowest first, as slog has them.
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

// level is the lowest one that anybody wants to read.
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
