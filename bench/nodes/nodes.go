// Package nodes runs Chronik nodes on loopback for a benchmark, from a binary
// and on directories of their own, and removes them afterwards.
package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"chronik/internal/machine"
	"chronik/internal/process"
)

const (
	startLimit = time.Minute
	stopLimit  = 20 * time.Second
)

// Options say what is started.
type Options struct {
	// Binary is the program.
	Binary string
	// Nodes is 1, 3 or 5.
	Nodes int
	// Dir is where the data goes; empty: the system's temporary directory. A
	// directory of its own is made in it, and removed by Close.
	Dir string
	// Flags are further flags of start.
	Flags []string
}

// Cluster is the nodes of one cluster. Pids may be called from any goroutine,
// the other methods from one at a time.
type Cluster struct {
	opts  Options
	dir   string
	ctx   context.Context //nolint:containedctx // the processes live as long as it
	stop  context.CancelFunc
	nodes []*node
	took  time.Duration

	mu   sync.Mutex
	pids []int
}

type node struct {
	flags   []string
	process *process.Node
	id      int32
}

// listeners of a node.
var listeners = []string{"kafka", "admin", "raft", "gossip"}

// Start starts the nodes and waits until all serve.
func Start(ctx context.Context, opts Options) (*Cluster, error) {
	if opts.Nodes != 1 && opts.Nodes != 3 && opts.Nodes != 5 {
		return nil, fmt.Errorf("a new cluster has 1, 3 or 5 nodes, not %d", opts.Nodes)
	}
	dir, err := os.MkdirTemp(opts.Dir, "chronik-bench-")
	if err != nil {
		return nil, err
	}
	c := &Cluster{opts: opts, dir: dir}
	// What was written or removed just before, such as the data of an earlier run,
	// would slow the nodes' first fsyncs: disks discard freed blocks later.
	machine.Sync()
	// The processes outlive an interrupted run until Close has stopped them.
	c.ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if err := c.choosePorts(); err != nil {
		return err
	}
	began := time.Now()
	for _, n := range c.nodes {
		if err := c.launch(n); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if err := c.await(ctx, n); err != nil {
			return err
		}
	}
	c.took = time.Since(began)
	c.findPids()
	return nil
}

// choosePorts gives each node its flags.
func (c *Cluster) choosePorts() error {
	var gossip []string
	for i := range c.opts.Nodes {
		n := &node{flags: []string{"--data-dir", filepath.Join(c.dir, "n"+strconv.Itoa(i)), "--log-level", "warn"}}
		for _, l := range listeners {
			addr, err := process.FreeAddr()
			if err != nil {
				return err
			}
			n.flags = append(n.flags, "--"+l+"-addr", addr)
			if l == "gossip" {
				gossip = append(gossip, addr)
			}
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		if c.opts.Nodes > 1 {
			n.flags = append(n.flags, "--join", strings.Join(gossip, ","), "--expect", strconv.Itoa(c.opts.Nodes))
		}
		n.flags = append(n.flags, c.opts.Flags...)
	}
	return nil
}

func (c *Cluster) launch(n *node) error {
	p, err := process.Start(c.ctx, process.Options{Command: []string{c.opts.Binary}, Flags: n.flags})
	if err != nil {
		return err
	}
	n.process = p
	return nil
}

func (c *Cluster) await(ctx context.Context, n *node) error {
	if err := n.process.AwaitReady(ctx); err != nil {
		return err
	}
	id, err := strconv.ParseInt(n.process.Fact("node_id"), 10, 32)
	if err != nil {
		return fmt.Errorf("node id of the ready line: %w", err)
	}
	n.id = int32(id)
	return nil
}

// Bootstrap returns the addresses for clients.
func (c *Cluster) Bootstrap() []string {
	var addrs []string
	for _, n := range c.nodes {
		addrs = append(addrs, n.process.Fact("kafka"))
	}
	return addrs
}

// Pids returns the processes, as of the last start.
func (c *Cluster) Pids() []int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pids
}

func (c *Cluster) findPids() {
	pids := machine.Listeners(c.Bootstrap())
	c.mu.Lock()
	c.pids = pids
	c.mu.Unlock()
}

// Kill ends a node with SIGKILL, by its id. It returns what it did in words.
func (c *Cluster) Kill(_ context.Context, id int32) (string, error) {
	for _, n := range c.nodes {
		if n.id == id {
			return fmt.Sprintf("kill -9 of node %d of %d", id, len(c.nodes)), n.process.Kill()
		}
	}
	return "", fmt.Errorf("there is no node %d", id)
}

// Restart starts the nodes that do not run and waits until they serve.
func (c *Cluster) Restart(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	began := time.Now()
	for _, n := range c.nodes {
		if n.process.Running() {
			continue
		}
		if err := c.launch(n); err != nil {
			return err
		}
		if err := c.await(ctx, n); err != nil {
			return err
		}
	}
	c.took = time.Since(began)
	c.findPids()
	return nil
}

// Took returns how long the last Start or Restart took until all nodes served.
func (c *Cluster) Took() time.Duration { return c.took }

// Close stops the nodes and removes their data. It may be called once.
func (c *Cluster) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopLimit)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range c.nodes {
		if n.process == nil || !n.process.Running() {
			continue
		}
		wg.Go(func() {
			if n.process.Stop(ctx) != nil && n.process.Running() {
				n.process.Kill() //nolint:errcheck // how it ended is not measured
			}
		})
	}
	wg.Wait()
	c.stop()
	return os.RemoveAll(c.dir)
}
