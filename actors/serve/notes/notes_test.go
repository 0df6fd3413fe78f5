package notes

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/health/why"
	"chronik/internal/tier"
)

var (
	start = time.Unix(1_800_000_000, 0)
	app   = why.Client{ID: "app", Host: "10.0.0.1"}
)

func report(f *Fetches, at time.Time, clients ...why.Client) (out why.Activity) {
	f.Report(&why.Query{Partitions: []uint64{1}, Clients: clients}, at, &out)
	return out
}

func TestNotesFollowAConnection(t *testing.T) {
	t.Parallel()
	var f Fetches
	ctx, disconnect := context.WithCancel(t.Context())
	r := f.Open(ctx, app, "alice")
	for _, step := range []struct{ from, next, wantFrom, wantReads int64 }{
		{0, 10, 0, 1}, {10, 20, 0, 1}, {15, 20, 15, 2}, {15, 30, 15, 3}, {30, 30, 15, 3}, {50, 60, 50, 1},
	} {
		r.Read(1, step.from, step.next, true, start)
		want := why.Fetch{Client: app, User: "alice", Partition: 1, From: step.wantFrom, Next: step.next, Reads: int(step.wantReads), Open: true, Committed: true}
		require.Equal(t, []why.Fetch{want}, report(&f, start, app).Fetches)
	}
	require.Empty(t, report(&f, start, why.Client{ID: "other"}).Fetches)
	disconnect()
	require.Eventually(t, func() bool { return !report(&f, start).Fetches[0].Open }, tier.Timeout, time.Millisecond)
	require.Empty(t, report(&f, start.Add(keptFor+time.Second)).Fetches)
	require.Zero(t, f.count.Load())
}

func TestReadDoesNotAllocate(t *testing.T) {
	r := new(Fetches).Open(t.Context(), app, "")
	require.Zero(t, testing.AllocsPerRun(100, func() { r.Read(1, 0, 10, false, start) }))
}

func TestNotesAreBounded(t *testing.T) {
	t.Parallel()
	var f Fetches
	r := f.Open(t.Context(), app, "")
	for p := range uint64(notesMax + 10) {
		r.Read(p, 0, 10, false, start)
	}
	require.Len(t, r.notes, notesMax)
	require.True(t, report(&f, start).Incomplete)
	f.Open(t.Context(), app, "").Read(1, 0, 10, false, start.Add(2*keptFor))
	require.Zero(t, f.count.Load(), "the expired notes of an idle connection make room")

	for range 2 * closedMax {
		ctx, disconnect := context.WithCancel(t.Context())
		f.Open(ctx, app, "").Read(1, 0, 10, false, start)
		disconnect()
	}
	require.Eventually(t, func() bool { return f.count.Load() == closedMax }, tier.Timeout, time.Millisecond)

	var ring Accesses
	for i := range 3 * accessesMax {
		ring.Add(why.Access{Name: strconv.Itoa(i / 2)}, "Fetch", start)
	}
	recent := ring.Recent(start)
	require.Len(t, recent, accessesMax)
	require.Len(t, ring.index, accessesMax)
	require.Equal(t, 2, recent[0].Count)
	require.Empty(t, ring.Recent(start.Add(2*keptFor)))
}
