//go:build integration

package kafka_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker/brokertest"
)

// A group reads everything once, commits, and resumes where it committed after
// a restart of the broker.
func TestGroupResumesAfterRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.InDir(dir))
	ctx := brokertest.Context(t)
	produce := func(c *kgo.Client, from, to int) {
		for i := from; i < to; i++ {
			c.Produce(ctx, &kgo.Record{Topic: "jobs", Value: fmt.Appendf(nil, "%d", i)}, nil)
		}
		require.NoError(t, c.Flush(ctx))
	}
	consume := func(c *kgo.Client, n int) map[string]int {
		got := make(map[string]int)
		for len(got) < n {
			fs := c.PollFetches(ctx)
			require.NoError(t, ctx.Err())
			fs.EachRecord(func(r *kgo.Record) { got[string(r.Value)]++ })
		}
		return got
	}
	c := brokertest.Client(t, b)
	brokertest.MustCreateTopic(ctx, t, c, 4, 1, "jobs")
	produce(c, 0, 500)
	g := brokertest.Client(t, b, kgo.ConsumerGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	require.Len(t, consume(g, 500), 500)
	require.NoError(t, g.CommitUncommittedOffsets(ctx))
	g.Close()
	produce(c, 500, 700)
	c.Close()
	require.NoError(t, b.Close(ctx))

	b = brokertest.Start(t, brokertest.InDir(dir))
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	g = brokertest.Client(t, b, kgo.ConsumerGroup("workers"), kgo.ConsumeTopics("jobs"))
	got := consume(g, 200)
	require.Len(t, got, 200)
	for i := 500; i < 700; i++ {
		require.Equal(t, 1, got[fmt.Sprint(i)], "record %d", i)
	}
}

// Offsets of a group are deleted for topics that it does not read any more, and
// stay deleted after a restart; others are kept.
func TestOffsetsAreDeleted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.InDir(dir))
	ctx := brokertest.Context(t)
	c := brokertest.Client(t, b)
	a := kadm.NewClient(c)
	_, err := a.CreateTopics(ctx, 1, 1, nil, "old", "new")
	require.NoError(t, err)
	commits := kadm.Offsets{}
	commits.AddOffset("old", 0, 5, -1)
	commits.AddOffset("new", 0, 7, -1)
	require.NoError(t, a.CommitAllOffsets(ctx, "workers", commits))
	res, err := a.DeleteOffsets(ctx, "workers", kadm.TopicsSet{"old": {0: {}}})
	require.NoError(t, err)
	require.NoError(t, res.Error())
	_, err = a.DeleteOffsets(ctx, "nobody", kadm.TopicsSet{"old": {0: {}}})
	require.ErrorIs(t, err, kerr.GroupIDNotFound)
	check := func(a *kadm.Client) {
		got, err := a.FetchOffsets(ctx, "workers")
		require.NoError(t, err)
		_, found := got.Lookup("old", 0)
		require.False(t, found)
		kept, found := got.Lookup("new", 0)
		require.True(t, found)
		require.EqualValues(t, 7, kept.At)
	}
	check(a)
	c.Close()
	require.NoError(t, b.Close(ctx))
	b = brokertest.Start(t, brokertest.InDir(dir))
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	check(kadm.NewClient(brokertest.Client(t, b)))
}
