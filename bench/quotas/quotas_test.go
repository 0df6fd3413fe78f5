//go:build integration

// Package quotas measures how exactly byte quotas hold for Java, librdkafka and franz-go. Run it
// with "make quotas".
//
// Each library runs every mode at the same time, as a client id and with a topic that are both
// named LIBRARY-MODE. The programs in testdata do what franz does in this file. Rates count the
// values of the records that reached the log or the application, not what the broker has charged.
package quotas

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker/brokertest"
)

var clients = flag.String("clients", "", "the directory into which .ci/clients/run has installed the clients")

const (
	rate        = 1 << 20
	recordBytes = 4096
	window      = 30 * time.Second
	// A producer that reconnects sends this many records on each connection.
	perConnection = 64
	// In mode debt, an idempotent producer sends three batches of 30 seconds' worth each, so that
	// the broker rejects some. Every record must arrive once and in order.
	debtRate, debtRecords = 16 << 10, 360
)

var modes = []string{"produce", "acks0", "reconnect", "acks0-reconnect", "fetch", "fetch-reconnect", "debt"}

func TestByteQuotasHold(t *testing.T) {
	if *clients == "" {
		t.Skip("run by 'make quotas'")
	}
	b := brokertest.Start(t)
	cl := brokertest.Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	admin := kadm.NewClient(cl)
	var wg, loads sync.WaitGroup
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer loads.Wait()
	defer cancel()
	brokertest.MustCreateTopic(ctx, t, cl, 1, 1, "source")
	for range 128 * rate / recordBytes {
		cl.Produce(ctx, &kgo.Record{Topic: "source", Value: make([]byte, recordBytes)}, nil)
	}
	require.NoError(t, cl.Flush(ctx))
	fetched := make(map[string]*atomic.Int64)
	for _, library := range []string{"franz", "java", "librdkafka"} {
		for _, mode := range modes {
			fetched[library+"-"+mode] = new(atomic.Int64)
			prepare(ctx, t, cl, library+"-"+mode)
		}
	}
	args := append([]string{b.Addrs().Kafka}, modes...)
	loads.Go(func() {
		run(ctx, t, fetched, "java", append([]string{
			"-Xmx512m", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
			"-cp", filepath.Join(*clients, "java/dependency/*"), "testdata/Load.java",
		}, args...))
	})
	loads.Go(func() {
		run(ctx, t, fetched, filepath.Join(*clients, "venv/confluent/bin/python"), append([]string{"-B", "testdata/load.py"}, args...))
	})
	for _, mode := range modes {
		loads.Go(func() { franz(ctx, t, b.Addrs().Kafka, mode, fetched["franz-"+mode]) })
	}
	for name, n := range fetched {
		records := func() int64 {
			ends, err := admin.ListEndOffsets(ctx, name)
			assert.NoError(t, err)
			return n.Load() + ends[name][0].Offset
		}
		if strings.HasSuffix(name, "debt") {
			wg.Go(func() { checkDebt(ctx, t, b.Addrs().Kafka, name) })
		} else {
			wg.Go(func() { measure(ctx, t, name, records) })
		}
	}
	wg.Wait()
	for line := range strings.Lines(brokertest.Get(t, b, "/metrics")) {
		if strings.HasPrefix(line, "chronik_quota_rejected_total") && !strings.HasSuffix(line, " 0\n") {
			t.Log(strings.TrimSpace(line))
		}
	}
}

// prepare creates the topic and the quotas of a case.
func prepare(ctx context.Context, t *testing.T, cl *kgo.Client, name string) {
	t.Helper()
	brokertest.MustCreateTopic(ctx, t, cl, 1, 1, name)
	limit := float64(rate)
	if strings.HasSuffix(name, "debt") {
		limit = debtRate
	}
	done, err := kadm.NewClient(cl).AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &name}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: limit}, {Key: "consumer_byte_rate", Value: limit}},
	}})
	require.NoError(t, err)
	require.NoError(t, done[0].Err)
}

// measure waits until the burst is spent, and compares the rate of the next window with the quota.
func measure(ctx context.Context, t *testing.T, name string, records func() int64) {
	t.Helper()
	for records() == 0 && ctx.Err() == nil {
		time.Sleep(time.Second)
	}
	time.Sleep(window) // the slowest case needs about 10 s to spend the burst
	start, before := time.Now(), records()
	time.Sleep(window)
	ratio := float64((records()-before)*recordBytes) / time.Since(start).Seconds() / rate
	t.Logf("%-28s %5.1f %% of the quota", name, 100*ratio)
	assert.InDelta(t, 1, ratio, 0.1, name)
}

func checkDebt(ctx context.Context, t *testing.T, addr, name string) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics(name))
	if !assert.NoError(t, err) {
		return
	}
	defer cl.Close()
	next := 0
	for next < debtRecords && assert.NoError(t, ctx.Err(), "%s has %d records", name, next) {
		for _, r := range cl.PollFetches(ctx).Records() {
			if !assert.Equal(t, string(value(next)[:8]), string(r.Value[:8]), name) {
				return
			}
			next++
		}
	}
	t.Logf("%-28s %d records in order", name, next)
}

func value(i int) []byte { return fmt.Appendf(nil, "%-*d", recordBytes, i) }

// run runs a program until ctx is done. Each line of its output is a case and a number of records
// that it has just fetched.
func run(ctx context.Context, t *testing.T, fetched map[string]*atomic.Int64, program string, args []string) {
	t.Helper()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if !assert.NoError(t, err) || !assert.NoError(t, cmd.Start()) {
		return
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var name string
		var n int64
		if _, err := fmt.Sscan(lines.Text(), &name, &n); assert.NoError(t, err, lines.Text()) {
			fetched[name].Add(n)
		}
	}
	err = cmd.Wait()
	assert.Error(t, ctx.Err(), "%s exited early: %v", program, err)
}

// franz runs one mode with franz-go.
func franz(ctx context.Context, t *testing.T, addr, mode string, fetched *atomic.Int64) {
	t.Helper()
	fetch, again := strings.HasPrefix(mode, "fetch"), strings.HasSuffix(mode, "reconnect")
	opts := []kgo.Opt{
		kgo.SeedBrokers(addr), kgo.ClientID("franz-" + mode), kgo.DefaultProduceTopic("franz-" + mode),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(1000),
	}
	switch {
	case fetch:
		opts = append(opts, kgo.ConsumeTopics("source"))
	case strings.HasPrefix(mode, "acks0"):
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	case mode == "debt":
		opts = append(opts, kgo.ProducerBatchMaxBytes(500_000), kgo.ProducerLinger(time.Second))
	}
	for ctx.Err() == nil {
		cl, err := kgo.NewClient(opts...)
		if !assert.NoError(t, err) {
			return
		}
		for i := 0; ctx.Err() == nil && (!again || i < perConnection) && (mode != "debt" || i < debtRecords); i++ {
			if !fetch {
				cl.Produce(ctx, &kgo.Record{Value: value(i)}, nil)
			} else if fetched.Add(int64(cl.PollFetches(ctx).NumRecords())); again {
				break
			}
		}
		cl.Flush(ctx) // the test is over
		cl.Close()
		if !again {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}
