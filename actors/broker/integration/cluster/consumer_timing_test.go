//go:build integration

package cluster_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/broker/brokertest"
)

var timed = flag.Bool("timed", false, "also fail if a consumer group takes too long; needs an idle machine")

// within logs a duration, and with -timed requires that it is within its limit.
func within(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	t.Logf("%s: %v (limit %v)", what, took.Round(time.Millisecond), limit)
	require.False(t, *timed && took > limit, what)
}

// run sends heartbeats at the interval that the coordinator requests, until stop is closed.
func (m *consumer) run(stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(m.interval):
			m.beat()
		}
	}
}

// runner starts members in the background, and returns a function that stops all of them.
func runner() (start func(m *consumer, joined func()), stop func()) {
	var wg sync.WaitGroup
	done := make(chan struct{})
	return func(m *consumer, joined func()) {
		wg.Go(func() {
			func() {
				defer joined()
				m.beat()
			}()
			m.run(done)
		})
	}, func() { close(done); wg.Wait() }
}

// A dead member's partitions move after its session timeout, and no others move.
func TestOnlyPartitionsOfDeadMemberMove(t *testing.T) {
	t.Parallel()
	const session, interval = 6 * time.Second, 2 * time.Second
	c := brokertest.StartCluster(t, 3)
	g := newConsumerGroup(t, c.Client(), 40, "consumer.session.timeout.ms", "6000", heartbeatInterval, "2000")
	members := make([]*consumer, 10)
	for i := range members {
		members[i] = g.member(fmt.Sprint("m", i))
	}
	g.settle(40, members...)
	before, dead := g.ownership(), members[3]
	require.Len(t, dead.owned, 4)
	died := time.Now()
	dead.beat()
	orphans := dead.owned
	dead.own(nil)
	start, stop := runner()
	defer stop()
	for _, m := range members {
		if m != dead {
			start(m, func() {})
		}
	}
	var after map[topicPartition]string
	brokertest.Eventually(t, func() bool {
		after = g.ownership()
		require.False(t, len(after) > 36 && time.Since(died) < session-100*time.Millisecond, "a partition moved before the session ended")
		return len(after) == 40
	})
	within(t, "a dead member's partitions have new owners", time.Since(died), session+interval+time.Second)
	for _, p := range orphans {
		before[p] = after[p]
	}
	require.Equal(t, before, after)
	require.ErrorIs(t, dead.send(), kerr.UnknownMemberID)
}

// A thousand members, each on its own connection, join a group whose only member owns everything.
func TestThousandMembersSettle(t *testing.T) {
	t.Parallel()
	const members, partitions = 1000, 1000
	c := brokertest.StartCluster(t, 3)
	g := newConsumerGroup(t, c.Client(), partitions)
	first := g.member("first")
	g.settle(partitions, first)
	_, coordinator := c.ByID(g.describe().Coordinator.NodeID)
	start, stop := runner()
	defer stop()
	start(first, func() {})
	var joining sync.WaitGroup
	began := time.Now()
	for i := 1; i < members; i++ {
		m := g.member(fmt.Sprint("m", i))
		m.conn = brokertest.Dial(t, coordinator)
		joining.Add(1)
		start(m, joining.Done)
	}
	joining.Wait()
	joined := time.Now()
	t.Logf("%d members joined in %v", members, joined.Sub(began).Round(time.Millisecond))
	brokertest.Eventually(t, func() bool {
		return len(slices.Compact(slices.Sorted(maps.Values(g.ownership())))) == members && g.describe().State == "Stable"
	})
	within(t, "every member owns a partition and the group is stable", time.Since(joined), 10*time.Second)
}
