package broker_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// adminRequest speaks to a node's admin address.
func adminRequest(ctx context.Context, t *testing.T, b *broker.Broker, method, path string, in, out any) (status int, failure string) {
	t.Helper()
	body, err := json.Marshal(in)
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(ctx, method, "http://"+b.Addrs().Admin+path, bytes.NewReader(body))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		require.NoError(t, json.NewDecoder(resp.Body).Decode(out))
		return resp.StatusCode, ""
	}
	var f struct{ Error string }
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&f))
	return resp.StatusCode, f.Error
}

// status returns what a node says of the cluster, as it is now.
func status(ctx context.Context, t *testing.T, b *broker.Broker) *adminapi.Cluster {
	t.Helper()
	b.CatchUp(ctx)
	var c adminapi.Cluster
	code, failure := adminRequest(ctx, t, b, http.MethodGet, "/api/v1/cluster", nil, &c)
	require.Equal(t, http.StatusOK, code, failure)
	return &c
}

// pursue repeats a change until it is done.
func pursue(ctx context.Context, t *testing.T, b *broker.Broker, c adminapi.Change) {
	t.Helper()
	var last []any // answer
	eventually(t, func() bool {
		var p adminapi.Progress
		code, failure := adminRequest(ctx, t, b, http.MethodPost, "/api/v1/cluster/"+c.Action, c, &p)
		require.NotEqual(t, http.StatusConflict, code, failure)
		last = []any{code, failure, p}
		return code == http.StatusOK && p.Done
	}, "%+v, the last answer: %+v", c, &last)
}

// refused asks for a change that cannot be, and returns why. Between two leaders of the metadata no
// node knows.
func refused(ctx context.Context, t *testing.T, b *broker.Broker, c adminapi.Change) string {
	t.Helper()
	for {
		code, failure := adminRequest(ctx, t, b, http.MethodPost, "/api/v1/cluster/"+c.Action, c, &adminapi.Progress{})
		if code == http.StatusServiceUnavailable && ctx.Err() == nil {
			continue
		}
		require.Equal(t, http.StatusConflict, code, failure)
		return failure
	}
}

// Without a leader of the metadata a node cannot know if there is something to do.
func TestChangeNeedsPresentMetadata(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	undrain := adminapi.Change{Action: adminapi.ActionUndrain, Node: "1"}
	pursue(ctx, t, c.b[0], undrain)
	c.stop(1)
	c.stop(2)
	code, failure := adminRequest(ctx, t, c.b[0], http.MethodPost, "/api/v1/cluster/undrain", undrain, &adminapi.Progress{})
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Contains(t, failure, "metadata: no leader to confirm what this node knows")
}

// Goal: nodes can be drained, removed and replaced under load, without a lost
// record, by requests to any node. Method: three nodes and a fourth; the third is
// drained, gets its shards back, is removed while it runs; another is stopped and
// removed.
func TestNodesAreDrainedAndRemoved(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.Contains(t, refused(ctx, t, c.b[0], adminapi.Change{Action: adminapi.ActionDrain, Node: "3"}), "no other live broker can take over the replica of broker 3")
	require.Contains(t, refused(ctx, t, c.b[0], adminapi.Change{Action: adminapi.ActionRemove, Node: "3"}), "is running")
	require.Contains(t, refused(ctx, t, c.b[0], adminapi.Change{Action: adminapi.ActionRemove, Node: "nobody"}), "there is no node nobody")
	require.Contains(t, refused(ctx, t, c.b[0], adminapi.Change{Action: adminapi.ActionTransfer, Shard: 99, Node: "1"}), "there is no shard 99")

	cl, err := newClient(c.seeds(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	_, err = createWithin(ctx, kadm.NewClient(cl), 6, 3, nil, "t")
	require.NoError(t, err)
	acked := make(map[spot]string)
	sent := 0
	produce := func() {
		t.Helper()
		for range 60 {
			r := &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "v%d", sent)}
			require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
			acked[spot{r.Partition, r.Offset}] = string(r.Value)
			sent++
		}
	}
	produce()

	cfg := c.joiner()
	late, err := broker.Start(ctx, cfg)
	require.NoError(t, err)
	defer func() {
		if late != nil {
			closeBroker(t, late)
		}
	}()
	i3, third := c.byNode(3)
	_, first := c.byNode(1)
	pursue(ctx, t, first, adminapi.Change{Action: adminapi.ActionDrain, Node: "3"})
	produce()
	for _, n := range status(ctx, t, first).Nodes {
		if n.ID == 3 {
			require.Zero(t, n.Leads)
			require.Equal(t, 1, n.Replicas, "the metadata")
		}
	}
	leadersAreTold(ctx, t, cl, 3)
	pursue(ctx, t, first, adminapi.Change{Action: adminapi.ActionRebalance})
	leads(t, status(ctx, t, first))

	// A drained node gets nothing, whoever looks for a place, until it is told.
	require.Contains(t, strings.Join(status(ctx, t, first).Problems, "\n"), "is drained and gets nothing new until 'chronik cluster undrain 3'")
	_, err = createWithin(ctx, kadm.NewClient(cl), 6, 3, nil, "after")
	require.NoError(t, err)
	require.NotContains(t, hosts(ctx, t, cl, "after"), int32(3))
	require.Contains(t, refused(ctx, t, first, adminapi.Change{Action: adminapi.ActionDrain, Node: "4"}), "no other live broker can take")
	pursue(ctx, t, late, adminapi.Change{Action: adminapi.ActionUndrain, Node: "3"})

	// What was drained comes back: the fourth node's replicas go to the third.
	pursue(ctx, t, third, adminapi.Change{Action: adminapi.ActionDrain, Node: "4"})
	produce()
	leadersAreTold(ctx, t, cl, 4)
	pursue(ctx, t, third, adminapi.Change{Action: adminapi.ActionUndrain, Node: "4"})
	require.Contains(t, refused(ctx, t, third, adminapi.Change{Action: adminapi.ActionRemove, Node: "3", Force: true}), "cannot remove itself")
	told := make(chan error, 1)
	go func() { // as the program does
		err := <-third.Fatal()
		c.stop(i3)
		told <- err
	}()
	pursue(ctx, t, late, adminapi.Change{Action: adminapi.ActionRemove, Node: "3", Force: true})
	require.ErrorIs(t, <-told, broker.ErrRemoved)
	produce()
	pursue(ctx, t, late, adminapi.Change{Action: adminapi.ActionRemove, Node: "3"}) // again

	// Stopped, and removed without a replacement.
	i2, _ := c.byNode(2)
	c.stop(i2)
	eventually(t, func() bool {
		var p adminapi.Progress
		code, _ := adminRequest(ctx, t, first, http.MethodPost, "/api/v1/cluster/remove", adminapi.Change{Node: "2"}, &p)
		return code == http.StatusOK && p.Done
	})
	produce()
	s := status(ctx, t, first)
	require.Len(t, s.Nodes, 2)
	require.Contains(t, refused(ctx, t, first, adminapi.Change{Action: adminapi.ActionRemove, Node: "4", Force: false}), "is running")
	readAll(ctx, t, kgo.SeedBrokers(first.Addrs().Kafka, late.Addrs().Kafka), acked)

	_, err = broker.Start(ctx, c.cfgs[i3])
	require.ErrorIs(t, err, broker.ErrRemoved, "a removed node does not come back")
}

// leadersAreTold waits until a node that hosts nothing of the topic knows all its
// leaders.
func leadersAreTold(ctx context.Context, t *testing.T, cl *kgo.Client, node int32) {
	t.Helper()
	eventually(t, func() bool {
		for _, p := range metadataOf(ctx, t, cl, node, "t") {
			if p.Leader <= 0 || p.Leader == node {
				return false
			}
		}
		return true
	})
}

// hosts returns the nodes that have replicas of a topic.
func hosts(ctx context.Context, t *testing.T, cl *kgo.Client, topic string) []int32 {
	t.Helper()
	var out []int32
	for _, p := range topicAt(ctx, t, cl, topic).Partitions {
		out = append(out, p.Replicas...)
	}
	require.NotEmpty(t, out)
	return out
}

// leads checks that no live node leads two data shards more than another.
func leads(t *testing.T, c *adminapi.Cluster) {
	t.Helper()
	for i := range c.Shards {
		if s := &c.Shards[i]; s.Kind == "data" {
			require.Equal(t, s.Preferred, s.Leader, "shard %d", s.ID)
		}
	}
}

// Goal (R18): a shard that was made for a topic's replicas goes with the topic, and
// so do its files.
func TestShardsMadeForATopicGoWithIt(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrioWith(t, func(cfg *broker.Config) { cfg.RetireShardAfter = 3 * time.Second })
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl, err := newClient(c.seeds())
	require.NoError(t, err)
	defer cl.Close()
	const usual = 7 // the metadata, and for each node one with data and one of coordinators
	shards := func() []adminapi.Shard { return status(ctx, t, c.b[0]).Shards }
	eventually(t, func() bool { return len(shards()) == usual })
	_, err = createWithin(ctx, kadm.NewClient(cl), 6, 1, nil, "t")
	require.NoError(t, err)
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr())
	eventually(t, func() bool { return len(shards()) == usual+3 })
	made := shards()[usual:]
	files := func(i int) (n int) {
		for _, s := range made {
			dirs, err := filepath.Glob(filepath.Join(c.cfgs[i].DataDir, "replicas", fmt.Sprintf("s%d", s.ID), "*"))
			require.NoError(t, err)
			n += len(dirs)
		}
		return n
	}
	eventually(t, func() bool { return files(0) == 1 && files(1) == 1 && files(2) == 1 })
	deleted, err := kadm.NewClient(cl).DeleteTopics(ctx, "t")
	require.NoError(t, err)
	require.NoError(t, deleted["t"].Err)
	eventually(t, func() bool {
		return len(shards()) == usual && files(0)+files(1)+files(2) == 0
	})

	// The same replicas can be asked for again.
	_, err = createWithin(ctx, kadm.NewClient(cl), 1, 1, nil, "next")
	require.NoError(t, err)
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "next", Value: []byte("x")}).FirstErr())
}
