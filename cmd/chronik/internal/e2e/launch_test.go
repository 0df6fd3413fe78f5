package e2e

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
	"chronik/cmd/chronik/internal/root"
	"chronik/internal/process"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// asProgram is the variable that makes the test binary the program itself: what tests start
// needs no build of its own.
const asProgram = "TEST_BINARY_IS_CHRONIK"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		root.Main()
	}
	// A command without an address must not use the developer's selected profile.
	home, err := os.MkdirTemp("", "chronik-home")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(home)
	variable := "XDG_CONFIG_HOME"
	if runtime.GOOS == "darwin" {
		variable = "HOME"
	}
	os.Setenv(variable, home)
	m.Run()
}

// command returns the program with arguments, without CHRONIK_ variables other than those
// given.
func command(t *testing.T, environ []string, args ...string) *exec.Cmd {
	t.Helper()
	path, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), path, args...)
	cmd.Env = []string{asProgram + "=1"}
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, cli.EnvPrefix) {
			cmd.Env = append(cmd.Env, v)
		}
	}
	cmd.Env = append(cmd.Env, environ...)
	return cmd
}

func runCommand(t *testing.T, cmd *exec.Cmd, in string) result {
	t.Helper()
	var out, errOut bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(in), &out, &errOut
	err := cmd.Start()
	if err == nil {
		hangs := time.AfterFunc(tier.Timeout, func() { _ = cmd.Process.Signal(syscall.SIGQUIT) }) // it prints where
		err = cmd.Wait()
		hangs.Stop()
	}
	if _, ok := errors.AsType[*exec.ExitError](err); !ok {
		require.NoError(t, err)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), errOut.String()}
}

// subprocess runs a command line in a process of its own.
func subprocess(t *testing.T, args ...string) result {
	t.Helper()
	return runCommand(t, command(t, nil, args...), "")
}

// freeAddr returns an address for a node that others are told before it runs.
func freeAddr(t *testing.T) string {
	t.Helper()
	addr, err := process.FreeAddr()
	require.NoError(t, err)
	return addr
}

// startArgs returns the command line of a node on free ports. Flags override the addresses.
func startArgs(dir string, flags ...string) []string {
	return append([]string{"start", "--data-dir", dir, "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0"}, flags...)
}

// node is a background process: a node, or a client such as a consumer.
type node struct {
	*process.Node
	log *clitest.SyncBuffer // all of stderr, unless the command has redirected it
}

// launch starts cmd without waiting for it. The process is killed when the test ends.
func launch(t *testing.T, cmd *exec.Cmd) *node {
	t.Helper()
	log := &clitest.SyncBuffer{}
	if cmd.Stderr == nil {
		cmd.Stderr = log
	}
	started, err := process.StartCommand(cmd)
	require.NoError(t, err)
	t.Cleanup(func() {
		started.Wait()
		if t.Failed() {
			t.Logf("log of chronik %s:\n%s", cmd.Args[1], log)
		}
	})
	return &node{started, log}
}

// startNode starts a node on free ports and waits until it is ready.
func startNode(t *testing.T, dir string, flags ...string) *node {
	t.Helper()
	return launch(t, command(t, nil, startArgs(dir, flags...)...)).awaitReady(t)
}

func (n *node) awaitReady(t *testing.T) *node {
	t.Helper()
	require.NoError(t, n.AwaitReady(t.Context()))
	return n
}

// awaitLog waits until the log contains text.
func (n *node) awaitLog(t *testing.T, text string) {
	t.Helper()
	eventually(t, "the log has "+text, func() bool { return strings.Contains(n.log.String(), text) })
}

// stop sends SIGTERM and requires exit code 0.
func (n *node) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, n.Signal(syscall.SIGTERM))
	require.Zero(t, n.Wait())
}

// command returns a command that uses the node's Kafka listener.
func (n *node) command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	return command(t, []string{"CHRONIK_BOOTSTRAP=" + n.Fact("kafka")}, args...)
}

// chronik runs a client command against the node.
func (n *node) chronik(t *testing.T, in string, args ...string) result {
	t.Helper()
	return runCommand(t, n.command(t, args...), in)
}

// admin runs a command against the node's admin API.
func (n *node) admin(t *testing.T, args ...string) result {
	t.Helper()
	return runCommand(t, command(t, []string{"CHRONIK_ADMIN=" + n.Fact("admin")}, args...), "")
}

// clusterStatus returns the node's view of the cluster, which is empty if the command fails.
func (n *node) clusterStatus(t *testing.T) (status adminapi.Cluster) {
	t.Helper()
	if r := n.admin(t, "cluster", "status", "--json"); r.code == 0 {
		status = into[adminapi.Cluster](t, r)
	}
	return status
}

// trio is three nodes that form a cluster, with directories and fixed gossip addresses.
type trio struct {
	t            *testing.T
	flags        []string
	dirs, gossip [3]string
	nodes        [3]*node
}

func startTrio(t *testing.T, flags ...string) *trio {
	t.Helper()
	c := &trio{t: t, flags: flags}
	for i := range c.dirs {
		c.dirs[i], c.gossip[i] = t.TempDir(), freeAddr(t)
	}
	c.start(0, 1, 2)
	return c
}

// start launches all the nodes before it waits for them, because they need each other.
func (c *trio) start(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		args := startArgs(c.dirs[i], "--expect", "3", "--join", strings.Join(c.gossip[:], ","), "--gossip-addr", c.gossip[i])
		c.nodes[i] = launch(c.t, command(c.t, nil, append(args, c.flags...)...))
	}
	for _, i := range nodes {
		c.nodes[i].awaitReady(c.t)
	}
}

// add starts a new node that joins the cluster.
func (c *trio) add() *node {
	c.t.Helper()
	return startNode(c.t, c.t.TempDir(), append([]string{"--join", strings.Join(c.gossip[:], ",")}, c.flags...)...)
}
