package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/bench/report"
	"chronik/internal/tier"
)

// short returns the settings of a workload that takes about a second.
func short(t *testing.T, workload string, bootstrap ...string) Config {
	t.Helper()
	c := Defaults(workload)
	c.Bootstrap, c.Version = bootstrap, "test"
	c.WarmUp, c.Duration = 50*time.Millisecond, 500*time.Millisecond
	if c.Rate > 0 {
		c.Rate, c.Concurrency = 600, 500
	} else {
		c.Concurrency = 500
	}
	if c.Preload > 0 {
		c.Preload = 2000
	}
	sizes, err := ParseSizes("uniform:28-300")
	require.NoError(t, err)
	c.Sizes = []Sizes{sizes}
	return c
}

// measured runs a workload, again if the machine was too busy for a figure.
func measured(t *testing.T, c Config) *report.Report {
	t.Helper()
	for try := 1; ; try++ {
		r, err := Run(t.Context(), c)
		if errors.Is(err, ErrRefused) && try < 10 {
			t.Log(err)
			if c.Duration = min(2*c.Duration, 16*time.Second); c.Workload == CatchUp {
				c.Preload *= 2
			}
			continue
		}
		require.NoError(t, err)
		return r
	}
}

func topics(t *testing.T, bootstrap string) []string {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	require.NoError(t, err)
	defer c.Close()
	listed, err := kadm.NewClient(c).ListTopics(t.Context())
	require.NoError(t, err)
	return listed.Names()
}

// Goal: every workload measures a real broker, verifies what it did, and
// leaves nothing behind. Method: each for a moment against a broker in this
// process.
func TestWorkloads(t *testing.T) {
	tier.Integration(t)
	n := startNode(t, 1)
	for _, workload := range Workloads() {
		t.Run(workload, func(t *testing.T) {
			c := short(t, workload, n.addr)
			results := 1
			switch workload {
			case Consume:
				// One partition: a fetch request brings 1 MiB, so a pass is many.
				c.Preload, c.Sizes, c.Partitions = 20_000, Defaults(workload).Sizes, []int{1}
			case ManyPartitions:
				c.Partitions = []int{100}
			case ManyClients:
				c.Clients, results = []int{4, 20}, 2
			case PartitionSweep:
				c.Partitions, results = []int{1, 30}, 2
			case SizeSweep:
				large, err := ParseSizes("2000")
				require.NoError(t, err)
				c.Sizes, results = append(c.Sizes, large), 2
			case CatchUp:
				c.Preload, c.Rate = 100_000, 4000
			case Failover:
				c.Fault = func(context.Context, int32) (string, error) { return "nothing at all", nil }
			}
			var ticks atomic.Int64
			c.Progress = func(report.Tick) { ticks.Add(1) }
			r := measured(t, c)
			all := r.All()
			require.Len(t, all, results)
			for _, res := range all {
				require.Equal(t, workload, res.Workload)
				require.Positive(t, res.RecordsPerSecond)
				require.Positive(t, res.MBPerSecond)
				require.Positive(t, res.Latency.P50)
				require.LessOrEqual(t, res.Latency.P50, res.Latency.P99)
				require.LessOrEqual(t, res.Latency.P99, res.Latency.Max)
				require.NotEmpty(t, res.LatencyOf)
				require.GreaterOrEqual(t, res.Verified.Records, int64(samplesMin))
				require.Positive(t, res.Client.CPUSeconds)
				if runtime.GOOS == "linux" {
					require.Positive(t, res.Server.RSSMaxMB)
				}
			}
			switch workload {
			case EndToEnd:
				require.NotNil(t, all[0].Acknowledged)
			case Mixed:
				require.Equal(t, 3, all[0].Reads.Consumers)
				require.Positive(t, all[0].Reads.Latency.P50)
			case CatchUp:
				require.NotNil(t, all[0].CatchUp)
				require.Positive(t, all[0].Reads.RecordsPerSecond)
				require.InEpsilon(t, all[0].Client.CPUSeconds, all[0].Client.CPUPerMillion*float64(all[0].Records+all[0].Reads.Records)/1e6, 0.001)
			case Failover:
				require.Equal(t, "nothing at all", all[0].Failover.Fault)
			}
		})
	}
	require.Equal(t, []string{topicName}, topics(t, n.addr), "the topics of the runs are gone")
}

// Goal: a failover that leaves the cluster too slow for the rate has no figure.
func TestFailoverThatIsNotMended(t *testing.T) {
	tier.Integration(t)
	cluster, addr := fakeCluster(t)
	c := short(t, Failover, addr)
	// Long enough that much is left to write after the fault, also if it comes late.
	c.Rate, c.Concurrency, c.Duration = 300, 1, 2*time.Second
	c.Fault = func(context.Context, int32) (string, error) {
		cluster.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
			cluster.KeepControl()
			time.Sleep(10 * time.Millisecond)
			return nil, nil, false
		})
		return "every request takes longer", nil
	}
	_, err := Run(t.Context(), c)
	require.ErrorIs(t, err, ErrRefused)
	require.ErrorContains(t, err, "the rate was not reached")
}

// Goal: what programs read of a report stays where it is.
func TestJSONShape(t *testing.T) {
	n := startNode(t, 1)
	c := short(t, Produce, n.addr)
	c.Duration, c.Records = 0, 2000
	raw, err := json.Marshal(measured(t, c))
	require.NoError(t, err)
	var shape struct {
		Result struct {
			RecordsPerSecond *float64            `json:"records_per_second"`
			MBPerSecond      *float64            `json:"mb_per_second"`
			Latency          map[string]*float64 `json:"latency_ms"`
			Records          int64               `json:"records"`
			Verified         struct {
				Records int64 `json:"records"`
			} `json:"verified"`
		} `json:"result"`
		Results []any `json:"results"`
	}
	require.NoError(t, json.Unmarshal(raw, &shape), "%s", raw)
	require.Positive(t, *shape.Result.RecordsPerSecond)
	require.Positive(t, *shape.Result.MBPerSecond)
	for _, name := range []string{"p50", "p90", "p99", "p999", "max"} {
		require.NotNil(t, shape.Result.Latency[name], "%s in %s", name, raw)
		require.Positive(t, *shape.Result.Latency[name])
	}
	require.GreaterOrEqual(t, shape.Result.Records, int64(2000))
	require.GreaterOrEqual(t, shape.Result.Verified.Records, shape.Result.Records)
	require.Empty(t, shape.Results)
	for _, name := range []string{`"machine":`, `"settings":`, `"server":`, `"acks":"all"`, `"loop":"closed"`} {
		require.Contains(t, string(raw), name)
	}
}

// Goal: codecs, acks and keys of all kinds are verified alike, also in a topic
// that exists and is kept.
func TestSettings(t *testing.T) {
	tier.Integration(t)
	n := startNode(t, 3)
	for i, c := range []struct{ acks, codec, keys, payload string }{
		{"all", "gzip", "uniform:100", PayloadText},
		{"1", "snappy", "random", PayloadText},
		{"0", "lz4", "zipf:50", PayloadZeros},
		{"-1", "zstd", "sequential:7", PayloadRandom},
	} {
		cfg := short(t, Produce, n.addr)
		cfg.Acks, cfg.Compression, cfg.Keys, cfg.Payload, cfg.Clients = c.acks, c.codec, c.keys, c.payload, []int{3}
		if i%2 == 0 {
			cfg.Topic = topicName
		}
		r := measured(t, cfg)
		require.Equal(t, c.codec, r.Settings.Compression)
		require.Equal(t, c.acks == "all" || c.acks == "-1", r.Settings.Idempotent)
	}
	cfg := short(t, Produce, n.addr)
	cfg.Keep = true
	measured(t, cfg)
	require.Len(t, topics(t, n.addr), 2)
}

func fakeCluster(t *testing.T) (*kfake.Cluster, string) {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c, c.ListenAddrs()[0]
}

// Goal: a server that acknowledges what it drops fails the run. Method: one
// produce request is answered without being served.
func TestServerThatLosesRecords(t *testing.T) {
	c, addr := fakeCluster(t)
	var seen atomic.Int64
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if seen.Add(1) != 5 {
			return nil, nil, false
		}
		produce := req.(*kmsg.ProduceRequest)
		resp := produce.ResponseKind().(*kmsg.ProduceResponse)
		for _, topic := range produce.Topics {
			rt := kmsg.NewProduceResponseTopic()
			rt.Topic, rt.TopicID = topic.Topic, topic.TopicID
			for _, p := range topic.Partitions {
				rp := kmsg.NewProduceResponseTopicPartition()
				rp.Partition, rp.BaseOffset = p.Partition, 1_000_000
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp, nil, true
	})
	cfg := short(t, Produce, addr)
	cfg.Idempotent, cfg.Partitions = false, []int{1}
	_, err := Run(t.Context(), cfg)
	require.Error(t, err)
	require.NotErrorIs(t, err, ErrRefused)
	require.Regexp(t, `lost|acknowledged at offset`, err.Error())
	require.Empty(t, topics(t, addr))
}

// Goal: a record that the server refuses fails the run.
func TestServerThatRefusesRecords(t *testing.T) {
	_, addr := fakeCluster(t)
	cfg := short(t, Produce, addr)
	cfg.TopicConfig = map[string]string{"max.message.bytes": "100"}
	_, err := Run(t.Context(), cfg)
	require.ErrorContains(t, err, "records failed, the first with: partition")
	require.ErrorContains(t, err, "MESSAGE_TOO_LARGE")
	require.Empty(t, topics(t, addr))
}

// Goal: a broker that dies amid a run ends it with a sentence.
func TestServerThatDies(t *testing.T) {
	tier.Integration(t)
	c, addr := fakeCluster(t)
	cfg := short(t, Produce, addr)
	cfg.Timeout, cfg.Duration, cfg.Records = time.Second, 0, 1<<40
	cfg.Keep = true // nobody is left to delete it
	var once atomic.Bool
	cfg.Log = func(string) {
		if once.CompareAndSwap(false, true) {
			time.AfterFunc(200*time.Millisecond, c.Close)
		}
	}
	_, err := Run(t.Context(), cfg)
	require.ErrorContains(t, err, "nothing was acknowledged or read for")
	require.ErrorContains(t, err, "is the server at "+addr+" alive?")
}

// Goal: an interrupted run says so and still deletes its topic.
func TestInterrupt(t *testing.T) {
	_, addr := fakeCluster(t)
	ctx, interrupt := context.WithCancel(t.Context())
	cfg := short(t, Produce, addr)
	cfg.Duration = time.Hour
	cfg.Log = func(string) { time.AfterFunc(100*time.Millisecond, interrupt) }
	_, err := Run(ctx, cfg)
	require.ErrorContains(t, err, "interrupted")
	require.Empty(t, topics(t, addr))
}

func TestUnreachable(t *testing.T) {
	_, err := Run(t.Context(), short(t, Produce, "127.0.0.1:1"))
	unreachable := (*UnreachableError)(nil)
	require.ErrorAs(t, err, &unreachable)
}

// Goal: what cannot be run is refused in one sentence before anything starts.
func TestValidate(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"there is no workload":                 func(c *Config) { c.Workload = "x" },
		"no bootstrap":                         func(c *Config) { c.Bootstrap = nil },
		"must not be negative":                 func(c *Config) { c.Linger = -1 },
		"either --duration or --records":       func(c *Config) { c.Duration = 0 },
		"--records 5 is too few":               func(c *Config) { c.Records = 5 },
		"--rate must be between":               func(c *Config) { c.Rate = -1 },
		"--rate 1 for 500ms is 0 records":      func(c *Config) { c.Rate = 1 },
		"--concurrency must be":                func(c *Config) { c.Concurrency = 0 },
		"--batch-bytes must be":                func(c *Config) { c.BatchBytes = 1 },
		"needs --batch-bytes of at least":      func(c *Config) { c.BatchBytes = 1200 },
		"--timeout must be":                    func(c *Config) { c.Timeout = 0 },
		"--partitions is empty":                func(c *Config) { c.Partitions = nil },
		"--partitions has several values":      func(c *Config) { c.Partitions = []int{1, 2} },
		"--partitions must be between":         func(c *Config) { c.Partitions = []int{0} },
		"--clients must be between 1":          func(c *Config) { c.Clients = []int{1 << 20} },
		"--keys":                               func(c *Config) { c.Keys = "x" },
		"--payload":                            func(c *Config) { c.Payload = "x" },
		"--compression":                        func(c *Config) { c.Compression = "x" },
		"--acks":                               func(c *Config) { c.Acks = "2" },
		"--consumers must be":                  func(c *Config) { c.Workload = Mixed },
		"--preload must be":                    func(c *Config) { c.Workload, c.Consumers = Consume, 1 },
		"catch-up needs a --rate":              func(c *Config) { c.Workload, c.Consumers, c.Preload = CatchUp, 1, 1000 },
		"failover needs to break":              func(c *Config) { c.Workload, c.Rate = Failover, 1000 },
		"--topic cannot be used":               func(c *Config) { c.Workload, c.Partitions, c.Topic = PartitionSweep, []int{1, 2}, "t" },
		"consume reads as fast":                func(c *Config) { c.Workload, c.Consumers, c.Preload, c.Rate = Consume, 1, 1000, 1000 },
		"consume needs a --duration":           func(c *Config) { c.Workload, c.Consumers, c.Preload, c.Duration, c.Records = Consume, 1, 1000, 0, 100 },
		"--record-size is empty":               func(c *Config) { c.Sizes = nil },
		"--record-size has several values":     func(c *Config) { c.Sizes = append(c.Sizes, c.Sizes[0]) },
		"--rate must be between 0, which is a": func(c *Config) { c.Rate = 1e9 },
	} {
		c := short(t, Produce, "x:1")
		c.Sizes = Defaults(Produce).Sizes
		change(&c)
		err := c.Validate()
		require.ErrorContains(t, err, want)
		require.ErrorIs(t, err, ErrConfig)
	}
	for _, w := range Workloads() {
		c := Defaults(w)
		c.Bootstrap, c.Fault = []string{"x:1"}, func(context.Context, int32) (string, error) { return "", nil }
		require.NoError(t, c.Validate(), w)
	}
}

// Goal: a report of a real run makes a page.
func TestReportOfARun(t *testing.T) {
	_, addr := fakeCluster(t)
	r := measured(t, short(t, Produce, addr))
	var page bytes.Buffer
	require.NoError(t, report.HTML(&page, []*report.Report{r}))
	require.Contains(t, page.String(), fmt.Sprintf(">%s<", r.Rows()[0][4]))
}
