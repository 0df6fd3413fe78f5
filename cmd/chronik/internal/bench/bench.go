// Package bench implements "chronik bench", the command line of package chronik/bench.
package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/bench"
	"chronik/bench/nodes"
	"chronik/bench/report"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// Command returns the bench command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "bench", Short: "Benchmark any Kafka-compatible broker and verify the records", GroupID: cli.GroupClient,
		Long: `Benchmark any Kafka-compatible broker. Each workload creates a topic, runs, reads the
topic back and deletes it. The read-back verifies that every record is present once,
in order, at its acknowledged offset and with its content.

A failed or lost record fails the run. So does an unreliable measurement: a rate that
was not reached, too few samples, or a step of the system clock.

With --rate, records are scheduled at fixed times whether or not the broker keeps up,
and latency counts from the scheduled time (no coordinated omission). Without --rate,
--concurrency records are kept in flight, which measures maximum throughput.`,
		Example: `  chronik bench produce --partitions 16 --record-size 1024 --duration 10s
  chronik bench end-to-end --rate 5000 --json
  chronik bench produce --server self --nodes 3 --html report.html
  chronik bench report before.json after.json --html compare.html`,
		Args: cli.NoSubcommand, RunE: cli.NeedSubcommand,
	}
	for _, w := range benchWorkloads {
		cmd.AddCommand(newBenchWorkload(w.name, w.short, w.long))
	}
	cmd.AddCommand(newBenchReport())
	return cmd
}

var benchWorkloads = []struct{ name, short, long string }{
	{bench.Produce, "Produce at maximum throughput or at a fixed rate", "Produce records, then read them back to verify them."},
	{bench.Consume, "Consume at maximum throughput", "Produce --preload records, then consume them repeatedly. Latency is that of the fetch\nrequests that returned records."},
	{bench.EndToEnd, "Measure latency from producer to consumer", "Produce at --rate and consume new records as they arrive. Latency counts from a record's\nscheduled send time to its arrival at the consumer."},
	{bench.Mixed, "Produce while several consumers read every record", "Produce at --rate while each of --consumers reads every new record."},
	{bench.ManyPartitions, "Produce to 1,000 partitions round-robin", "Produce to many partitions, sending each record to the next partition."},
	{bench.ManyClients, "Produce with 64, 128 and 1,000 clients", "Produce 256-byte records once for each value of --clients. The clients share --concurrency\nrecords in flight, with at least one each."},
	{bench.CatchUp, "Produce while a lagging consumer catches up", "Produce at --rate, first alone and then while consumers read a backlog of --preload\nrecords. The result shows how those consumers affect produce latency."},
	{bench.Failover, "Produce while a node fails", "Produce at --rate, and make the leader of partition 0 fail after a third of the duration.\nWith --server the node is killed. --fault-command runs a command instead, which gets the\nnode ID in the environment variable CHRONIK_NODE."},
	{bench.PartitionSweep, "Produce to topics of 1 to 10,000 partitions", "Produce round-robin, once for each value of --partitions."},
	{bench.SizeSweep, "Produce records of 64 bytes to 256 KiB", "Produce once for each value of --record-size."},
}

const benchJSONHelp = `

--json prints an object with tool, label, started, machine, server, settings, notes and
result (for a sweep: the array results). A result holds records_per_second, mb_per_second,
latency_ms (p50, p90, p99, p999, max, mean, samples), percentiles, series, server_usage,
client_usage, verified, and, depending on the workload, reads, catch_up or failover.`

// benchFlags are the flags of all workloads.
type benchFlags struct {
	cli.ClientFlags
	cfg          bench.Config
	sizes        []string
	topicConfigs []string
	server       string
	serverFlags  []string
	nodes        int
	dir          string
	pids         []int
	fault, heal  string
	html, out    string
}

func newBenchWorkload(name, short, long string) *cobra.Command {
	f := benchFlags{cfg: bench.Defaults(name)}
	cmd := &cobra.Command{
		Use: name, Short: short, Long: long + benchJSONHelp, Args: cli.Args(cobra.NoArgs),
		Example: "  chronik bench " + name + "\n  chronik bench " + name + " --server self --duration 5s --json",
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.Add(cmd, "print the report as JSON")
	c, fl := &f.cfg, cmd.Flags()
	for _, s := range c.Sizes {
		f.sizes = append(f.sizes, s.String())
	}
	fl.StringVar(&c.Topic, "topic", "", "existing topic to use (default: create a temporary topic)")
	fl.StringArrayVar(&f.topicConfigs, "topic-config", nil, "`KEY=VALUE` setting of the created topic; repeatable")
	fl.BoolVar(&c.Keep, "keep", false, "do not delete the topic afterwards")
	fl.IntSliceVarP(&c.Partitions, "partitions", "p", c.Partitions, "`number` of partitions of the created topic; partition sweeps take a list")
	fl.IntVarP(&c.ReplicationFactor, "replication-factor", "r", c.ReplicationFactor, "replication factor of the created topic; -1 leaves it to the broker")
	fl.StringArrayVarP(&f.sizes, "record-size", "s", f.sizes, "value `size` in bytes: N, uniform:A-B, normal:MEAN,DEV, lognormal:MEDIAN,SIGMA or mix:N@WEIGHT,...")
	fl.IntSliceVar(&c.Clients, "clients", c.Clients, "`number` of producers, each with its own connections; many-clients takes a list")
	if c.Consumers > 0 {
		fl.IntVar(&c.Consumers, "consumers", c.Consumers, "number of consumers")
		fl.Int64Var(&c.Preload, "preload", c.Preload, "number of records to produce before consuming starts")
	}
	fl.Float64Var(&c.Rate, "rate", c.Rate, "total records per second; 0 sends as fast as --concurrency allows")
	fl.IntVarP(&c.Concurrency, "concurrency", "c", c.Concurrency, "total records in flight, with at least one per producer")
	fl.StringVar(&c.Acks, "acks", c.Acks, "the producers' acks setting: all, 1 or 0")
	fl.BoolVar(&c.Idempotent, "idempotent", c.Idempotent, "use idempotent producers; requires --acks all")
	fl.StringVarP(&c.Compression, "compression", "z", c.Compression, "compression codec: none, gzip, snappy, lz4 or zstd")
	fl.StringVar(&c.Keys, "keys", c.Keys, "partitioning: sticky (one batch of up to 64 KiB per partition), round-robin or random; or N keys: sequential:N, uniform:N or zipf:N")
	fl.StringVar(&c.Payload, "payload", c.Payload, "record content: random, text or zeros")
	fl.DurationVar(&c.Linger, "linger", c.Linger, "how long a producer waits to fill a batch")
	fl.IntVar(&c.BatchBytes, "batch-bytes", c.BatchBytes, "maximum batch size in bytes")
	fl.DurationVar(&c.WarmUp, "warm-up", c.WarmUp, "how long to run before measuring")
	fl.DurationVarP(&c.Duration, "duration", "d", c.Duration, "how long to measure; 0 runs until --records is reached")
	fl.Int64Var(&c.Records, "records", 0, "maximum number of records to measure (default: unlimited)")
	fl.DurationVar(&c.Timeout, "timeout", c.Timeout, "abort the run if the broker makes no progress for this long")
	fl.Uint64Var(&c.Seed, "seed", 0, "random seed for sizes, keys and content (default: random)")
	fl.StringVar(&c.Label, "label", "", "name of the run in comparisons")
	fl.StringVar(&f.server, "server", "", "chronik `binary` to start and measure instead of using --bootstrap; 'self' is this binary")
	fl.StringArrayVar(&f.serverFlags, "server-flag", nil, "`flag` of 'chronik start' for the nodes of --server, as in --server-flag=--tail-bytes=1GiB; repeatable")
	fl.IntVar(&f.nodes, "nodes", 1, "number of nodes that --server starts: 1, 3 or 5")
	fl.StringVar(&f.dir, "server-dir", "", "`directory` for the data of the nodes that --server starts (default: the temporary directory)")
	fl.IntSliceVar(&f.pids, "pid", nil, "`IDs` of the local broker processes whose CPU and memory to report (default: those listening on the brokers' addresses)")
	if name == bench.Failover {
		fl.StringVar(&f.fault, "fault-command", "", "shell `command` that makes a node fail; it gets the node ID in CHRONIK_NODE")
		fl.StringVar(&f.heal, "heal-command", "", "shell `command` that restores the failed node")
	}
	fl.StringVar(&f.html, "html", "", "write an HTML report with plots to this `file`")
	fl.StringVarP(&f.out, "out", "o", "", "also write the JSON report to this `file`")
	return cmd
}

func (f *benchFlags) run(cmd *cobra.Command) (err error) {
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	if err := f.configure(cmd); err != nil {
		return err
	}
	live := newBenchProgress(cmd.ErrOrStderr(), cli.OnTerminal(cmd.ErrOrStderr()))
	f.cfg.Progress, f.cfg.Log = live.tick, live.say
	var r *report.Report
	if f.server != "" {
		r, err = f.withServer(ctx)
	} else {
		r, err = f.measure(ctx)
	}
	live.end()
	if err != nil {
		return err
	}
	return f.print(cmd.OutOrStdout(), r)
}

// configure checks the command line before anything is started.
func (f *benchFlags) configure(cmd *cobra.Command) error {
	f.cfg.Version = cli.Version
	f.cfg.Sizes = nil
	for _, s := range f.sizes {
		d, err := bench.ParseSizes(s)
		if err != nil {
			return cli.Usagef("--%w", err)
		}
		f.cfg.Sizes = append(f.cfg.Sizes, d)
	}
	if f.cfg.Acks != "all" && f.cfg.Idempotent && cmd.Flags().Changed("idempotent") {
		return cli.Usagef("--idempotent needs --acks all, not --acks %s", f.cfg.Acks)
	}
	pairs, err := cli.ParseTopicConfigs("--topic-config", f.topicConfigs)
	if err != nil {
		return err
	}
	f.cfg.TopicConfig = make(map[string]string)
	for _, p := range pairs {
		f.cfg.TopicConfig[p.Key] = p.Value
	}
	if f.server != "" && (f.Bootstrap != "" || f.Access.Given()) {
		return cli.Usagef("only one of --server and --bootstrap can be used; TLS and SASL flags apply only to --bootstrap")
	}
	if f.nodes != 1 && f.nodes != 3 && f.nodes != 5 {
		return cli.Usagef("--nodes must be 1, 3 or 5, not %d", f.nodes)
	}
	if f.server == "" {
		client, err := f.Access.Client()
		if err != nil {
			return err
		}
		f.cfg.Client, f.cfg.Dial = client.Options(), client.Dial
	}
	if f.cfg.Bootstrap, err = f.Seeds(); err != nil {
		return err
	}
	if f.fault != "" {
		f.cfg.Fault = func(ctx context.Context, id int32) (string, error) { return f.fault, shell(ctx, f.fault, id) }
	}
	if f.heal != "" {
		f.cfg.Heal = func(ctx context.Context) error { return shell(ctx, f.heal, -1) }
	}
	checked := f.cfg
	if f.server != "" && checked.Fault == nil {
		checked.Fault = func(context.Context, int32) (string, error) { return "", nil }
	}
	if err := checked.Validate(); err != nil {
		return cli.WithHint(cmd, err)
	}
	return nil
}

// shell runs a command of the user, with a node's id in its environment.
func shell(ctx context.Context, command string, id int32) error {
	c := exec.CommandContext(ctx, "sh", "-c", command)
	c.Env = append(os.Environ(), fmt.Sprintf("CHRONIK_NODE=%d", id))
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command, err, strings.TrimSpace(string(out)))
	}
	return nil
}

func (f *benchFlags) measure(ctx context.Context) (*report.Report, error) {
	f.cfg.Server.Pids = f.pids
	r, err := bench.Run(ctx, f.cfg)
	if u := (*bench.UnreachableError)(nil); errors.As(err, &u) {
		return nil, f.Unreachable(strings.Join(f.cfg.Bootstrap, ","), u.Err)
	}
	return r, err
}

// withServer measures nodes that are started for the run.
func (f *benchFlags) withServer(ctx context.Context) (_ *report.Report, err error) {
	binary := f.server
	if binary == "self" {
		if binary, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	c, err := nodes.Start(ctx, nodes.Options{Binary: binary, Nodes: f.nodes, Dir: f.dir, Flags: f.serverFlags})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	f.cfg.Bootstrap, f.cfg.Pids, f.pids = c.Bootstrap(), c.Pids, c.Pids()
	f.cfg.Server.Software = softwareOf(ctx, binary)
	if len(f.serverFlags) > 0 {
		f.cfg.Server.Settings = map[string]string{"flags": strings.Join(f.serverFlags, " ")}
	}
	if f.cfg.Workload == bench.Failover && f.cfg.Fault == nil {
		f.cfg.Fault, f.cfg.Heal = c.Kill, c.Restart
	}
	return f.measure(ctx)
}

// softwareOf returns the first line of a binary's version output.
func softwareOf(ctx context.Context, binary string) string {
	out, err := exec.CommandContext(ctx, binary, "version").Output()
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	return line
}

func (f *benchFlags) print(out io.Writer, r *report.Report) error {
	if f.out != "" {
		if err := cli.WriteFile(f.out, func(w io.Writer) error { return cli.PrintJSON(w, r) }); err != nil {
			return err
		}
	}
	if f.html != "" {
		if err := cli.WriteFile(f.html, func(w io.Writer) error { return report.HTML(w, []*report.Report{r}) }); err != nil {
			return err
		}
	}
	if f.JSON {
		return cli.PrintJSON(out, r)
	}
	printBench(out, r)
	return nil
}

// printBench prints a report as a table with remarks.
func printBench(out io.Writer, r *report.Report) {
	w := cli.NewTable(out, report.Columns...)
	for _, row := range r.Rows() {
		cells := make(table.Row, len(row))
		for i, c := range row {
			cells[i] = c
		}
		w.AppendRow(cells)
	}
	w.Render()
	for _, s := range r.Remarks() {
		text.Fprintf(out, "%s\n", s)
	}
}

// benchProgress shows one updating status line on a terminal, and nothing elsewhere.
type benchProgress struct {
	out  io.Writer
	live bool

	mu   sync.Mutex // steps and ticks come from different goroutines
	wide int
}

func newBenchProgress(out io.Writer, live bool) *benchProgress {
	return &benchProgress{out: out, live: live}
}

func (p *benchProgress) tick(t report.Tick) {
	line := fmt.Sprintf("%4.0fs  %s records/s  %.1f MB/s  p50 %s  p99 %s  p99.9 %s ms", t.Second, report.Thousands(t.RecordsPerSecond), t.MBPerSecond, report.Ms(t.P50), report.Ms(t.P99), report.Ms(t.P999))
	if t.ServerRSSMB > 0 {
		line += fmt.Sprintf("  server %.2f cores, %.0f MB", t.ServerCores, t.ServerRSSMB)
	}
	if !t.Measured {
		line += "  (not measured)"
	}
	p.show(line)
}

func (p *benchProgress) say(s string) {
	if !p.live {
		return
	}
	p.end()
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintln(p.out, s)
}

func (p *benchProgress) show(line string) {
	if !p.live {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.out, "\r%-*s", p.wide, line)
	p.wide = len(line)
}

// end erases the status line.
func (p *benchProgress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.live && p.wide > 0 {
		fmt.Fprintf(p.out, "\r%*s\r", p.wide, "")
		p.wide = 0
	}
}

func newBenchReport() *cobra.Command {
	var html string
	cmd := &cobra.Command{
		Use: "report FILE...", Short: "Compare the JSON reports of benchmark runs", Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `Print reports written with --out or --json as tables. With --html, also write a
self-contained page that compares them in plots.`,
		Example: `  chronik bench report before.json after.json --html compare.html`,
		RunE: func(cmd *cobra.Command, files []string) error {
			var all []*report.Report
			for _, file := range files {
				r, err := readReport(file)
				if err != nil {
					return err
				}
				all = append(all, r)
				text.Fprintf(cmd.OutOrStdout(), "%s (%s)\n", r.Title(), file)
				printBench(cmd.OutOrStdout(), r)
			}
			if html == "" {
				return nil
			}
			return cli.WriteFile(html, func(w io.Writer) error { return report.HTML(w, all) })
		},
	}
	cmd.Flags().StringVar(&html, "html", "", "write an HTML page with plots to this `file`")
	return cmd
}

func readReport(file string) (*report.Report, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	r := &report.Report{}
	if err := json.Unmarshal(raw, r); err != nil {
		return nil, fmt.Errorf("%s is not a report of chronik bench: %w", file, err)
	}
	if len(r.All()) == 0 || slices.ContainsFunc(r.All(), func(res report.Result) bool { return res.Workload == "" }) {
		return nil, fmt.Errorf("%s is not a report of chronik bench: it has no results", file)
	}
	return r, nil
}
