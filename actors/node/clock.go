package node

import (
	"context"
	"sync"
	"time"

	"chronik/actors/node/core"
	"chronik/actors/peers/wallclock"
)

const (
	// clockFile persists the wall clock's state across restarts.
	clockFile = "clock.json"
	// methodClock requests the time of a node's system clock.
	methodClock = "cluster.clock"
)

type clockResponse struct {
	NowMs int64 `msgpack:"now_ms"`
}

// newClock creates the wall clock for actors and records. If the saved state is unreadable, it
// relies on the system clock alone.
func (n *Node) newClock() *wallclock.Clock {
	saved := new(wallclock.State)
	if n.Dir.Load(clockFile, saved) != nil {
		saved = nil
	}
	return wallclock.New(wallclock.Options{
		Machine: n.ports.Machine, Boot: n.ports.Boot, TrustAfter: n.Options.TrustClockAfter, Others: n.otherClocks, Go: n.Jobs("clock"),
		Saved: saved, Save: func(s wallclock.State) error { return n.Dir.Save(clockFile, &s) }, Logger: n.Logger,
	})
}

// ownClock returns the uncorrected system time.
func (n *Node) ownClock(*struct{}) (*clockResponse, error) {
	return &clockResponse{NowMs: n.ports.Machine.Now().UnixMilli()}, nil
}

// otherClocks implements wallclock.Options.Others.
func (n *Node) otherClocks(ctx context.Context, now func() time.Time) (ahead []time.Duration, nodes int) {
	ctx, cancel := n.Work.Within(ctx, core.CallTimeout)
	defer cancel()
	brokers := n.Image.Load().Brokers()
	var mu sync.Mutex
	n.Each("clock", len(brokers), func(i int) {
		var resp clockResponse
		asked := now()
		if brokers[i].ID == n.ID() || n.Call(ctx, brokers[i].Name, methodClock, struct{}{}, &resp) != nil {
			return
		}
		took := now().Sub(asked)
		mu.Lock()
		defer mu.Unlock()
		ahead = append(ahead, time.UnixMilli(resp.NowMs).Sub(asked.Add(took/2)))
	})
	return ahead, len(brokers)
}
