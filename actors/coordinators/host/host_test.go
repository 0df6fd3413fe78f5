package host

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// counter is a minimal kind. Each LeaveGroup request appends one record and sets a deadline.
type counter struct {
	*Coordinator[string]

	next    int64
	records int
	busy    map[string]bool
	expired []string
}

var counterRequests = &Protocol{
	List: kmsg.ListGroups, Key: groupfsm.GroupOf, Split: groupfsm.Split, Merge: groupfsm.Merge, ErrorResponse: groupfsm.ErrorResponse,
}

func (c *counter) Replay(_, _ int64, _, _ []byte) error { c.records++; return nil }
func (c *counter) ReplayMarker(int64, int64, bool)      {}
func (c *counter) Advance(next int64)                   { c.next = next }
func (c *counter) NextOffset() int64                    { return c.next }

func (c *counter) Reset() State                      { c.next, c.records = 0, 0; return c }
func (c *counter) Lead(*runtime.Context)             { c.busy = map[string]bool{} }
func (c *counter) Resign()                           { c.busy = nil }
func (c *counter) Handle(*runtime.Context, any) bool { return false }
func (c *counter) SetAhead(int64, int64)             {}
func (c *counter) Busy(key string) bool              { return c.busy[key] }

func (c *counter) Timeout(_ *runtime.Context, key string, _ int64) {
	c.expired = append(c.expired, key)
}

func (c *counter) Admit(ctx *runtime.Context, r *Request) {
	key, _ := groupfsm.GroupOf(r.Body)
	c.Enqueue(ctx, key, r)
}

func (c *counter) Decide(ctx *runtime.Context, r *Request) {
	key, _ := groupfsm.GroupOf(r.Body)
	token := c.Track(r)
	c.busy[key] = true
	c.At(c.NowMs(ctx)+1000, key)
	c.Append(ctx, key, []groupfsm.Record{{Key: []byte(key)}}, nil, func(code int16) {
		c.busy[key] = false
		c.Reply([]groupfsm.Reply{{Token: token, Response: groupfsm.ErrorResponse(r.Body, code)}})
	})
}

// recordingLog keeps the appends; the test decides their outcome.
type recordingLog struct{ appends []statelog.Append }

func (*recordingLog) Attach(to *runtime.Ref, _ int32)            { to.Send(&statelog.Restart{}) }
func (*recordingLog) Confirm(*runtime.Ref, int32, int32, uint64) {}
func (l *recordingLog) Append(_ *runtime.Ref, a statelog.Append) { l.appends = append(l.appends, a) }

// A kind that implements only Machine gets routing, replay, R21 and deadlines from the host.
func TestHostRunsANewKind(t *testing.T) {
	t.Parallel()
	sim := runtime.NewSim(1, runtime.SimOptions{Policy: runtime.FIFO, TimerRace: -1})
	log, c := new(recordingLog), new(counter)
	opts := Options{Partitions: 1, Instance: 2, Log: log}
	props, err := opts.Props("counter", func() runtime.Actor {
		c.Coordinator = NewCoordinator(opts, c)
		return c
	})
	require.NoError(t, err)
	require.Equal(t, "counter/0.2", props.Name)
	ref, err := sim.System().Spawn(props)
	require.NoError(t, err)
	send := func(msg any) {
		ref.Send(msg)
		sim.RunFor(time.Millisecond, 1000)
	}
	var codes []int16
	router := Router{Protocol: counterRequests, Partitions: func() int32 { return 1 }, Lookup: func(int32) *runtime.Ref { return ref }}
	ask := func() {
		router.Send(&kmsg.LeaveGroupRequest{Group: "k"}, Client{}, func(resp kmsg.Response) {
			codes = append(codes, resp.(*kmsg.LeaveGroupResponse).ErrorCode)
		})
		sim.RunFor(time.Millisecond, 1000)
	}

	send(&statelog.BecomeLeader{Epoch: 1})
	ask()
	ask()
	ask()
	require.Len(t, log.appends, 1, "one append in flight per key")
	send(&statelog.Appended{Token: log.appends[0].Token, NextOffset: 1})
	require.Empty(t, codes, "the record is not replayed yet")
	send(&statelog.Applied{Batch: log.appends[0].Batch})
	require.Equal(t, []int16{0}, codes)
	require.Equal(t, 1, c.records)
	require.Len(t, log.appends, 2, "the queue has resumed")

	require.Empty(t, c.expired)
	sim.RunFor(2*time.Second, 1000)
	require.Equal(t, []string{"k", "k"}, c.expired)

	send(&statelog.Resign{Epoch: 1})
	require.Equal(t, []int16{0, kerr.NotCoordinator.Code, kerr.NotCoordinator.Code}, codes)
}
