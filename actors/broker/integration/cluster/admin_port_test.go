package cluster_test

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker/brokertest"
)

// Goal: the admin port answers from the first moment of a start to the last one of a stop.
// Method: ask for everything all the time; the race detector and panics tell.
func TestAdminPortAnswersWhileTheNodeStartsAndStops(t *testing.T) {
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.AdminAddr = brokertest.FreeAddr(t)
	var asking sync.WaitGroup
	over, answers := make(chan struct{}), make([]atomic.Int64, 6)
	for i, path := range []string{"/ready", "/health", "/metrics", "/api/v1/cluster", "/api/v1/doctor", "/api/v1/topics"} {
		asking.Go(func() {
			for {
				select {
				case <-over:
					return
				default:
				}
				if resp, err := http.Get("http://" + cfg.AdminAddr + path); err == nil {
					resp.Body.Close()
					answers[i].Add(1)
				}
			}
		})
	}
	for range 2 {
		b := brokertest.StartConfig(t, cfg)
		brokertest.Stop(t, b)
	}
	close(over)
	asking.Wait()
	for i := range answers {
		require.Positive(t, answers[i].Load())
	}
}
