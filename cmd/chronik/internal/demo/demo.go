// Package demo implements "chronik demo", which runs a cluster on one machine.
package demo

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/process"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

const (
	demoNodes = 3
	// demoStartLimit is long enough for a machine that is busy with a build.
	demoStartLimit = 2 * time.Minute
	demoStopLimit  = 20 * time.Second
)

// Command returns the demo command.
func Command() *cobra.Command {
	var dataDir string
	cmd := &cobra.Command{
		Use: "demo", Short: "Run a three-node trial cluster on this machine", GroupID: cli.GroupNode,
		Long: `Run a three-node cluster on this machine and print commands to try. Ctrl-C stops
the cluster and deletes its data. With --data-dir the data is kept, and the next
run with that directory resumes the cluster.

node1 uses the default ports, so other commands need no address. If those ports are
in use, all nodes get other ports and the printed commands include them. Each node
is a separate process: kill one to see the others take over.`,
		Example: `  chronik demo
  chronik demo --data-dir ./trial`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := cli.UntilSignal(cmd.Context())
			defer stop()
			return runDemo(ctx, dataDir, cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "`directory` in which the nodes' data is kept (default: a temporary directory)")
	return cmd
}

// demo is a local cluster.
type demo struct {
	dir     string
	program string
	nodes   []*demoNode
}

type demoNode struct {
	*process.Node
	dir   string
	flags []string
	ports map[string]string // addresses by flag, without the suffix -addr
}

func runDemo(ctx context.Context, dataDir string, in io.Reader, out io.Writer) (err error) {
	d := &demo{dir: dataDir}
	if d.program, err = os.Executable(); err != nil {
		return err
	}
	if d.dir == "" {
		if d.dir, err = os.MkdirTemp("", "chronik-demo-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(d.dir)) }()
	}
	for _, v := range os.Environ() { // settings meant for another node
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, cli.EnvPrefix) {
			os.Unsetenv(name) //nolint:errcheck // it is set
		}
	}
	begin := time.Now()
	// The nodes outlive ctx, so that close can shut them down gracefully.
	running, kill := context.WithCancel(context.WithoutCancel(ctx))
	defer kill()
	defer d.close()
	if err := d.start(ctx, running); err != nil {
		if ctx.Err() != nil {
			return nil // interrupted
		}
		return err
	}
	d.explain(out, time.Since(begin), dataDir == "")
	return d.watch(ctx, running, inputLines(in), out)
}

// start starts the nodes and waits until all serve. They are killed when running is canceled.
func (d *demo) start(ctx, running context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, demoStartLimit)
	defer cancel()
	if err := d.choosePorts(); err != nil {
		return err
	}
	// The cluster assigns IDs in the order of joining, so new nodes start one at a time. Existing
	// nodes start together, because they need a quorum.
	grown := false
	for i, n := range d.nodes {
		_, err := os.Stat(filepath.Join(n.dir, broker.IdentityFile))
		isNew := errors.Is(err, os.ErrNotExist)
		if isNew {
			grown = true
			if err := awaitReady(ctx, d.nodes[:i]); err != nil {
				return err
			}
		}
		if err := d.launch(running, n); err != nil {
			return err
		}
	}
	if err := awaitReady(ctx, d.nodes); err != nil || !grown {
		return err
	}
	return d.awaitReplication(ctx)
}

func awaitReady(ctx context.Context, nodes []*demoNode) error {
	for i, n := range nodes {
		if err := n.AwaitReady(ctx); err != nil {
			return fmt.Errorf("node%d: %w", i+1, err)
		}
	}
	return nil
}

// awaitReplication waits until the cluster, which began as one node, survives the loss of any node.
func (d *demo) awaitReplication(ctx context.Context) error {
	for {
		err := d.checkReplication(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the cluster did not replicate to all nodes: %w", err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// checkReplication returns an error unless every shard has its voters, which is all nodes except
// in data shards with a lower replication factor.
// It bypasses the user's client settings, which are meant for another cluster.
func (d *demo) checkReplication(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+d.nodes[0].ports["admin"]+"/api/v1/cluster", nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var c adminapi.Cluster
	if err := json.NewDecoder(resp.Body).Decode(&c); err != nil || len(c.Shards) == 0 {
		return fmt.Errorf("node1 reported no shards (%s)", resp.Status)
	}
	for _, s := range c.Shards {
		voters := slices.DeleteFunc(s.Replicas, func(r adminapi.Replica) bool { return r.Role != "voter" })
		if len(voters) < s.Factor || s.Kind != "data" && len(voters) < demoNodes {
			return fmt.Errorf("shard %d has %d of %d voters", s.ID, len(voters), demoNodes)
		}
	}
	return nil
}

func (d *demo) launch(running context.Context, n *demoNode) (err error) {
	n.Node, err = process.Start(running, process.Options{Command: []string{d.program}, Flags: n.flags})
	return err
}

// demoPorts are the first node's ports, the defaults. Each further node adds 10000.
var demoPorts = map[string]int{"kafka": 9092, "admin": 9644, "raft": 9192, "gossip": 9193}

// choosePorts gives each node its flags. It takes the first set of ports that are all free.
func (d *demo) choosePorts() error {
	const sets, apart = 50, 10
	for set := range sets {
		d.nodes = nil
		free := true
		for i := range demoNodes {
			n := &demoNode{ports: make(map[string]string)}
			for name, port := range demoPorts {
				n.ports[name] = net.JoinHostPort("127.0.0.1", strconv.Itoa(port+10_000*i+apart*set))
				free = free && isFree(n.ports[name])
			}
			d.nodes = append(d.nodes, n)
		}
		if free {
			d.setFlags()
			return nil
		}
	}
	return fmt.Errorf("no free ports for %d nodes at or above 127.0.0.1:9092", demoNodes)
}

func isFree(addr string) bool {
	ln, err := net.Listen("tcp", addr)
	return err == nil && ln.Close() == nil
}

func (d *demo) setFlags() {
	for i, n := range d.nodes {
		name := "node" + strconv.Itoa(i+1)
		n.dir = filepath.Join(d.dir, name)
		n.flags = []string{"--data-dir", n.dir, "--name", name, "--memory", "512MiB", "--join", d.nodes[0].ports["gossip"]}
		if i == 0 {
			n.flags = append(n.flags, "--expect", "1")
		}
		for name, addr := range n.ports {
			n.flags = append(n.flags, "--"+name+"-addr", addr)
		}
	}
}

// explain prints the commands to try next.
func (d *demo) explain(out io.Writer, took time.Duration, temporary bool) {
	var addrs []string
	for _, n := range d.nodes {
		addrs = append(addrs, n.Fact("kafka"))
	}
	text.Fprintf(out, "three nodes serve Kafka clients at %s (after %v)\n\nin another terminal:\n", strings.Join(addrs, ", "), took.Round(time.Millisecond))
	if first := d.nodes[0]; first.ports["kafka"] != "127.0.0.1:9092" {
		text.Fprintf(out, "  export CHRONIK_BOOTSTRAP=%s CHRONIK_ADMIN=%s\n", first.ports["kafka"], first.ports["admin"])
	}
	program := d.invocation()
	text.Fprintf(out, `  echo hello | %[1]s produce greetings
  %[1]s consume greetings --from-beginning
  %[1]s cluster status
  kill -9 %[2]d    # node3; nothing is lost, and the others take over
`, program, d.nodes[2].Pid())
	if temporary {
		fmt.Fprintln(out, "\nCtrl-C stops the cluster and deletes its data")
	} else {
		text.Fprintf(out, "\nCtrl-C stops the cluster; its data stays in %s\n", d.dir)
	}
}

// invocation returns the command with which the user runs this binary.
func (d *demo) invocation() string {
	if found, err := exec.LookPath("chronik"); err == nil && sameFile(found, d.program) {
		return "chronik"
	}
	if _, err := os.Stat("cmd/chronik"); err == nil && strings.Contains(d.program, "go-build") {
		return "go run ./cmd/chronik"
	}
	return d.program
}

func sameFile(a, b string) bool {
	one, err := os.Stat(a)
	other, otherErr := os.Stat(b)
	return err == nil && otherErr == nil && os.SameFile(one, other)
}

// watch reports nodes that exit and restarts them at each input line, until ctx is canceled.
func (d *demo) watch(ctx, running context.Context, lines <-chan struct{}, out io.Writer) error {
	ended := make(chan int)
	await := func(i int) {
		select {
		case <-d.nodes[i].Exited():
			select {
			case ended <- i:
			case <-ctx.Done():
			}
		case <-ctx.Done():
		}
	}
	for i := range d.nodes {
		go await(i)
	}
	for {
		select {
		case i := <-ended:
			fmt.Fprintf(out, "node%d has exited; press Enter to restart it\n", i+1)
		case <-lines:
			for i, n := range d.nodes {
				if n.Running() {
					continue
				}
				if err := d.launch(running, n); err != nil {
					return err
				}
				go await(i)
				if n.AwaitReady(ctx) == nil { // otherwise it exited, or the demo is stopping
					fmt.Fprintf(out, "node%d serves again, as process %d\n", i+1, n.Pid())
				}
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// inputLines signals each input line. Its goroutine runs until in is closed or the process exits.
func inputLines(in io.Reader) <-chan struct{} {
	lines := make(chan struct{})
	go func() {
		for s := bufio.NewScanner(in); s.Scan(); {
			lines <- struct{}{}
		}
	}()
	return lines
}

// close shuts the running nodes down, and kills those that do not stop in time.
func (d *demo) close() {
	ctx, cancel := context.WithTimeout(context.Background(), demoStopLimit)
	defer cancel()
	var all sync.WaitGroup
	for _, n := range d.nodes {
		if n.Node != nil && n.Running() {
			all.Go(func() {
				if n.Stop(ctx) != nil && n.Running() {
					n.Kill() //nolint:errcheck // how it ended does not matter any more
				}
			})
		}
	}
	all.Wait()
}
