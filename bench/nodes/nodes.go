// Package nodes runs a disposable Chronik cluster for a benchmark. It adds to [process.Cluster] a
// temporary data directory, start-up timing and the process IDs to monitor.
package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"chronik/internal/machine"
	"chronik/internal/process"
)

const (
	startLimit = time.Minute
	stopLimit  = 20 * time.Second
)

// Options configure the cluster.
type Options struct {
	// Binary is the path of the chronik binary.
	Binary string
	// Nodes is 1, 3 or 5.
	Nodes int
	// Dir is the parent of the data directory, which Close removes. Default: the system's
	// temporary directory.
	Dir string
	// Flags are additional flags of "chronik start".
	Flags []string
}

// Cluster is a running cluster. Only Pids is safe for concurrent use.
type Cluster struct {
	nodes *process.Cluster
	dir   string
	took  time.Duration

	mu   sync.Mutex
	pids []int
}

// Start starts the nodes and waits until all are ready.
func Start(ctx context.Context, opts Options) (*Cluster, error) {
	if opts.Nodes != 1 && opts.Nodes != 3 && opts.Nodes != 5 {
		return nil, fmt.Errorf("a new cluster has 1, 3 or 5 nodes, not %d", opts.Nodes)
	}
	dir, err := os.MkdirTemp(opts.Dir, "chronik-bench-")
	if err != nil {
		return nil, err
	}
	// The nodes outlive an interrupted run, so that Close can shut them down gracefully.
	nodes, err := process.NewCluster(context.WithoutCancel(ctx), process.ClusterOptions{
		Binary: opts.Binary, Dir: dir, Nodes: opts.Nodes, Flags: append([]string{"--log-level", "warn"}, opts.Flags...),
	})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	// Recent writes and deletions, such as those of an earlier run, would slow the first fsyncs,
	// because disks discard freed blocks lazily.
	machine.Sync()
	c := &Cluster{nodes: nodes, dir: dir}
	if err := c.Restart(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Restart starts the nodes that are not running and waits until they are ready.
func (c *Cluster) Restart(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	began := time.Now()
	if err := c.nodes.Start(ctx, slices.DeleteFunc(c.nodes.Members(), c.nodes.Running)...); err != nil {
		return err
	}
	c.took = time.Since(began)
	pids := machine.Listeners(c.Bootstrap())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pids = pids
	return nil
}

// Bootstrap returns the Kafka addresses of the nodes.
func (c *Cluster) Bootstrap() []string { return c.nodes.Seeds() }

// Pids returns the process IDs as of the last start.
func (c *Cluster) Pids() []int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pids
}

// Kill sends SIGKILL to the node with the given ID and returns a description for the report.
func (c *Cluster) Kill(_ context.Context, id int32) (string, error) {
	i := c.nodes.ByID(id)
	if i < 0 {
		return "", fmt.Errorf("there is no node %d", id)
	}
	return fmt.Sprintf("kill -9 of node %d of %d", id, c.nodes.Size()), c.nodes.Kill(i)
}

// Took returns how long the last Start or Restart waited for the nodes.
func (c *Cluster) Took() time.Duration { return c.took }

// Close stops the nodes and removes their data. Call it only once.
func (c *Cluster) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopLimit)
	defer cancel()
	var wg sync.WaitGroup
	for _, i := range c.nodes.Members() {
		if c.nodes.Running(i) {
			wg.Go(func() { c.nodes.Stop(ctx, i) }) //nolint:errcheck // a node that does not stop is killed below
		}
	}
	wg.Wait()
	c.nodes.Close()
	return os.RemoveAll(c.dir)
}
