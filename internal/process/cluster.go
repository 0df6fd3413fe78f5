package process

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// startLimit is how long a node may take to become ready or to stop.
const startLimit = 3 * time.Minute

// ClusterOptions configure a [Cluster].
type ClusterOptions struct {
	Binary string // path of the chronik binary
	Dir    string // parent of the nodes' data directories
	Nodes  int    // number of founders, the nodes that form the cluster
	// Flags are additional flags of "chronik start" for every node.
	Flags []string
	// Racks puts each node in its own rack, so that clients can fetch from any follower.
	Racks bool
	// FirstBinary, if set, is used instead of Binary for the first start of each founder.
	FirstBinary string
	// Hosts gives each node its own IP address. If nil, all nodes use free ports of 127.0.0.1.
	Hosts Hosts
}

// Hosts provides a separate host, such as a network namespace, for each node.
type Hosts interface {
	// AddHost creates the host of node i and returns its IP address.
	AddHost(i int) (string, error)
	// Command returns the command line that runs binary on the host of node i.
	Command(i int, binary string) []string
}

// Cluster is a set of node processes on this machine. Methods identify a node by its index, which
// counts from 0 in the order of creation and is unrelated to its node ID. They must not be called
// concurrently, except that different nodes may be stopped in parallel.
type Cluster struct {
	opts  ClusterOptions
	nodes []*member
	ctx   context.Context //nolint:containedctx // the nodes' lifetime
}

// member is one node, running or not.
type member struct {
	name    string // of its data directory and rack
	founder bool   // it is one of the nodes that form the cluster
	gone    bool   // removed from the cluster
	addrs   map[string]string
	dir     string
	id      int32 // node ID; 0 until it was ready once
	wiped   bool  // it has lost its data and may return with another ID
	process *Node
	old     bool // its process runs ClusterOptions.FirstBinary
}

// String names the node as 'chronik cluster status' does, or by its directory until it has an ID.
func (m *member) String() string {
	if m.id == 0 {
		return "the new node in directory " + m.name
	}
	return fmt.Sprintf("node %d", m.id)
}

// listeners are a node's listeners with their default ports, which a node on its own host uses.
var listeners = []struct {
	name string
	port int
}{{"kafka", 9092}, {"admin", 9644}, {"raft", 9192}, {"gossip", 9193}}

// NewCluster assigns addresses and directories to the founders without starting them; see
// [Cluster.Start]. Every node is killed when ctx is canceled.
func NewCluster(ctx context.Context, opts ClusterOptions) (*Cluster, error) {
	c := &Cluster{opts: opts, ctx: ctx}
	for range opts.Nodes {
		if err := c.add(true); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *Cluster) add(founder bool) error {
	m := &member{name: fmt.Sprintf("n%d", len(c.nodes)), founder: founder, addrs: make(map[string]string)}
	m.dir = filepath.Join(c.opts.Dir, m.name)
	host := ""
	if c.opts.Hosts != nil {
		var err error
		if host, err = c.opts.Hosts.AddHost(len(c.nodes)); err != nil {
			return err
		}
	}
	for _, l := range listeners {
		if host != "" {
			m.addrs[l.name] = host + ":" + strconv.Itoa(l.port)
			continue
		}
		addr, err := FreeAddr()
		if err != nil {
			return err
		}
		m.addrs[l.name] = addr
	}
	c.nodes = append(c.nodes, m)
	return nil
}

// flags returns the command line of a node. A single node gets no --join. A node on its own host
// detects its addresses, as it would in production.
func (c *Cluster) flags(m *member) []string {
	flags := []string{"--data-dir", m.dir}
	for _, l := range listeners {
		if c.opts.Hosts == nil || l.name == "admin" || len(c.nodes) == 1 {
			flags = append(flags, "--"+l.name+"-addr", m.addrs[l.name])
		}
	}
	if len(c.nodes) > 1 {
		var join []string
		for _, o := range c.nodes {
			if o.founder {
				join = append(join, o.addrs["gossip"])
			}
		}
		flags = append(flags, "--join", strings.Join(join, ","))
		if m.founder {
			flags = append(flags, "--expect", strconv.Itoa(c.opts.Nodes))
		}
	}
	if c.opts.Racks {
		flags = append(flags, "--rack", m.name)
	}
	return append(flags, c.opts.Flags...)
}

// Add starts a node that joins the cluster, waits until it is ready and returns its index.
func (c *Cluster) Add(ctx context.Context) (int, error) {
	if err := c.add(false); err != nil {
		return 0, err
	}
	i := len(c.nodes) - 1
	return i, c.Start(ctx, i)
}

// Start starts stopped nodes concurrently and waits until they are ready.
func (c *Cluster) Start(ctx context.Context, nodes ...int) error {
	for _, i := range nodes {
		if err := c.Launch(i); err != nil {
			return err
		}
	}
	return c.AwaitReady(ctx, nodes...)
}

// Launch starts a stopped node without waiting for it.
func (c *Cluster) Launch(i int) error {
	m := c.nodes[i]
	binary := c.opts.Binary
	if m.old = c.opts.FirstBinary != "" && m.founder && m.process == nil; m.old {
		binary = c.opts.FirstBinary
	}
	command := []string{binary}
	if c.opts.Hosts != nil {
		command = c.opts.Hosts.Command(i, binary)
	}
	var err error
	m.process, err = Start(c.ctx, Options{Command: command, Flags: c.flags(m)})
	return err
}

// Outdated returns the members that have not been restarted since they ran
// ClusterOptions.FirstBinary.
func (c *Cluster) Outdated() []int {
	return slices.DeleteFunc(c.Members(), func(i int) bool { return !c.nodes[i].old })
}

// Readdress gives a stopped node new Raft and gossip addresses, as on a new machine. Its Kafka and
// admin addresses stay, like a pod's DNS name. A node on its own host keeps all addresses.
func (c *Cluster) Readdress(i int) error {
	if c.opts.Hosts != nil {
		return nil
	}
	for _, listener := range []string{"raft", "gossip"} {
		addr, err := FreeAddr()
		if err != nil {
			return err
		}
		c.nodes[i].addrs[listener] = addr
	}
	return nil
}

// AwaitReady waits until the nodes are ready.
func (c *Cluster) AwaitReady(ctx context.Context, nodes ...int) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for n, i := range nodes {
		wg.Go(func() { errs[n] = c.awaitReady(ctx, c.nodes[i]) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (c *Cluster) awaitReady(ctx context.Context, m *member) error {
	if err := m.process.AwaitReady(ctx); err != nil {
		return fmt.Errorf("%v: %w", m, err)
	}
	if err := m.learn(); err != nil {
		return err
	}
	for _, l := range listeners {
		got := m.process.Fact(l.name)
		if got == "" || got == m.addrs[l.name] {
			continue
		}
		if !slices.ContainsFunc(c.opts.Flags, func(f string) bool { return strings.HasPrefix(f, "--"+l.name+"-addr") }) {
			return fmt.Errorf("%v: its %s address is %s, expected %s", m, l.name, got, m.addrs[l.name])
		}
		m.addrs[l.name] = got // the caller's flags override the assigned address
	}
	return nil
}

// Kill sends SIGKILL to the nodes and waits until they have exited.
func (c *Cluster) Kill(nodes ...int) error {
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup // as close to simultaneous as possible
	for n, i := range nodes {
		wg.Go(func() { errs[n] = c.nodes[i].process.Kill() })
	}
	wg.Wait()
	return c.describe(nodes, errs)
}

// Stop shuts the nodes down gracefully, one after the other.
func (c *Cluster) Stop(ctx context.Context, nodes ...int) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	errs := make([]error, len(nodes))
	for n, i := range nodes {
		errs[n] = c.nodes[i].process.Stop(ctx)
	}
	return c.describe(nodes, errs)
}

func (c *Cluster) describe(nodes []int, errs []error) error {
	for n, i := range nodes {
		if errs[n] != nil {
			errs[n] = fmt.Errorf("%v: %w", c.nodes[i], errs[n])
		}
	}
	return errors.Join(errs...)
}

// Pause suspends a node with SIGSTOP.
func (c *Cluster) Pause(i int) { c.nodes[i].process.Pause() }

// Resume continues a paused node.
func (c *Cluster) Resume(i int) { c.nodes[i].process.Resume() }

// Running reports whether a node's process has been started and has not exited.
func (c *Cluster) Running(i int) bool { return c.nodes[i].running() }

func (m *member) running() bool { return m.process != nil && m.process.Running() }

// Reload makes all running nodes reload their certificates and keys.
func (c *Cluster) Reload() {
	for _, m := range c.nodes {
		if m.running() {
			m.process.Reload()
		}
	}
}

// Size returns how many nodes there are, running or not.
func (c *Cluster) Size() int { return len(c.nodes) }

// ID returns a node's ID, or 0 if it is not known yet.
func (c *Cluster) ID(i int) int32 {
	if c.nodes[i].wiped {
		return 0
	}
	return c.nodes[i].id
}

// LastID is like ID, but returns the previous ID between Forget and Learn.
func (c *Cluster) LastID(i int) int32 { return c.nodes[i].id }

// Forget allows a node that has lost its data to return with another ID. [Cluster.Learn] records
// that ID once the node is ready.
func (c *Cluster) Forget(i int) { c.nodes[i].wiped = true }

// Learn records the ID of a node. It fails if the node is not ready.
func (c *Cluster) Learn(i int) error {
	m := c.nodes[i]
	if m.process.Fact("node_id") == "" {
		return fmt.Errorf("%v is not ready yet", m)
	}
	return m.learn()
}

// learn records the node ID from the ready line.
func (m *member) learn() error {
	id, err := strconv.ParseInt(m.process.Fact("node_id"), 10, 32)
	if err != nil {
		return fmt.Errorf("%v: the ready line has no valid node_id: %w", m, err)
	}
	if m.id != 0 && !m.wiped && m.id != int32(id) {
		return fmt.Errorf("%v restarted with a different node ID, %d", m, id)
	}
	m.id, m.wiped = int32(id), false
	return nil
}

// Dismiss records that a stopped node was removed from the cluster.
func (c *Cluster) Dismiss(i int) { c.nodes[i].gone = true }

// ByID returns the index of the node with the given ID, or -1.
func (c *Cluster) ByID(id int32) int {
	for i := range c.nodes {
		if c.ID(i) == id {
			return i
		}
	}
	return -1
}

// Dir returns a node's data directory.
func (c *Cluster) Dir(i int) string { return c.nodes[i].dir }

// Addr returns the address of one of a node's listeners, such as "kafka".
func (c *Cluster) Addr(i int, listener string) string { return c.nodes[i].addrs[listener] }

// Members returns the indexes of the nodes that have not been removed.
func (c *Cluster) Members() []int {
	var out []int
	for i, m := range c.nodes {
		if !m.gone {
			out = append(out, i)
		}
	}
	return out
}

// Seeds returns the Kafka addresses of the members.
func (c *Cluster) Seeds() []string {
	seeds := make([]string, 0, len(c.nodes))
	for _, i := range c.Members() {
		seeds = append(seeds, c.nodes[i].addrs["kafka"])
	}
	return seeds
}

// Check fails if one of the nodes has exited.
func (c *Cluster) Check(nodes ...int) error {
	for _, i := range nodes {
		if m := c.nodes[i]; !m.process.Running() {
			return fmt.Errorf("%v: %w", m, m.process.Ended())
		}
	}
	return nil
}

// Logs returns the end of each node's log.
func (c *Cluster) Logs() string {
	var b strings.Builder
	for _, m := range c.nodes {
		if m.process != nil {
			fmt.Fprintf(&b, "--- log tail of %v (directory %s), running: %v\n%s\n", m, m.name, m.process.Running(), m.process.Log())
		}
	}
	return b.String()
}

// Close kills all running nodes.
func (c *Cluster) Close() {
	for _, m := range c.nodes {
		if m.running() {
			m.process.Kill() //nolint:errcheck // a stopped node is what is wanted
		}
	}
}
