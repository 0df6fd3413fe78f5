package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/bench"
	"chronik/bench/report"
	"chronik/internal/tier"
)

func TestKafkaProperties(t *testing.T) {
	text := kafkaProperties(1, []string{"127.0.0.1:1", "127.0.0.1:2"}, []string{"127.0.0.1:3", "127.0.0.1:4"}, "/data", map[string]string{"log.flush.interval.messages": "1"}, nil)
	for _, line := range []string{
		"node.id=2", "listeners=PLAINTEXT://127.0.0.1:2,CONTROLLER://127.0.0.1:4", "controller.quorum.voters=1@127.0.0.1:3,2@127.0.0.1:4",
		"log.dirs=/data", "log.flush.interval.messages=1", "num.io.threads=8",
	} {
		require.Contains(t, strings.Split(text, "\n"), line)
	}
	require.NotContains(t, kafkaShipped, "log.flush.interval.messages", "what ships is not changed")
}

func TestJetStreamConfig(t *testing.T) {
	one := jetStreamConfig(0, []string{"127.0.0.1:1"}, []string{"127.0.0.1:2"}, "/data")
	require.Contains(t, one, `store_dir: "/data", sync_interval: always`)
	require.NotContains(t, one, "cluster")
	three := jetStreamConfig(1, []string{"a:1", "b:1", "c:1"}, []string{"a:2", "b:2", "c:2"}, "/data")
	require.Contains(t, three, `cluster { name: bench, listen: "b:2", routes: ["nats://a:2", "nats://b:2", "nats://c:2"] }`)
}

// Goal: a peer's processes, with their children, are gone after close, and so
// are their files; also of one that does not end when asked to.
func TestDaemonsAreStopped(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	ds := &daemons{dir: filepath.Join(dir, "data")}
	require.NoError(t, os.Mkdir(ds.dir, 0o700))
	d, err := startDaemon(ds.dir, "x", "sh", "-c", "echo up; sleep 600 & wait")
	require.NoError(t, err)
	ds.all = append(ds.all, d)
	require.Equal(t, []int{d.pid()}, ds.pids())
	require.NoError(t, ds.await(t.Context(), func(context.Context) error {
		raw, err := os.ReadFile(d.log)
		if err == nil && !strings.Contains(string(raw), "up") {
			err = errors.New("not yet")
		}
		return err
	}))
	require.NoError(t, ds.close())
	require.NoDirExists(t, ds.dir)
	for deadline := time.Now().Add(30 * time.Second); syscall.Kill(-d.pid(), 0) == nil; { // the child is init's to reap
		require.True(t, time.Now().Before(deadline), "the group is still there")
		time.Sleep(5 * time.Millisecond)
	}
}

// Goal: a peer that ends before it is ready is reported with its own words.
func TestDaemonThatEnds(t *testing.T) {
	ds := &daemons{dir: t.TempDir()}
	d, err := startDaemon(ds.dir, "x", "sh", "-c", "echo the port is taken; exit 1")
	require.NoError(t, err)
	ds.all = append(ds.all, d)
	err = ds.await(t.Context(), func(context.Context) error { return errors.New("refused") })
	require.ErrorContains(t, err, "the port is taken")
	require.NoError(t, ds.close())
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("interrupted"))
	require.ErrorContains(t, (&daemons{}).await(ctx, func(context.Context) error { return errors.New("refused") }), "interrupted")
}

func TestChoose(t *testing.T) {
	o := options{rounds: 1, nodes: "1,3", jobs: "produce-16,consume", only: "chronik", rate: 1000, duration: time.Second}
	picked, sizes, err := o.choose()
	require.NoError(t, err)
	require.Equal(t, []int{1, 3}, sizes)
	require.Len(t, picked, 2)
	require.True(t, o.wants("chronik"))
	require.False(t, o.wants("kafka"))
	for want, change := range map[string]func(*options){
		`-jobs "x"`:  func(o *options) { o.jobs = "x" },
		`-only "x"`:  func(o *options) { o.only = "x" },
		`-nodes "2"`: func(o *options) { o.nodes = "2" },
		"-rounds":    func(o *options) { o.rounds = 0 },
	} {
		wrong := o
		change(&wrong)
		_, _, err := wrong.choose()
		require.ErrorContains(t, err, want)
	}
	for _, j := range jobs(o) {
		j.cfg.Bootstrap = []string{"x:1"}
		require.NoError(t, j.cfg.Validate(), j.name)
	}
}

func fakeSystem(name string, rates ...float64) system {
	n := -1
	return system{
		name: name, software: name + " 1.0", nodes: 1, unfair: []string{"it is imagined"},
		start: func(context.Context) (*server, error) {
			return &server{pids: func() []int { return nil }, close: func() error { return nil }}, nil
		},
		load: func(context.Context, *server, job) (report.Result, error) {
			if n++; n >= len(rates) {
				return report.Result{}, errors.New("it fell over")
			}
			return report.Result{
				RecordsPerSecond: rates[n], Latency: report.Latency{P50: 1e6 / rates[n], P99: 2e6 / rates[n]}, Server: &report.Usage{CPUPerMillion: 1e4 / rates[n]},
				Reads: &report.Reads{RecordsPerSecond: 10 * rates[n]}, CatchUp: &report.CatchUp{P99Ratio: 4e3 / rates[n]},
			}, nil
		},
	}
}

// Goal: the table has medians over the rounds and says how many times better
// Chronik is; failures stand in the results and end the program with an error.
func TestTable(t *testing.T) {
	systems := []system{fakeSystem("chronik", 3000, 1000, 2000), fakeSystem("kafka", 500, 1000), fakeSystem("jetstream")}
	r := newResults(options{rounds: 3}, systems)
	picked := []job{{name: "produce-16", nodes: []int{1}, jetStream: true, cfg: bench.Defaults(bench.Produce)}, {name: "three", nodes: []int{3}, jetStream: true}}
	for round := range 3 {
		for _, s := range systems {
			require.NoError(t, r.measure(t.Context(), s, picked, round))
		}
	}
	table := r.table()
	require.Contains(t, table, "| nodes | workload | | chronik | kafka | jetstream |\n|--|--|--|--|--|--|\n")
	require.Contains(t, table, "| 1 | produce-16 | records/s | 2,000 | 500 (4.00) | failed |")
	require.Contains(t, table, "| 1 | produce-16 | server s/M | 5.00 | 10.00 (2.00) | failed |")
	require.Contains(t, table, "* kafka (kafka 1.0): it is imagined.")
	require.NotContains(t, table, "three")
	require.ErrorContains(t, r.failed(), "produce-16 on kafka, 1 node(s), round 2: it fell over")
	dir := t.TempDir()
	require.NoError(t, r.write(dir))
	files, err := filepath.Glob(filepath.Join(dir, "peers-*"))
	require.NoError(t, err)
	require.Len(t, files, 2)
	raw, err := os.ReadFile(files[0])
	require.NoError(t, err)
	var back results
	require.NoError(t, json.Unmarshal(raw, &back))
	require.Len(t, back.Runs, 9)
	require.Positive(t, back.Machine.Cores)
}

// Goal: each job is shown by what it is about: a catch-up by how fast the
// reader was and what it did to the producers, not by their fixed rate.
func TestTableOfEachJob(t *testing.T) {
	systems := []system{fakeSystem("chronik", 1000, 1000), fakeSystem("kafka", 500, 500)}
	r := newResults(options{rounds: 1}, systems)
	picked := []job{{name: "catch-up", nodes: []int{1}, jetStream: true}, {name: "end-to-end", nodes: []int{1}, jetStream: true}}
	require.NoError(t, r.round(t.Context(), systems, picked, 1))
	table := r.table()
	for _, row := range []string{
		"| 1 | catch-up | records/s read by lagging consumers | 10,000 | 5,000 (2.00) |",
		"| 1 | catch-up | producers' p99 meanwhile, times that before | 4.00 | 8.00 (2.00) |",
		"| 1 | end-to-end | records/s, the same for all | 1,000 | 500 |",
		"| 1 | end-to-end | p50 ms | 1000 | 2000 (2.00) |",
		"| 1 | end-to-end | p99 ms | 2000 | 4000 (2.00) |",
		"| 1 | end-to-end | server s/M | 10.00 | 20.00 (2.00) |",
	} {
		require.Contains(t, table, row+"\n")
	}
	require.NotContains(t, table, "| 1 | catch-up | records/s |")
	for _, j := range jobs(options{}) {
		require.NotEmpty(t, figuresOf[j.name], j.name)
	}
}

// Goal: jobs at a rate have a part of what the slowest system of that size that
// runs them did at full load in the same round, so they come after it on all;
// without a full load they have the rate of the flag.
func TestRatesFollowTheSlowestSystem(t *testing.T) {
	r := newResults(options{rounds: 2}, nil)
	done := func(nodes, round int, rate float64, load func(context.Context, *server, job) (report.Result, error)) {
		r.add(system{nodes: nodes, load: load}, job{name: fullLoad}, round, report.Result{RecordsPerSecond: rate}, nil)
	}
	s := fakeSystem("x")
	done(1, 1, 8000, nil)
	done(1, 1, 3001, nil)
	done(3, 1, 200, nil)
	done(1, 2, 100, nil)
	done(1, 1, 10, s.load)
	r.add(system{nodes: 1}, job{name: fullLoad}, 1, report.Result{}, errors.New("it fell over"))
	var ran []string
	s.load = func(_ context.Context, _ *server, j job) (report.Result, error) {
		ran = append(ran, fmt.Sprint(j.name, " ", j.cfg.Rate))
		return report.Result{}, nil
	}
	picked := []job{
		{name: "half", nodes: []int{1}, jetStream: true, share: 0.5, cfg: bench.Config{Rate: 7}},
		{name: "fixed", nodes: []int{1}, jetStream: true, cfg: bench.Config{Rate: 7}},
	}
	for round := range 3 {
		require.NoError(t, r.round(t.Context(), []system{s}, picked, round+1))
	}
	require.Equal(t, []string{"fixed 7", "half 1501", "fixed 7", "half 50", "fixed 7", "half 7"}, ran)
}

// Goal: the results hold all settings of servers and load, and none that did
// not apply. A system is not started for nothing.
func TestSettingsAreWritten(t *testing.T) {
	s := fakeSystem("kafka", 1)
	starts := 0
	s.start = func(context.Context) (*server, error) {
		starts++
		return &server{configs: []string{"a=b\n"}, close: func() error { return nil }}, nil
	}
	r := newResults(options{rounds: 1}, []system{s})
	require.NoError(t, r.round(t.Context(), []system{s}, []job{{name: "one", nodes: []int{1}, jetStream: true}, {name: "other", nodes: []int{1}, share: 1}}, 1))
	require.Equal(t, 1, starts)
	require.Equal(t, []string{"a=b\n"}, r.Systems[0].Configs)
	require.Nil(t, r.Runs[0].Load)
	r.add(system{}, jobs(options{})[0], 1, report.Result{}, nil)
	require.Equal(t, &loadFacts{Concurrency: 32_768, Acks: "all", Keys: "sticky", LingerMs: 5, BatchBytes: 1 << 20, Idempotent: true, Compression: "none"}, r.Runs[1].Load)
}

// Goal: an interrupt stops the server that runs and is an error.
func TestInterruptStopsTheServer(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	closed := false
	s := fakeSystem("chronik", 1)
	s.start = func(context.Context) (*server, error) {
		return &server{close: func() error { closed = true; return nil }}, nil
	}
	s.load = func(context.Context, *server, job) (report.Result, error) {
		interrupt()
		return report.Result{}, errors.New("killed")
	}
	r := newResults(options{rounds: 1}, []system{s})
	require.ErrorContains(t, r.measure(ctx, s, []job{{nodes: []int{1}, jetStream: true}}, 1), "interrupted")
	require.True(t, closed)
	require.Empty(t, r.Runs)
}

// An id that begins with a hyphen is no option.
func TestKafkaClusterID(t *testing.T) {
	require.Equal(t, "--cluster-id=-AAAAAAAAAAAAAAAAAAAAA", clusterID([16]byte{0xf8}))
}
