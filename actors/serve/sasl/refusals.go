package sasl

import (
	"context"
	"sync"
	"time"
)

const (
	// refusalPause is the least time between two responses to failed authentications.
	refusalPause = 5 * time.Millisecond
	// refusalWaitMax bounds the delay of such a response. It is below the timeouts of clients.
	refusalWaitMax = 10 * time.Second
)

// refusals paces the responses to failed authentications. Clients retry when they receive one, so
// this bounds the rate of handshakes and password hashes that they cause, however many they are.
type refusals struct {
	mu   sync.Mutex
	last time.Time // when the last pending response is due
}

// charge postpones all later responses by d.
func (r *refusals) charge(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = r.last.Add(d)
}

// reserve returns the delay of the response to an authentication that has just failed. It is at
// least least.
func (r *refusals) reserve(now time.Time, least time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := now.Add(least)
	if next := r.last.Add(refusalPause); next.After(at) {
		at = next
	}
	if limit := now.Add(max(least, refusalWaitMax)); at.After(limit) {
		at = limit
	}
	r.last = at
	return at.Sub(now)
}

// Hold delays the response to a failed authentication.
func (g *Gate) Hold(ctx context.Context) {
	wait := time.NewTimer(g.refusals.reserve(time.Now(), g.opts.FailureDelay))
	defer wait.Stop()
	select {
	case <-wait.C:
	case <-ctx.Done():
	}
}
