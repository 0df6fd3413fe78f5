// Command peers benchmarks Chronik, Apache Kafka and NATS JetStream in turn on this machine with
// the same workloads. It writes the results with all settings, and a table of ratios. Latency is
// compared at one rate for all systems, a fraction of the slowest one's throughput.
//
// It downloads Kafka's jars with Maven and NATS as a Go module, and starts them on loopback. It
// stops them and removes their data afterwards, even after a failure or an interrupt. It needs go,
// java (17 or later) and mvn, and must run in the repository root:
//
//	go run ./bench/peers                      everything, once
//	go run ./bench/peers -rounds 5            medians of five
//	go run ./bench/peers -only chronik,kafka -nodes 1 -jobs produce-16
//
// The job idle-groups opens 10,000 connections, so the hard limit on open files must be higher.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"chronik/bench"
	"chronik/bench/nodes"
	"chronik/bench/report"
	"chronik/internal/machine"
	"chronik/internal/process"
)

// options are the command line.
type options struct {
	rounds           int
	only, nodes      string
	jobs             string
	binary, out      string
	work             string
	warmUp, duration time.Duration
	rehearsal        time.Duration
	rate             float64
	groups           int
	tls              bool
	encryption       *encryption // nil: none
}

func main() {
	var o options
	flag.IntVar(&o.rounds, "rounds", 1, "times that each system runs each job; the table has medians")
	flag.StringVar(&o.only, "only", "", "systems to measure, separated by commas: chronik, kafka, kafka-flush, jetstream (default: all)")
	flag.StringVar(&o.nodes, "nodes", "1,3", "cluster sizes, separated by commas")
	flag.StringVar(&o.jobs, "jobs", "", "jobs to run, separated by commas (default: all)")
	flag.StringVar(&o.binary, "binary", "", "chronik binary (default: build it)")
	flag.StringVar(&o.out, "out", "bench/results", "directory for the results")
	flag.StringVar(&o.work, "work", "", "where the servers keep their data while they run (default: the temporary directory)")
	flag.DurationVar(&o.warmUp, "warm-up", 5*time.Second, "how long each job runs before it is measured")
	flag.DurationVar(&o.rehearsal, "rehearsal", 30*time.Second, "how long each system that speaks the Kafka protocol works at full load before its first job")
	flag.DurationVar(&o.duration, "duration", 10*time.Second, "how long each job is measured")
	flag.Float64Var(&o.rate, "rate", 10_000, "records per second of produce-at-rate and end-to-end if produce-16 is not among the jobs; otherwise their rate is derived from its throughput")
	flag.IntVar(&o.groups, "groups", 1000, "number of groups in idle-groups; each has 10 members with a connection each")
	flag.BoolVar(&o.tls, "tls", false, "encrypt the connections of clients; not with jetstream")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

// server is a running cluster of any system.
type server struct {
	bootstrap []string
	configs   []string // the files that its nodes were started with, if any
	pids      func() []int
	close     func() error
	// fsyncs returns how many the nodes have made; nil if the system does not report that.
	fsyncs func(context.Context) (int64, error)
	// encryption is the clients' TLS setup; nil means plaintext.
	encryption *encryption
}

// system is a product under test at one cluster size.
type system struct {
	name     string
	software string
	nodes    int
	settings map[string]string
	// unfair names what makes the comparison uneven.
	unfair []string
	start  func(ctx context.Context) (*server, error)
	// keep skips deleting topics. Kafka frees their files a minute after deletion, which would slow
	// another job for seconds.
	keep bool
	// load runs a job; nil: over the Kafka protocol.
	load func(ctx context.Context, s *server, j job) (report.Result, error)
}

// job is a workload with all settings.
type job struct {
	name      string
	nodes     []int // cluster sizes that it runs on
	jetStream bool  // the JetStream load generator supports it
	// share is the job's rate as a fraction of the slowest system's throughput in produce-16. 0
	// means that the job has no rate or a fixed one.
	share float64
	cfg   bench.Config
	// transactions is set for transactional jobs.
	transactions *transactions
	// groups is set for the job with idle consumer groups.
	groups *idleGroups
}

// fullLoad is the job that measures maximum throughput.
const fullLoad = "produce-16"

// javaBatchBytes is the batch.size that Kafka's own producer ships with; its linger.ms
// is that of the other jobs.
const javaBatchBytes = 16 << 10

func jobs(o options) []job {
	config := func(workload string, change func(*bench.Config)) bench.Config {
		c := bench.Defaults(workload)
		c.WarmUp, c.Duration = o.warmUp, o.duration
		if change != nil {
			change(&c)
		}
		return c
	}
	both, one := []int{1, 3}, []int{1}
	committing := func(name string, clients, partitions int) job {
		return job{name: name, nodes: one, transactions: &transactions{partitions: partitions}, cfg: config(bench.Produce, func(c *bench.Config) {
			c.Partitions, c.Clients, c.Concurrency = []int{50}, []int{clients}, clients*partitions
		})}
	}
	return []job{
		{name: fullLoad, nodes: both, jetStream: true, cfg: config(bench.Produce, nil)},
		{name: "produce-java", nodes: both, cfg: config(bench.Produce, func(c *bench.Config) { c.BatchBytes = javaBatchBytes })},
		{name: "produce-1000", nodes: one, cfg: config(bench.ManyPartitions, nil)},
		{name: "produce-at-rate", nodes: both, share: 0.5, cfg: config(bench.Produce, func(c *bench.Config) { c.Rate, c.Linger = o.rate, 0 })},
		{name: "clients-128", nodes: both, jetStream: true, cfg: config(bench.ManyClients, func(c *bench.Config) { c.Clients = []int{128} })},
		{name: "end-to-end", nodes: both, share: 0.2, cfg: config(bench.EndToEnd, func(c *bench.Config) { c.Rate = o.rate })},
		{name: "consume", nodes: one, cfg: config(bench.Consume, nil)},
		{name: "catch-up", nodes: one, cfg: config(bench.CatchUp, func(c *bench.Config) { c.Duration = 2 * o.duration })},
		{name: "transactions-100ms", nodes: one, transactions: &transactions{length: 100 * time.Millisecond}, cfg: config(bench.Produce, nil)},
		committing("transactions-64x1", 64, 1),
		committing("transactions-64x50", 64, 50),
		committing("transactions-1x1", 1, 1),
		committing("transactions-1x50", 1, 50),
		// It runs last, because its members time out during the next 45 s. They send every 5 s.
		{name: "idle-groups", nodes: one, groups: &idleGroups{groups: o.groups, members: 10, rehearsal: 2 * o.rehearsal}, cfg: config(bench.Produce, func(c *bench.Config) {
			c.WarmUp, c.Duration = max(3*o.warmUp, 15*time.Second), 6*o.duration
		})},
	}
}

func run(ctx context.Context, o options) (err error) {
	picked, sizes, err := o.choose()
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp(o.work, "chronik-peers-")
	if err != nil {
		return err
	}
	if work, err = filepath.Abs(work); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	if o.tls {
		if o.encryption, err = encrypt(work); err != nil {
			return err
		}
	}
	systems, err := o.fetch(ctx, work, sizes)
	if err != nil {
		return fmt.Errorf("fetch: %w", err)
	}
	res := newResults(o, systems)
	res.work = work
	for round := range o.rounds {
		// Partial results are written even after a failure or an interrupt.
		if err := errors.Join(res.round(ctx, systems, picked, round+1), res.write(o.out)); err != nil {
			return err
		}
	}
	fmt.Print(res.table())
	return res.failed()
}

// choose returns the jobs and cluster sizes that the flags select.
func (o *options) choose() ([]job, []int, error) {
	all := jobs(*o)
	if o.jobs != "" {
		var known []string
		for _, j := range all {
			known = append(known, j.name)
		}
		names := strings.Split(o.jobs, ",")
		all = slices.DeleteFunc(all, func(j job) bool { return !slices.Contains(names, j.name) })
		if len(all) != len(names) {
			return nil, nil, fmt.Errorf("-jobs %q: known are %s", o.jobs, strings.Join(known, ", "))
		}
	}
	for _, name := range strings.FieldsFunc(o.only, isComma) {
		if !slices.Contains([]string{"chronik", "kafka", "kafka-flush", "jetstream"}, name) {
			return nil, nil, fmt.Errorf("-only %q: known are chronik, kafka, kafka-flush, jetstream", name)
		}
	}
	var sizes []int
	for _, n := range strings.FieldsFunc(o.nodes, isComma) {
		switch n {
		case "1":
			sizes = append(sizes, 1)
		case "3":
			sizes = append(sizes, 3)
		default:
			return nil, nil, fmt.Errorf("-nodes %q: a cluster has 1 or 3", o.nodes)
		}
	}
	if o.rounds < 1 || len(sizes) == 0 {
		return nil, nil, errors.New("-rounds and -nodes must name at least one")
	}
	return all, sizes, nil
}

func isComma(r rune) bool { return r == ',' }

func (o *options) wants(name string) bool {
	return o.only == "" || slices.Contains(strings.Split(o.only, ","), name)
}

// fetch gets everything that is to be measured, and returns it.
func (o *options) fetch(ctx context.Context, work string, sizes []int) ([]system, error) {
	var systems []system
	if o.wants("chronik") {
		made, err := o.chronik(ctx, work, sizes)
		if err != nil {
			return nil, err
		}
		systems = append(systems, made...)
	}
	if o.wants("kafka") || o.wants("kafka-flush") {
		fmt.Fprintln(os.Stderr, "fetching Apache Kafka with Maven")
		version, err := fetchKafka(ctx, work)
		if err != nil {
			return nil, err
		}
		systems = append(systems, o.kafka(work, version, sizes)...)
	}
	if o.wants("jetstream") && !o.tls {
		fmt.Fprintln(os.Stderr, "fetching and building NATS")
		source, err := filepath.Abs("bench/peers/jetstream")
		if err != nil {
			return nil, err
		}
		version, err := buildJetStream(ctx, work, source)
		if err != nil {
			return nil, err
		}
		for _, n := range sizes {
			systems = append(systems, system{
				name: "jetstream", software: "NATS JetStream " + version, nodes: n, settings: map[string]string{"sync_interval": "always", "replicas": fmt.Sprint(n)},
				unfair: []string{
					"a stream stands for a partition; the load generator uses JetStream's own client and publishes asynchronously with the same number of messages in flight",
					"each message is published and acknowledged alone, as is usual with JetStream; its atomic and fast batches, which the application has to form, are not used, while Kafka's clients form batches by themselves",
				},
				start: func(ctx context.Context) (*server, error) { return startJetStream(ctx, work, work, n) },
				load: func(ctx context.Context, s *server, j job) (report.Result, error) {
					return loadJetStream(ctx, work, s, j)
				},
			})
		}
	}
	return systems, nil
}

func (o *options) chronik(ctx context.Context, work string, sizes []int) ([]system, error) {
	binary := o.binary
	if binary == "" {
		fmt.Fprintln(os.Stderr, "building chronik")
		var err error
		if binary, err = process.Build(ctx, work); err != nil {
			return nil, err
		}
	}
	version, err := command(ctx, "", binary, "version")
	if err != nil {
		return nil, err
	}
	version, _, _ = strings.Cut(strings.TrimSpace(version), "\n")
	var systems []system
	for _, n := range sizes {
		systems = append(systems, system{
			name: "chronik", software: version, nodes: n, settings: map[string]string{"flags": "(defaults)"},
			start: func(ctx context.Context) (*server, error) {
				c, err := nodes.Start(ctx, nodes.Options{Binary: binary, Nodes: n, Dir: work, Flags: o.encryption.flags()})
				if err != nil {
					return nil, err
				}
				return &server{bootstrap: c.Bootstrap(), pids: c.Pids, close: c.Close, fsyncs: c.Fsyncs, encryption: o.encryption}, nil
			},
		})
	}
	return systems, nil
}

func (o *options) kafka(work, version string, sizes []int) []system {
	var systems []system
	for _, kind := range []struct {
		name     string
		settings map[string]string
		unfair   []string
	}{
		{"kafka", nil, []string{"as it ships, Kafka does not fsync before it acknowledges: what was acknowledged can be lost when all replicas lose power; Chronik fsyncs"}},
		{"kafka-flush", map[string]string{"log.flush.interval.messages": "1"}, []string{"Kafka flushes each append of a partition by itself; it has no group commit over partitions"}},
	} {
		if !o.wants(kind.name) {
			continue
		}
		for _, n := range sizes {
			s := system{
				name: kind.name, keep: true, software: "Apache Kafka " + version, nodes: n, settings: map[string]string{"jvm": strings.Join(kafkaJVM, " "), "mode": "KRaft, broker and controller in one process"},
				unfair: slices.Clone(kind.unfair),
				start: func(ctx context.Context) (*server, error) {
					return startKafka(ctx, work, filepath.Join(work, "libs"), n, kind.settings, o.encryption)
				},
			}
			maps.Copy(s.settings, kind.settings)
			s.unfair = append(s.unfair, "its topics stay until it stops, those of others are deleted after each job: Kafka would do so a minute later, in the middle of another job")
			if n > 1 {
				s.unfair = append(s.unfair, "min.insync.replicas is 1, as Kafka ships: acks=all waits for the replicas that are in sync, maybe the leader alone; Chronik waits for a majority")
			}
			systems = append(systems, s)
		}
	}
	return systems
}

// round runs all jobs on all systems. Jobs whose rate depends on measured throughput run last.
func (r *results) round(ctx context.Context, systems []system, picked []job, round int) error {
	r.Rounds = round
	for _, atRate := range []bool{false, true} {
		some := slices.DeleteFunc(slices.Clone(picked), func(j job) bool { return (j.share > 0) != atRate })
		for _, s := range systems {
			if err := r.measure(ctx, s, some, round); err != nil {
				return err
			}
		}
	}
	return nil
}

// measure starts a system, runs the jobs that fit, and stops it.
func (r *results) measure(ctx context.Context, s system, picked []job, round int) (err error) {
	picked = slices.DeleteFunc(slices.Clone(picked), func(j job) bool { return !slices.Contains(j.nodes, s.nodes) || (s.load != nil && !j.jetStream) })
	if len(picked) == 0 {
		return nil
	}
	fmt.Fprintf(os.Stderr, "round %d: %s, %d node(s)\n", round, s.name, s.nodes)
	if err := r.settle(ctx); err != nil {
		return err
	}
	srv, err := s.start(ctx)
	if err != nil {
		return fmt.Errorf("start %s: %w", s.name, err)
	}
	defer func() { err = errors.Join(err, srv.close()) }()
	r.started(s, srv.configs)
	if err := s.rehearse(ctx, srv, time.Duration(r.RehearsalSeconds*float64(time.Second))); err != nil {
		return fmt.Errorf("rehearsal of %s: %w", s.name, err)
	}
	for _, j := range picked {
		if slowest := r.slowest(s.nodes, round); j.share > 0 && slowest > 0 {
			j.cfg.Rate = math.Round(j.share * slowest)
		}
		if err := r.settle(ctx); err != nil {
			return err
		}
		res, err := s.do(ctx, srv, r.work, j)
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		r.add(s, j, round, res, err)
	}
	return nil
}

// settle keeps earlier work from affecting the next job: it syncs and evicts the page cache and
// waits for a quiet disk.
func (r *results) settle(ctx context.Context) error {
	if r.work == "" {
		return nil
	}
	syscall.Sync()
	machine.ForgetFiles(r.work)
	quiet, err := machine.AwaitQuietDisk(ctx, r.work)
	if err == nil && !quiet {
		fmt.Fprintln(os.Stderr, "the disk is slow or busy: the latency of systems that fsync will reflect that")
	}
	return err
}

// rehearse warms a system up under load. The JVM was seen to need half a minute for JIT
// compilation.
func (s *system) rehearse(ctx context.Context, srv *server, d time.Duration) error {
	if d == 0 || s.load != nil {
		return nil
	}
	c := bench.Defaults(bench.Produce)
	c.Duration, c.BatchBytes = d, javaBatchBytes
	_, err := s.do(ctx, srv, "", job{cfg: c})
	return err
}

// do runs one job. disk is a directory on the server's disk.
func (s *system) do(ctx context.Context, srv *server, disk string, j job) (report.Result, error) {
	if s.load != nil {
		return s.load(ctx, srv, j)
	}
	c := srv.encryption.reached(j.cfg)
	c.Bootstrap, c.Pids, c.ReplicationFactor, c.Keep = srv.bootstrap, srv.pids, s.nodes, s.keep
	if j.transactions != nil {
		return j.transactions.run(ctx, c, disk)
	}
	if j.groups != nil {
		return j.groups.run(ctx, c, srv.fsyncs)
	}
	rep, err := bench.Run(ctx, c)
	if err != nil {
		return report.Result{}, err
	}
	return rep.All()[0], nil
}

func newResults(o options, systems []system) *results {
	r := &results{
		Started: time.Now().UTC().Truncate(time.Second), Machine: machine.Facts(),
		RehearsalSeconds: o.rehearsal.Seconds(), WarmUpSeconds: o.warmUp.Seconds(), DurationSeconds: o.duration.Seconds(),
	}
	r.Machine.SharedWithServer = true
	for _, s := range systems {
		r.Systems = append(r.Systems, systemFacts{Name: s.name, Nodes: s.nodes, Software: s.software, Settings: s.settings, Unfair: s.unfair})
	}
	return r
}
