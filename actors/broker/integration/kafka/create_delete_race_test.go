//go:build integration

package kafka_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
)

// Goal: who creates a topic that somebody else deletes at once is answered, and not
// only when the request's time is over. Method: the actor that opens partitions stands
// still until the topic is gone again.
func TestCreatedAndDeletedAtOnce(t *testing.T) {
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Chaos = true
	b := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, b)
	ctx := brokertest.Context(t)
	first, second := kadm.NewClient(brokertest.Client(t, b)), kadm.NewClient(brokertest.Client(t, b))
	first.SetTimeoutMillis(60_000)
	fault := brokertest.InjectFault(t, b, chaos.Request{Target: "replicas", Fault: chaos.Stall, For: chaos.Duration(time.Minute)})
	created := make(chan error, 1)
	go func() {
		_, err := first.CreateTopic(ctx, 1, 1, nil, "short-lived")
		created <- err
	}()
	brokertest.Eventually(t, func() bool {
		_, err := second.DeleteTopic(ctx, "short-lived")
		return err == nil
	})
	status, body := brokertest.HTTP(t, b, "DELETE", "/api/v1/chaos/faults", fault)
	require.Equal(t, 200, status, body)
	require.NoError(t, <-created)
}
