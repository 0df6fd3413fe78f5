package experiment

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/chaos/cluster"
	"chronik/chaos/scenario"
)

// Goal: a fault that ends its node before the node could answer has happened, so
// that the end of the node is no surprise. Method: an admin address that breaks
// off after the request.
func TestAFaultMayStrikeBeforeItsAnswer(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 4096))
			c.Close()
		}
	}()
	r := &runner{ids: []int32{1}, admin: []string{ln.Addr().String()}, access: new(cluster.Access), nodes: make([]nodeState, 1)}
	h := func(kind string) *activeEvent {
		return &activeEvent{
			Event: scenario.Event{Fault: &scenario.Fault{Target: "disk/wal", Fault: kind}, For: time.Second},
			nodes: []int{0}, ids: make(map[int]uint64),
		}
	}
	require.NoError(t, r.inject(t.Context(), h("torn-write")))
	require.ErrorAs(t, r.inject(t.Context(), h("slow-fsync")), new(skipped))
}
