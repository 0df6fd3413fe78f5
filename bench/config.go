package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/bench/report"
	"chronik/protocol/batch"
)

// Workloads.
const (
	// Produce writes, and reads back afterwards.
	Produce = "produce"
	// Consume repeatedly reads preloaded records.
	Consume = "consume"
	// EndToEnd consumes records as they are produced.
	EndToEnd = "end-to-end"
	// Mixed is several consumers that each read all that is written.
	Mixed = "mixed"
	// ManyPartitions is Produce, spread over many partitions record by record.
	ManyPartitions = "many-partitions"
	// ManyClients is a sweep over the number of clients.
	ManyClients = "many-clients"
	// CatchUp produces at a fixed rate, first alone and then with a lagging consumer.
	CatchUp = "catch-up"
	// Failover writes at a rate while a node fails.
	Failover = "failover"
	// PartitionSweep and SizeSweep are Produce at several points.
	PartitionSweep = "partition-sweep"
	SizeSweep      = "size-sweep"
)

// Workloads lists all workloads.
func Workloads() []string {
	return []string{Produce, Consume, EndToEnd, Mixed, ManyPartitions, ManyClients, CatchUp, Failover, PartitionSweep, SizeSweep}
}

// ErrConfig matches every error about a Config, with errors.Is.
var ErrConfig = errors.New("")

// configError is a mistake in a Config.
type configError struct{ text string }

func (e configError) Error() string        { return e.text }
func (e configError) Is(target error) bool { return target == ErrConfig }

func wrongf(format string, a ...any) error { return configError{fmt.Sprintf(format, a...)} }

// Config describes a benchmark. Defaults returns a starting point.
type Config struct {
	Workload  string
	Bootstrap []string
	// Dial opens the connections that carry records, and Client configures the other connections in
	// the same way. Without them, connections use neither TLS nor SASL.
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	Client []kgo.Opt
	// Topic is an existing topic to use; empty: one is created, and deleted
	// afterwards unless Keep is set.
	Topic       string
	TopicConfig map[string]string
	Keep        bool
	// Partitions, Sizes and Clients have one element, more in a sweep.
	Partitions        []int
	Sizes             []Sizes
	Clients           []int
	ReplicationFactor int // -1: the broker's default
	// Consumers is the number of readers. In Consume and CatchUp they share the partitions; in
	// EndToEnd and Mixed each reads everything.
	Consumers int
	// Rate is the total records per second of an open loop. 0 selects a closed loop with
	// Concurrency records in flight in total. In an open loop Concurrency still bounds the records
	// in flight, and waiting for a slot counts as latency.
	Rate        float64
	Concurrency int
	Acks        string // all, 1, 0
	Idempotent  bool   // only with acks=all
	Compression string // none, gzip, snappy, lz4, zstd
	Keys        string
	Payload     string
	Linger      time.Duration
	BatchBytes  int
	WarmUp      time.Duration
	// Duration is how long to measure. Records ends the run earlier, and is the only limit if
	// Duration is 0.
	Duration time.Duration
	Records  int64
	// Preload is the number of records that are written before a reader starts.
	Preload int64
	// Timeout aborts a run in which nothing is acknowledged or read for this long while work is
	// outstanding.
	Timeout time.Duration
	Seed    uint64
	Label   string
	Version string // of the tool
	// Server describes the broker, as far as the caller knows it.
	Server report.Server
	// Pids returns the broker's local process IDs. If nil, they are found by listening address.
	Pids func() []int
	// Fault makes the leader of partition 0 fail and returns a description. Heal undoes it. Only
	// Failover uses them.
	Fault func(ctx context.Context, node int32) (string, error)
	Heal  func(ctx context.Context) error
	// Progress is called about every second from another goroutine. It may be
	// nil.
	Progress func(report.Tick)
	// Log is called with what the run does next. It may be nil.
	Log func(string)
}

const (
	concurrencyMax = 1 << 20
	clientsMax     = 10_000
	partitionsMax  = 100_000
	// underWayMax bounds the bytes in flight.
	underWayMax = 256 << 20
)

// Defaults returns the default settings of a workload.
func Defaults(workload string) Config {
	size := func(s ...string) (out []Sizes) {
		for _, s := range s {
			d, err := ParseSizes(s)
			if err != nil {
				panic(err)
			}
			out = append(out, d)
		}
		return out
	}
	c := Config{
		Workload: workload, Partitions: []int{16}, Sizes: size("1024"), Clients: []int{1}, ReplicationFactor: -1, Concurrency: 32_768,
		Acks: "all", Idempotent: true, Compression: "none", Keys: "sticky", Payload: PayloadRandom, Linger: 5 * time.Millisecond, BatchBytes: 1 << 20,
		WarmUp: 2 * time.Second, Duration: 10 * time.Second, Timeout: 30 * time.Second,
	}
	switch workload {
	case Consume:
		c.Consumers, c.Preload = 1, 500_000
	case EndToEnd:
		c.Consumers, c.Rate, c.Linger, c.Keys = 1, 2000, 0, "round-robin"
	case Mixed:
		c.Consumers, c.Rate, c.Linger, c.Keys = 3, 10_000, 0, "round-robin"
	case ManyPartitions:
		c.Partitions, c.Keys = []int{1000}, "round-robin"
	case ManyClients:
		c.Clients, c.Sizes, c.Concurrency, c.Linger = []int{64, 128, 1000}, size("256"), 1, 0
	case CatchUp:
		c.Consumers, c.Preload, c.Rate, c.Linger, c.Duration = 1, 2_000_000, 5000, 0, 20*time.Second
	case Failover:
		c.Rate, c.Linger, c.Duration, c.Keys = 2000, 0, 20*time.Second, "round-robin"
	case PartitionSweep:
		c.Partitions, c.Keys = []int{1, 10, 100, 1000, 10_000}, "round-robin"
	case SizeSweep:
		c.Sizes = size("64", "256", "1024", "4096", "16384", "65536", "262144")
	}
	return c
}

// Validate returns the first problem with the configuration, as an ErrConfig.
func (c *Config) Validate() error {
	switch {
	case !slices.Contains(Workloads(), c.Workload):
		return wrongf("there is no workload %q", c.Workload)
	case len(c.Bootstrap) == 0:
		return wrongf("no bootstrap address")
	case c.Duration < 0 || c.WarmUp < 0 || c.Linger < 0:
		return wrongf("--duration, --warm-up and --linger must not be negative")
	case c.Duration == 0 && c.Records == 0:
		return wrongf("either --duration or --records is needed")
	case c.Records < 0 || (c.Records > 0 && c.Records < samplesMin):
		return wrongf("--records %d is too few for percentiles; at least %d are needed", c.Records, samplesMin)
	case c.Rate < 0 || c.Rate != c.Rate || c.Rate > 1e8:
		return wrongf("--rate must be between 0, which is a closed loop, and 100,000,000 records per second")
	case c.Concurrency < 1 || c.Concurrency > concurrencyMax:
		return wrongf("--concurrency must be between 1 and %d, not %d", concurrencyMax, c.Concurrency)
	case c.BatchBytes < 1024 || c.BatchBytes > RecordSizeMax*2:
		return wrongf("--batch-bytes must be between 1024 and %d, not %d", RecordSizeMax*2, c.BatchBytes)
	case c.Timeout <= 0:
		return wrongf("--timeout must be more than 0")
	case c.Rate > 0 && c.Duration > 0 && c.Rate*c.Duration.Seconds() < samplesMin:
		return wrongf("--rate %g for %v is %.0f records, too few for percentiles: at least %d are needed", c.Rate, c.Duration, c.Rate*c.Duration.Seconds(), samplesMin)
	}
	return errors.Join(c.validateLists(), c.validateReaders(), c.validateProducer())
}

func (c *Config) validateLists() error {
	for _, l := range []struct {
		flag   string
		values []int
		max    int
		sweep  bool
	}{
		{"partitions", c.Partitions, partitionsMax, c.Workload == PartitionSweep},
		{"clients", c.Clients, clientsMax, c.Workload == ManyClients},
		{"record-size", make([]int, len(c.Sizes)), 0, c.Workload == SizeSweep},
	} {
		switch {
		case len(l.values) == 0:
			return wrongf("--%s is empty", l.flag)
		case len(l.values) > 1 && !l.sweep:
			return wrongf("--%s has several values, which %s does not sweep over", l.flag, c.Workload)
		}
		for _, v := range l.values {
			if l.max > 0 && (v < 1 || v > l.max) {
				return wrongf("--%s must be between 1 and %d, not %d", l.flag, l.max, v)
			}
		}
	}
	return nil
}

func (c *Config) reads() bool {
	return slices.Contains([]string{Consume, EndToEnd, Mixed, CatchUp}, c.Workload)
}

func (c *Config) validateReaders() error {
	switch {
	case c.reads() && (c.Consumers < 1 || c.Consumers > 1000):
		return wrongf("--consumers must be between 1 and 1000, not %d", c.Consumers)
	case (c.Workload == Consume || c.Workload == CatchUp) && c.Preload < 1000:
		return wrongf("--preload must be at least 1000, not %d", c.Preload)
	case c.Workload == Consume && c.Rate > 0:
		return wrongf("consume reads as fast as it can; --rate cannot be used with it")
	case c.Workload == Consume && c.Duration == 0:
		return wrongf("consume needs a --duration; --preload sets the number of records")
	case (c.Workload == CatchUp || c.Workload == Failover) && (c.Rate == 0 || c.Duration == 0):
		return wrongf("%s needs a --rate and a --duration", c.Workload)
	case c.Workload == Failover && c.Fault == nil:
		return wrongf("failover needs to break something: use --server to start nodes that it can kill, or --fault-command")
	case c.Topic != "" && len(c.Partitions)*len(c.Sizes)*len(c.Clients) > 1:
		return wrongf("a sweep creates its own topics; --topic cannot be used with it")
	}
	return nil
}

func (c *Config) validateProducer() error {
	if _, err := parseKeys(c.Keys); err != nil {
		return configError{"--" + err.Error()}
	}
	if err := fill(c.Payload, nil, nil); err != nil {
		return configError{"--" + err.Error()}
	}
	for _, s := range c.Sizes {
		if s.Max()+1024 > c.BatchBytes {
			return wrongf("--record-size %s needs --batch-bytes of at least %d", s, s.Max()+1024)
		}
	}
	if _, ok := codecs[c.Compression]; !ok {
		return wrongf("--compression %q is not one of none, gzip, snappy, lz4, zstd", c.Compression)
	}
	if _, ok := acks[c.Acks]; !ok {
		return wrongf("--acks %q is not one of all, 1, 0", c.Acks)
	}
	return nil
}

// Kafka's values for the names in a Config.
var (
	codecs = map[string]batch.Codec{"none": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd}
	acks   = map[string]int16{"all": -1, "-1": -1, "1": 1, "0": 0}
)

func (c *Config) idempotent() bool { return c.Idempotent && (c.Acks == "all" || c.Acks == "-1") }

// settings returns the configuration for the report.
func (c *Config) settings() report.Settings {
	s := report.Settings{
		Workload: c.Workload, Topic: c.Topic, TopicConfig: c.TopicConfig, Partitions: c.Partitions, ReplicationFactor: c.ReplicationFactor,
		Clients: c.Clients, Loop: "closed", Rate: c.Rate, Concurrency: c.Concurrency, Acks: c.Acks, Idempotent: c.idempotent(),
		Compression: c.Compression, Keys: c.Keys, Payload: c.Payload, LingerMs: milliseconds(c.Linger), BatchBytes: c.BatchBytes,
		WarmUpSeconds: c.WarmUp.Seconds(), DurationSeconds: c.Duration.Seconds(), Records: c.Records, Seed: c.Seed,
	}
	if c.Rate > 0 {
		s.Loop = "open"
	}
	for _, d := range c.Sizes {
		s.RecordSizes = append(s.RecordSizes, d.String())
	}
	if c.reads() {
		s.Consumers, s.Preload = c.Consumers, c.Preload
	}
	return s
}
