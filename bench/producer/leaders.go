package producer

import (
	"context"
	"time"
)

// Backoff between leader lookups. It is short, so that failover times reflect the broker.
const (
	pauseMin = 20 * time.Millisecond
	pauseMax = 500 * time.Millisecond
)

// lookForLeaders wakes findLeaders.
func (p *Producer) lookForLeaders() {
	select {
	case p.moved <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// findLeaders connects partitions that have something to send to their leaders.
func (p *Producer) findLeaders(ctx context.Context) {
	pause := time.Duration(0)
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.moved:
		}
		if !sleep(ctx, pause) {
			return
		}
		addrs, err := p.cfg.Leaders(ctx)
		if err == nil && p.connect(ctx, addrs) == 0 {
			pause = pauseMin // the metadata may be stale
			continue
		}
		pause = min(max(2*pause, pauseMin), pauseMax)
		p.lookForLeaders()
	}
}

// sleep returns false if ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// connect connects unconnected partitions to their leaders, and returns how many still need a
// connection.
func (p *Producer) connect(ctx context.Context, addrs []string) (missing int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.parts {
		part := &p.parts[i]
		if part.conn != nil || len(part.again) > 0 {
			continue
		}
		if i >= len(addrs) || addrs[i] == "" {
			if part.open != nil || len(part.closed) > 0 {
				missing++
			}
			continue
		}
		c := p.conns[addrs[i]]
		if c == nil {
			c = newConn(p, addrs[i])
			p.conns[addrs[i]] = c
			p.wg.Go(func() { c.run(ctx) })
		}
		part.conn = c
		p.list(part, int32(i))
	}
	return missing
}

// drop removes a closed connection. Partitions with batches in flight are disconnected when those
// finish.
func (p *Producer) drop(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c.addr)
	for i := range p.parts {
		part := &p.parts[i]
		if part.conn != c || part.flying > 0 {
			continue
		}
		part.disconnect()
		p.list(part, int32(i))
	}
}
