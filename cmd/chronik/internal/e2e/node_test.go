package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/group"
	"chronik/cmd/chronik/internal/produce"
	"chronik/cmd/chronik/internal/root"
	"chronik/cmd/chronik/internal/topic"
	"chronik/internal/tier"
	"chronik/wal"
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

// node is a running program.
type node struct {
	cmd   *exec.Cmd
	ready map[string]string // fields of the ready line
	log   *clitest.SyncBuffer
}

var readyLine = regexp.MustCompile(`^chronik ready( [A-Za-z_.]+=\S+)+$`)

// startNode starts the program on free ports and waits for the ready line.
func startNode(t *testing.T, dir string, environ []string, args ...string) *node {
	t.Helper()
	args = append([]string{"start", "--data-dir", dir, "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0"}, args...)
	n := &node{cmd: command(t, environ, args...), ready: make(map[string]string), log: &clitest.SyncBuffer{}}
	n.cmd.Stderr = n.log
	out, err := n.cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, n.cmd.Start())
	t.Cleanup(func() {
		n.cmd.Process.Kill() // it may have ended
		n.cmd.Wait()         // it may have been waited for
		if t.Failed() {
			t.Logf("log of the node:\n%s", n.log)
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err, "no ready line; log:\n%s", n.log)
	line = strings.TrimSpace(line)
	require.Regexp(t, readyLine, line)
	for _, field := range strings.Fields(line)[2:] {
		k, v, _ := strings.Cut(field, "=")
		n.ready[k] = v
	}
	return n
}

// stop sends a signal and returns the exit code.
func (n *node) stop(t *testing.T, s os.Signal) int {
	t.Helper()
	require.NoError(t, n.cmd.Process.Signal(s))
	err := n.cmd.Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	require.NoError(t, err)
	return 0
}

// chronik runs a client command against the node.
func (n *node) chronik(t *testing.T, in string, args ...string) result {
	t.Helper()
	cmd := command(t, []string{"CHRONIK_BOOTSTRAP=" + n.ready["kafka"]}, args...)
	return runCommand(t, cmd, in)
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

// Goal: the program serves what its own command line asks, tells its
// addresses, and keeps everything over a clean restart. Method: 5,000 lines
// through produce, a group and consume, with a restart between.
func TestNodeServesItsCommandLine(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, nil)
	for _, addr := range []string{n.ready["kafka"], n.ready["admin"]} {
		_, port, err := net.SplitHostPort(addr)
		require.NoError(t, err)
		require.NotEqual(t, "0", port)
	}
	require.Equal(t, "1", n.ready["node_id"])
	require.NotEmpty(t, n.ready["took"])
	resp, err := http.Get("http://" + n.ready["admin"] + "/ready")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)

	n.chronik(t, "", "topic", "create", "orders", "-p", "4").ok(t)
	n.chronik(t, "", "topic", "create", "orders").fails(t, cli.ExitFailure, `topic "orders" already exists`)
	n.chronik(t, "", "topic", "create", "bad/name").fails(t, cli.ExitFailure, "(INVALID_TOPIC_EXCEPTION)")
	var keyed strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&keyed, "k%d\t%d\n", i%100, i)
	}
	s := into[produce.Summary](t, n.chronik(t, keyed.String(), "produce", "orders", "-k", `\t`, "-z", "lz4", "--json"))
	require.Equal(t, int64(5000), s.Acknowledged)
	require.Equal(t, 2000, strings.Count(n.chronik(t, "", "consume", "orders", "-g", "g", "--from-beginning", "-n", "2000").ok(t).out, "\n"))
	require.Zero(t, n.stop(t, syscall.SIGTERM))

	n = startNode(t, dir, nil)
	require.Equal(t, 3000, strings.Count(n.chronik(t, "", "consume", "orders", "-g", "g", "--until-end").ok(t).out, "\n"))
	last := make(map[string]int)
	records := jsonLines[consume.Record](t, n.chronik(t, "", "consume", "orders", "--until-end", "--json").ok(t).out)
	require.Len(t, records, 5000)
	for _, r := range records {
		var value int
		require.NoError(t, json.Unmarshal([]byte(*r.Value), &value))
		if before, ok := last[*r.Key]; ok {
			require.Equal(t, before+100, value, "key %s", *r.Key)
		}
		last[*r.Key] = value
	}
	d := into[group.Description](t, n.chronik(t, "", "group", "describe", "g", "--json"))
	require.Zero(t, d.TotalLag)
	require.Equal(t, "orders", into[[]topic.Info](t, n.chronik(t, "", "topic", "list", "--json"))[0].Name)
	n.chronik(t, "", "topic", "delete", "orders", "--yes").ok(t)
	n.chronik(t, "", "consume", "orders", "--until-end").fails(t, cli.ExitFailure, `topic "orders" does not exist`)
	require.Zero(t, n.stop(t, os.Interrupt))
	dumped := jsonLines[wal.DumpRecord](t, n.chronik(t, "", "dump", "wal", "--data-dir", dir, "--json").ok(t).out)
	require.Equal(t, "file-start", dumped[0].Kind)
	require.Contains(t, n.chronik(t, "", "dump", "wal", filepath.Join(dir, "wal"), "--entries").ok(t).out, "\n  index=")
}

// Goal: a second node on the same directory, or on a taken port, is refused in
// a sentence that says which, and the first one goes on.
func TestNodeRefusesTakenDirectoryAndPorts(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, nil)
	free := []string{"--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0"}
	start := func(dir string, flags ...string) result {
		return runCommand(t, command(t, nil, append(append([]string{"start", "--data-dir", dir}, free...), flags...)...), "")
	}
	start(dir).fails(t, cli.ExitFailure, "data directory "+dir+" is in use by another process")
	for _, name := range []string{"kafka", "admin"} {
		addr := n.ready[name]
		_, port, err := net.SplitHostPort(addr)
		require.NoError(t, err)
		start(t.TempDir(), "--"+name+"-addr", addr).fails(t, cli.ExitFailure,
			fmt.Sprintf("--%s-addr %s: port %s is taken by another process", name, addr, port))
	}
	both := start(t.TempDir(), "--kafka-addr", n.ready["kafka"], "--raft-addr", n.ready["raft"], "--gossip-addr", n.ready["gossip"])
	for _, flag := range []string{"--kafka-addr", "--raft-addr", "--gossip-addr"} {
		both.fails(t, cli.ExitFailure, flag)
	}
	if runtime.GOOS == "linux" {
		both.fails(t, cli.ExitFailure, fmt.Sprintf("process %d)", n.cmd.Process.Pid))
	}
	n.chronik(t, "a\n", "produce", "t").ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
}

// Goal: start reads flags, variables and the file, and warns of a variable it
// does not know. Method: the three in one start.
func TestNodeSettings(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "chronik.yaml")
	require.NoError(t, os.WriteFile(config, []byte("default-partitions: 3\nlog-format: json\nauto-create-topics: false\nlog-level: error\n"), 0o600))
	environ := []string{"CHRONIK_DEFAULT_PARTITIONS=5", "CHRONIK_AUTO_CREATE_TOPICS=false", "CHRONIK_LOG_LEVEL=info", "CHRONIK_NOT_KNOWN=1"}
	n := startNode(t, t.TempDir(), environ, "--config", config, "--auto-create-topics")
	n.chronik(t, "a\n", "produce", "made").ok(t)
	require.Equal(t, 5, into[[]topic.Info](t, n.chronik(t, "", "topic", "list", "--json"))[0].Partitions)
	require.Contains(t, n.log.String(), `"variable":"CHRONIK_NOT_KNOWN"`)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	for line := range strings.Lines(n.log.String()) {
		require.True(t, json.Valid([]byte(line)), line)
	}
	bad := filepath.Join(t.TempDir(), "bad.yaml")
	require.NoError(t, os.WriteFile(bad, []byte("kafka-adr: x\n"), 0o600))
	runCommand(t, command(t, nil, "start", "--config", bad), "").fails(t, cli.ExitUsage, `config file `+bad+`: line 1: unknown key "kafka-adr"`)
	runCommand(t, command(t, nil, "start", "--nope"), "").fails(t, cli.ExitUsage, "unknown flag: --nope (see 'chronik start --help')")
}

// Goal: Ctrl-C on produce reports what is acknowledged, and the exit code says
// that the input was not read to its end.
func TestProduceInterrupted(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir(), nil)
	cmd := command(t, []string{"CHRONIK_BOOTSTRAP=" + n.ready["kafka"]}, "produce", "t")
	in, feed := io.Pipe()
	defer in.Close()
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	errOut := &clitest.SyncBuffer{}
	cmd.Stderr = errOut
	require.NoError(t, cmd.Start())
	go io.Copy(stdin, in) // ends with the process
	_, err = feed.Write([]byte("a\nb\n"))
	require.NoError(t, err)
	eventually(t, "both lines are there", func() bool {
		return n.chronik(t, "", "consume", "t", "--until-end").out == "a\nb\n"
	})
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Error(t, cmd.Wait())
	require.Equal(t, cli.ExitFailure, cmd.ProcessState.ExitCode())
	require.Contains(t, errOut.String(), "2 records acknowledged, 0 failed")
	require.Contains(t, errOut.String(), "chronik: interrupted before the end of the input")
}

// Goal: `chronik consume | head -1` ends quietly. Method: a pipe whose reader
// goes after the first line.
func TestConsumeIntoClosedPipe(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := startNode(t, t.TempDir(), nil)
	n.chronik(t, lines(5000), "produce", "t").ok(t)
	cmd := command(t, []string{"CHRONIK_BOOTSTRAP=" + n.ready["kafka"]}, "consume", "t", "--from-beginning", "--group", "g")
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	errOut := &clitest.SyncBuffer{}
	cmd.Stderr = errOut
	require.NoError(t, cmd.Start())
	line, err := bufio.NewReaderSize(out, 16).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "1\n", line)
	require.NoError(t, out.Close())
	for i := range 20 { // whatever was in the pipe, something comes after it
		n.chronik(t, lines(5000), "produce", "t").ok(t)
		if d := into[group.Description](t, n.chronik(t, "", "group", "describe", "g", "--json")); d.State == "Empty" {
			break
		}
		require.Less(t, i, 19, "the member does not leave")
	}
	require.NoError(t, cmd.Wait())
	require.Empty(t, errOut.String())
}

// Goal: a node does not start on damaged data, and its exit code says why.
// Method: flip a byte early in the write-ahead log, which a clean stop has
// declared synced.
func TestNodeRefusesDamagedData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, nil)
	n.chronik(t, "a\n", "produce", "t").ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	records := jsonLines[wal.DumpRecord](t, n.chronik(t, "", "dump", "wal", "--data-dir", dir, "--json").ok(t).out)
	damaged := filepath.Join(dir, "wal", records[2].File)
	raw, err := os.ReadFile(damaged)
	require.NoError(t, err)
	raw[records[2].Offset+records[2].Bytes/2] ^= 1
	require.NoError(t, os.WriteFile(damaged, raw, 0o600))
	r := runCommand(t, command(t, nil, "start", "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0", "--data-dir", dir), "")
	r.fails(t, broker.ExitStorage, "storage failure: ")
	require.Contains(t, r.err, filepath.Base(damaged))
	require.Empty(t, r.out)
}

// Goal: the same for a damaged checkpoint, of the metadata and of a data
// shard: one sentence that names the file, no stack trace.
func TestNodeRefusesDamagedCheckpoint(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, nil)
	n.chronik(t, "a\n", "produce", "t").ok(t)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	for _, shard := range []string{"s1", "s2"} {
		files, err := filepath.Glob(filepath.Join(dir, "replicas", shard, "r1", "checkpoint", "*.full"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		whole, err := os.ReadFile(files[0])
		require.NoError(t, err)
		damaged := bytes.Clone(whole)
		damaged[len(damaged)/2] ^= 1
		require.NoError(t, os.WriteFile(files[0], damaged, 0o600))
		r := runCommand(t, command(t, nil, "start", "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0", "--data-dir", dir), "")
		r.fails(t, broker.ExitStorage, "storage failure: ")
		require.Contains(t, r.err, files[0]+" is corrupt")
		require.NotContains(t, r.err, "goroutine ")
		require.Empty(t, r.out)
		require.NoError(t, os.WriteFile(files[0], whole, 0o600))
	}
	n = startNode(t, dir, nil)
	require.Equal(t, "a\n", n.chronik(t, "", "consume", "t", "--until-end").ok(t).out)
	require.Zero(t, n.stop(t, syscall.SIGTERM))
}

// Goal: a directory of a newer format, or of something else, is refused in a
// sentence.
func TestNodeRefusesForeignDataDirectory(t *testing.T) {
	t.Parallel()
	newer, other := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(newer, "node.json"), []byte(`{"format":99}`), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(other, "thesis.doc"), nil, 0o600))
	flags := []string{"start", "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0", "--data-dir"}
	runCommand(t, command(t, nil, append(flags, newer)...), "").fails(t, cli.ExitFailure, "is newer than this version supports")
	runCommand(t, command(t, nil, append(flags, other)...), "").fails(t, cli.ExitFailure, "it is not a chronik data directory")
}

// Goal: a node whose log and ready line nobody reads any more serves on, and stops in good
// order. Method: a pipe that is closed after the first line, and records after that.
func TestNodeOutlivesReaderOfItsLog(t *testing.T) {
	t.Parallel()
	read, write, err := os.Pipe()
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0") // a port that is free
	require.NoError(t, err)
	addr := listener.Addr().String()
	require.NoError(t, listener.Close())
	n := &node{cmd: command(t, nil, "start", "--kafka-addr", addr, "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0", "--data-dir", t.TempDir())}
	n.ready = map[string]string{"kafka": addr}
	n.cmd.Stdout, n.cmd.Stderr = write, write
	require.NoError(t, n.cmd.Start())
	require.NoError(t, write.Close())
	_, err = bufio.NewReaderSize(read, 16).ReadByte()
	require.NoError(t, err)
	require.NoError(t, read.Close())
	eventually(t, "the node takes a record", func() bool { return n.chronik(t, "a\n", "produce", "t").code == 0 })
	require.Zero(t, n.stop(t, syscall.SIGTERM))
}

// Goal: a start that fails, or is given up, logs no errors of its own making.
func TestFailedStartSaysOneThing(t *testing.T) {
	t.Parallel()
	r := runCommand(t, command(t, nil, "start", "--kafka-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0",
		"--data-dir", t.TempDir(), "--gossip-keys", "/does/not/exist"), "")
	r.fails(t, cli.ExitFailure, "gossip-keys: open /does/not/exist: no such file or directory")
	require.Equal(t, 1, strings.Count(r.err, "\n"), r.err)
}

// Goal: an empty volume that is mounted as the data directory is an empty directory.
func TestNodeStartsOnFreshVolume(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	for range 2 {
		require.Zero(t, startNode(t, dir, nil).stop(t, syscall.SIGTERM))
	}
}

// Goal: a signal that comes twice at once, as from timeout(1), which signals a process
// and its group, stops a consumer and a node in good order like a single one.
func TestSignalsInPairsStopInGoodOrder(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := startNode(t, t.TempDir(), nil)
	n.chronik(t, lines(5), "produce", "t").ok(t)
	cmd := command(t, []string{"CHRONIK_BOOTSTRAP=" + n.ready["kafka"]}, "consume", "t", "--from-beginning", "--group", "g")
	out := &clitest.SyncBuffer{}
	cmd.Stdout = out
	require.NoError(t, cmd.Start())
	eventually(t, "all is printed", func() bool { return strings.Count(out.String(), "\n") == 5 })
	consumer := &node{cmd: cmd}
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Zero(t, consumer.stop(t, syscall.SIGTERM))
	d := into[group.Description](t, n.chronik(t, "", "group", "describe", "g", "--json"))
	require.Equal(t, "Empty", d.State)
	require.EqualValues(t, 5, *d.Partitions[0].Committed)

	require.NoError(t, n.cmd.Process.Signal(os.Interrupt))
	require.Zero(t, n.stop(t, syscall.SIGTERM))
	require.Contains(t, n.log.String(), `"message":"stopped"`)
}
