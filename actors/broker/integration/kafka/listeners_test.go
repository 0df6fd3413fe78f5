package kafka_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
)

// A client is told the addresses of the listener that it came in on.
func TestMetadataAnswersForTheListener(t *testing.T) {
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Listeners = []broker.Listener{
		{Name: "INTERNAL", Addr: "127.0.0.1:0"},
		{Name: "EXTERNAL", Addr: "127.0.0.1:0", Advertise: "broker.example:0"},
	}
	b := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, b)
	for i, host := range []string{"127.0.0.1", "broker.example"} {
		l := b.Addrs().Listeners[i]
		cl, err := brokertest.NewClient(kgo.SeedBrokers(l.Addr))
		require.NoError(t, err)
		defer cl.Close()
		m, err := kadm.NewClient(cl).BrokerMetadata(t.Context())
		require.NoError(t, err)
		require.Len(t, m.Brokers, 1)
		_, port, err := net.SplitHostPort(l.Addr)
		require.NoError(t, err)
		require.Equal(t, host, m.Brokers[0].Host)
		require.Equal(t, port, strconv.Itoa(int(m.Brokers[0].Port)))
	}
}

func TestParseListeners(t *testing.T) {
	t.Parallel()
	got, err := broker.ParseListeners("INTERNAL://10.0.0.1:9092, EXTERNAL://0.0.0.0:9094", "EXTERNAL://host:19094")
	require.NoError(t, err)
	require.Equal(t, []broker.Listener{
		{Name: "INTERNAL", Addr: "10.0.0.1:9092"},
		{Name: "EXTERNAL", Addr: "0.0.0.0:9094", Advertise: "host:19094"},
	}, got)
	_, err = broker.ParseListeners("A://:1,A://:2", "")
	require.ErrorContains(t, err, "A is defined twice")
	_, err = broker.ParseListeners("A://:1", "B://h:1")
	require.ErrorContains(t, err, `"B"`)
	for _, bad := range []string{"127.0.0.1:9092", "a://h:1", "A://h", "A://h:1:2"} {
		l, err := broker.ParseListeners(bad, "")
		require.NoError(t, err)
		cfg := broker.Config{Listeners: l}
		cfg.EnsureDefaults()
		require.Error(t, cfg.Validate(), bad)
	}
}

// Goal: clients of a node that does not serve yet go on to the next one at once. Method: it
// waits for two others that never come.
func TestKafkaPortIsClosedUntilTheNodeServes(t *testing.T) {
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.KafkaAddr, cfg.AdminAddr = brokertest.FreeAddr(t), brokertest.FreeAddr(t)
	cfg.Expect, cfg.Join = 3, []string{brokertest.FreeAddr(t)}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := broker.Start(ctx, cfg)
		ended <- err
	}()
	brokertest.Eventually(t, func() bool {
		resp, err := http.Get("http://" + cfg.AdminAddr + "/ready")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return err == nil && strings.Contains(string(body), "waiting")
	})
	_, err := net.Dial("tcp", cfg.KafkaAddr)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
}
