//go:build integration

package broker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/actors/broker"
	"chronik/actors/chaos"
)

// Goal: who creates a topic that somebody else deletes at once is answered, and not
// only when the request's time is over. Method: the actor that opens partitions stands
// still until the topic is gone again.
func TestCreatedAndDeletedAtOnce(t *testing.T) {
	t.Parallel()
	cfg := nodeConfig(t)
	cfg.Chaos = true
	b, err := broker.Start(t.Context(), cfg)
	require.NoError(t, err)
	defer closeBroker(t, b)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	first, second := kadm.NewClient(client(t, b)), kadm.NewClient(client(t, b))
	first.SetTimeoutMillis(60_000)
	fault := inject(t, b, chaos.Request{Target: "replicas", Fault: chaos.Stall, For: chaos.Duration(time.Minute)})
	created := make(chan error, 1)
	go func() {
		_, err := first.CreateTopic(ctx, 1, 1, nil, "short-lived")
		created <- err
	}()
	eventually(t, func() bool {
		_, err := second.DeleteTopic(ctx, "short-lived")
		return err == nil
	})
	status, body := askAdmin(t, b, "DELETE", "/api/v1/chaos/faults", fault)
	require.Equal(t, 200, status, body)
	require.NoError(t, <-created)
}
