package storage_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// unbreakable is a process of which only the clock can be broken.
type unbreakable struct{ chaos.Process }

// Goal: the clock of a machine that is set by mistake deletes nothing, is found, and is still
// not believed after a restart of the node. Method: the clock jumps by more than a topic's
// retention; that retention works shows the other topic, whose records are really old.
func TestWrongClockDeletesNothing(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	cfg := brokertest.Config(t, brokertest.Small)
	cfg.FS, cfg.DataDir, cfg.Chaos = vfs.NewMem(1), "/data", true
	cfg.ChaosProcess = unbreakable{}
	cfg.RetentionInterval, cfg.CheckpointInterval = 10*time.Millisecond, 10*time.Millisecond
	b := brokertest.StartConfig(t, cfg)
	defer func() { brokertest.Stop(t, b) }()
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	day := "86400000"
	_, err := kadm.NewClient(brokertest.Client(t, b)).CreateTopics(ctx, 1, 1, map[string]*string{"retention.ms": &day}, "new", "old")
	require.NoError(t, err)
	write := func(topic string, at time.Time) {
		require.NoError(t, brokertest.Client(t, b).ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v"), Timestamp: at}).FirstErr())
	}
	starts := func() (fresh, old int64) {
		offsets, err := kadm.NewClient(brokertest.Client(t, b)).ListStartOffsets(ctx, "new", "old")
		require.NoError(t, err)
		return offsets["new"][0].Offset, offsets["old"][0].Offset
	}
	write("new", time.Now())
	for round := range int64(2) {
		brokertest.InjectFault(t, b, chaos.Request{Target: "process", Fault: chaos.ClockJump, By: chaos.Duration(25 * time.Hour), For: chaos.Duration(time.Minute)})
		brokertest.Eventually(t, func() bool {
			_, body := brokertest.HTTP(t, b, http.MethodGet, "/api/v1/doctor", nil)
			return strings.Contains(body, "is 25h0m0s ahead")
		})
		write("old", time.Now().Add(-48*time.Hour))
		brokertest.Eventually(t, func() bool { _, old := starts(); return old == round+1 })
		fresh, _ := starts()
		require.Zero(t, fresh)
		if round == 0 {
			brokertest.Stop(t, b)
			b = brokertest.StartConfig(t, cfg)
		}
	}
}
