package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/group"
	"chronik/cmd/chronik/internal/produce"
	"chronik/cmd/chronik/internal/topic"
	"chronik/internal/tier"
	"chronik/wal"
)

// Goal: the program serves what its own command line asks, tells its
// addresses, and keeps everything over a clean restart. Method: 5,000 lines
// through produce, a group and consume, with a restart between.
func TestNodeServesItsCommandLine(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	for _, addr := range []string{n.Fact("kafka"), n.Fact("admin")} {
		_, port, err := net.SplitHostPort(addr)
		require.NoError(t, err)
		require.NotEqual(t, "0", port)
	}
	require.Equal(t, "1", n.Fact("node_id"))
	require.NotEmpty(t, n.Fact("took"))
	status, _ := httpGet(t, "http://"+n.Fact("admin")+"/ready", nil, "")
	require.Equal(t, http.StatusOK, status)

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
	n.stop(t)

	n = startNode(t, dir)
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
	require.NoError(t, n.Signal(syscall.SIGINT))
	require.Zero(t, n.Wait())
	dumped := jsonLines[wal.DumpRecord](t, n.chronik(t, "", "dump", "wal", "--data-dir", dir, "--json").ok(t).out)
	require.Equal(t, "file-start", dumped[0].Kind)
	require.Contains(t, n.chronik(t, "", "dump", "wal", filepath.Join(dir, "wal"), "--entries").ok(t).out, "\n  index=")
}

// Goal: the only output of a node is one line of KEY=VALUE fields, also with named listeners.
func TestReadyLine(t *testing.T) {
	t.Parallel()
	cmd, out := command(t, nil, startArgs(t.TempDir(), "--listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")...), &clitest.SyncBuffer{}
	cmd.Stdout = out
	launch(t, cmd)
	eventually(t, "a line is printed", func() bool { return strings.Contains(out.String(), "\n") })
	require.Regexp(t, `^chronik ready( [A-Za-z_.]+=\S+)+\n$`, out.String())
}

// Goal: a second node on the same directory, or on a taken port, is refused in
// a sentence that says which, and the first one goes on.
func TestNodeRefusesTakenDirectoryAndPorts(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	start := func(dir string, flags ...string) result { return subprocess(t, startArgs(dir, flags...)...) }
	start(dir).fails(t, cli.ExitFailure, "data directory "+dir+" is in use by another process")
	for _, name := range []string{"kafka", "admin"} {
		addr := n.Fact(name)
		_, port, err := net.SplitHostPort(addr)
		require.NoError(t, err)
		start(t.TempDir(), "--"+name+"-addr", addr).fails(t, cli.ExitFailure,
			fmt.Sprintf("--%s-addr %s: port %s is taken by another process", name, addr, port))
	}
	both := start(t.TempDir(), "--kafka-addr", n.Fact("kafka"), "--raft-addr", n.Fact("raft"), "--gossip-addr", n.Fact("gossip"))
	for _, flag := range []string{"--kafka-addr", "--raft-addr", "--gossip-addr"} {
		both.fails(t, cli.ExitFailure, flag)
	}
	if runtime.GOOS == "linux" {
		both.fails(t, cli.ExitFailure, fmt.Sprintf("process %d)", n.Pid()))
	}
	n.chronik(t, "a\n", "produce", "t").ok(t)
	n.stop(t)
}

// Goal: start reads flags, variables and the file, and warns of a variable it
// does not know. Method: the three in one start.
func TestNodeSettings(t *testing.T) {
	t.Parallel()
	config := writeText(t, "default-partitions: 3", "log-format: json", "auto-create-topics: false", "log-level: error")
	environ := []string{"CHRONIK_DEFAULT_PARTITIONS=5", "CHRONIK_AUTO_CREATE_TOPICS=false", "CHRONIK_LOG_LEVEL=info", "CHRONIK_NOT_KNOWN=1"}
	n := launch(t, command(t, environ, startArgs(t.TempDir(), "--config", config, "--auto-create-topics")...)).awaitReady(t)
	n.chronik(t, "a\n", "produce", "made").ok(t)
	require.Equal(t, 5, into[[]topic.Info](t, n.chronik(t, "", "topic", "list", "--json"))[0].Partitions)
	require.Contains(t, n.log.String(), `"variable":"CHRONIK_NOT_KNOWN"`)
	n.stop(t)
	for line := range strings.Lines(n.log.String()) {
		require.True(t, json.Valid([]byte(line)), line)
	}
	bad := writeText(t, "kafka-adr: x")
	subprocess(t, "start", "--config", bad).fails(t, cli.ExitUsage, `config file `+bad+`: line 1: unknown key "kafka-adr"`)
	subprocess(t, "start", "--nope").fails(t, cli.ExitUsage, "unknown flag: --nope (see 'chronik start --help')")
}

// Goal: Ctrl-C on produce reports what is acknowledged, and the exit code says
// that the input was not read to its end.
func TestProduceInterrupted(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir())
	cmd := n.command(t, "produce", "t")
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	producer := launch(t, cmd)
	_, err = stdin.Write([]byte("a\nb\n"))
	require.NoError(t, err)
	eventually(t, "both lines are there", func() bool {
		return n.chronik(t, "", "consume", "t", "--until-end").out == "a\nb\n"
	})
	require.NoError(t, producer.Signal(syscall.SIGINT))
	require.Equal(t, cli.ExitFailure, producer.Wait())
	require.Contains(t, producer.log.String(), "2 records acknowledged, 0 failed")
	require.Contains(t, producer.log.String(), "chronik: interrupted before the end of the input")
}

// Goal: `chronik consume | head -1` ends quietly. Method: a pipe whose reader
// goes after the first line.
func TestConsumeIntoClosedPipe(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := startNode(t, t.TempDir())
	n.chronik(t, lines(5000), "produce", "t").ok(t)
	cmd := n.command(t, "consume", "t", "--from-beginning", "--group", "g")
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	consumer := launch(t, cmd)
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
	require.Zero(t, consumer.Wait())
	require.Empty(t, consumer.log.String())
}

// Goal: a node does not start on damaged data, and its exit code says why.
// Method: flip a byte early in the write-ahead log, which a clean stop has
// declared synced.
func TestNodeRefusesDamagedData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	n.chronik(t, "a\n", "produce", "t").ok(t)
	n.stop(t)
	records := jsonLines[wal.DumpRecord](t, n.chronik(t, "", "dump", "wal", "--data-dir", dir, "--json").ok(t).out)
	damaged := filepath.Join(dir, "wal", records[2].File)
	flipBit(t, damaged, int(records[2].Offset+records[2].Bytes/2))
	r := subprocess(t, startArgs(dir)...)
	r.fails(t, broker.ExitStorage, "storage failure: ")
	require.Contains(t, r.err, filepath.Base(damaged))
	require.Empty(t, r.out)
}

// Goal: the same for a damaged checkpoint, of the metadata and of a data
// shard: one sentence that names the file, no stack trace.
func TestNodeRefusesDamagedCheckpoint(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir)
	n.chronik(t, "a\n", "produce", "t").ok(t)
	n.stop(t)
	for _, shard := range []string{"s1", "s2"} {
		files, err := filepath.Glob(filepath.Join(dir, "replicas", shard, "r1", "checkpoint", "*.full"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		middle := len(readFile(t, files[0])) / 2
		flipBit(t, files[0], middle)
		r := subprocess(t, startArgs(dir)...)
		r.fails(t, broker.ExitStorage, "storage failure: ")
		require.Contains(t, r.err, files[0]+" is corrupt")
		require.NotContains(t, r.err, "goroutine ")
		require.Empty(t, r.out)
		flipBit(t, files[0], middle)
	}
	n = startNode(t, dir)
	require.Equal(t, "a\n", n.chronik(t, "", "consume", "t", "--until-end").ok(t).out)
	n.stop(t)
}

// Goal: a directory of a newer format, or of something else, is refused in a
// sentence.
func TestNodeRefusesForeignDataDirectory(t *testing.T) {
	t.Parallel()
	newer, other := t.TempDir(), t.TempDir()
	writeFile(t, filepath.Join(newer, "node.json"), `{"format":99}`)
	require.NoError(t, os.WriteFile(filepath.Join(other, "thesis.doc"), nil, 0o600))
	subprocess(t, startArgs(newer)...).fails(t, cli.ExitFailure, "is newer than this version supports")
	subprocess(t, startArgs(other)...).fails(t, cli.ExitFailure, "it is not a chronik data directory")
}

// Goal: a node whose log and ready line nobody reads any more serves on, and stops in good
// order. Method: a pipe that is closed after the first line, and records after that.
func TestNodeOutlivesReaderOfItsLog(t *testing.T) {
	t.Parallel()
	read, write, err := os.Pipe()
	require.NoError(t, err)
	n, addr := launchWithOutput(t, write)
	require.NoError(t, write.Close())
	_, err = bufio.NewReaderSize(read, 16).ReadByte()
	require.NoError(t, err)
	require.NoError(t, read.Close())
	eventually(t, "the node takes a record", func() bool { return chronik(t, "a\n", "produce", "t", "-b", addr).code == 0 })
	n.stop(t)
}

// Goal: a start that fails, or is given up, logs no errors of its own making.
func TestFailedStartSaysOneThing(t *testing.T) {
	t.Parallel()
	r := subprocess(t, startArgs(t.TempDir(), "--gossip-keys", "/does/not/exist")...)
	r.fails(t, cli.ExitFailure, "gossip-keys: open /does/not/exist: no such file or directory")
	require.Equal(t, 1, strings.Count(r.err, "\n"), r.err)
}

// Goal: an empty volume that is mounted as the data directory is an empty directory.
func TestNodeStartsOnFreshVolume(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	for range 2 {
		startNode(t, dir).stop(t)
	}
}

// Goal: a signal that comes twice at once, as from timeout(1), which signals a process
// and its group, stops a consumer and a node in good order like a single one.
func TestSignalsInPairsStopInGoodOrder(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := startNode(t, t.TempDir())
	n.chronik(t, lines(5), "produce", "t").ok(t)
	cmd := n.command(t, "consume", "t", "--from-beginning", "--group", "g")
	out := &clitest.SyncBuffer{}
	cmd.Stdout = out
	consumer := launch(t, cmd)
	eventually(t, "all is printed", func() bool { return strings.Count(out.String(), "\n") == 5 })
	require.NoError(t, consumer.Signal(syscall.SIGINT))
	consumer.stop(t)
	d := into[group.Description](t, n.chronik(t, "", "group", "describe", "g", "--json"))
	require.Equal(t, "Empty", d.State)
	require.EqualValues(t, 5, *d.Partitions[0].Committed)

	require.NoError(t, n.Signal(syscall.SIGINT))
	n.stop(t)
	require.Contains(t, n.log.String(), `"message":"stopped"`)
}
