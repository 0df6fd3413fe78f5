package cluster_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/runtime"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// broken fails at every message.
type broken struct{}

func (broken) Receive(*runtime.Context, any) { panic("planted") }

// Goal: an actor that cannot be kept alive is never missing in silence: the node
// names it if others can go on without it, and ends if not. Method: actors of
// both kinds that fail at once and may not be restarted.
func TestActorThatGivesUpIsVisible(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)))
	fail := func(name string) {
		t.Helper()
		ref, err := brokertest.Inspect(b).System().Spawn(runtime.Props{
			Name: name, New: func() runtime.Actor { return broken{} }, Supervision: runtime.Supervision{MaxFailures: -1},
		})
		require.NoError(t, err)
		ref.Send(struct{}{})
		<-ref.Done()
	}
	for _, name := range []string{"link/a/b", "coordinator/99", "transactions/99"} {
		fail(name)
		require.Contains(t, brokertest.AwaitReady(t, b), "actor "+name+" stopped permanently after 1 failures: ")
		require.Empty(t, b.Fatal(), name)
	}
	fail("commit/99.1")
	select {
	case err := <-b.Fatal():
		require.ErrorIs(t, err, broker.ErrActorGaveUp)
		require.ErrorContains(t, err, "commit/99.1")
	case <-time.After(tier.Timeout):
		t.Fatal("the node goes on")
	}
	status, _ := brokertest.HTTP(t, b, http.MethodGet, "/ready", nil)
	require.Equal(t, 503, status)
	brokertest.Stop(t, b)
}
