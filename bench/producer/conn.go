package producer

import (
	"bufio"
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	dialTimeout = 10 * time.Second
	// produceTimeout is the timeout in a produce request. answerTimeout is how long the broker may
	// be silent before the connection counts as lost.
	produceTimeout = 10 * time.Second
	answerTimeout  = 20 * time.Second
)

// conn is the connection to one broker: one goroutine writes requests, one reads
// answers.
type conn struct {
	p    *Producer
	addr string
	nc   net.Conn
	wake chan struct{} // tells the writer to look at ready

	// Guarded by p.mu. ready lists the partitions with data to send, longest waiting first. urgent
	// is set if one of them must not linger.
	ready  []int32
	urgent bool

	free       chan *request // one for each request that may be in flight
	sent       chan *request // awaiting responses, in order
	unanswered *request      // what the reader waited for when it ended
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addr)
}

func newConn(p *Producer, addr string) *conn {
	c := &conn{p: p, addr: addr, wake: make(chan struct{}, 1), free: make(chan *request, inFlight), sent: make(chan *request, inFlight)}
	for range inFlight {
		c.free <- &request{}
	}
	return c
}

func (c *conn) awake() {
	select {
	case c.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// run sends what there is until the connection fails or ctx ends.
func (c *conn) run(ctx context.Context) {
	nc, err := c.p.cfg.Dial(ctx, c.addr)
	if err != nil {
		c.p.drop(c)
		return
	}
	c.nc = nc
	ctx, fail := context.WithCancel(ctx)
	closed := context.AfterFunc(ctx, func() { nc.Close() })
	defer closed()
	var reader sync.WaitGroup
	reader.Go(func() {
		defer fail()
		c.readAnswers(ctx)
	})
	c.writeRequests(ctx)
	fail()
	reader.Wait()
	c.p.drop(c) // first, so that no partition is assigned to it again
	c.unanswered.fail(c.p)
	close(c.sent)
	for r := range c.sent {
		r.fail(c.p)
	}
}

func (c *conn) writeRequests(ctx context.Context) {
	for correlation := int32(1); ; correlation++ {
		var r *request
		select {
		case r = <-c.free:
		case <-ctx.Done():
			return
		}
		if !c.gather(ctx, r) {
			return
		}
		r.encode(&c.p.cfg, correlation)
		if c.p.cfg.Acks != 0 {
			c.sent <- r
		}
		c.nc.SetWriteDeadline(time.Now().Add(answerTimeout)) //nolint:errcheck // it fails if the write does
		pieces := r.pieces                                   // WriteTo consumes it
		_, err := pieces.WriteTo(c.nc)
		switch {
		case err != nil && c.p.cfg.Acks == 0:
			c.sent <- r
			return
		case err != nil:
			return
		case c.p.cfg.Acks == 0:
			for _, b := range r.batches {
				c.p.finish(b, -1, nil)
			}
			c.free <- r
		}
	}
}

// gather fills a request. It waits until something is due, and returns false if
// ctx ends before.
func (c *conn) gather(ctx context.Context, r *request) bool {
	var lingers <-chan time.Time
	for {
		wait := c.take(r)
		if len(r.batches) > 0 {
			return true
		}
		if wait > 0 {
			lingers = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return false
		case <-c.wake:
		case <-lingers:
		}
	}
}

// take moves one batch of each ready partition into the request. If all are still lingering, it
// takes none and returns how long to wait.
func (c *conn) take(r *request) (wait time.Duration) {
	p := c.p
	p.mu.Lock()
	defer p.mu.Unlock()
	r.batches = r.batches[:0]
	n, size := 0, 0
	for ; n < len(c.ready) && size < requestBytes; n++ {
		part := &p.parts[c.ready[n]]
		if !part.listed || part.conn != c {
			continue // it has moved since
		}
		if len(part.again) > 0 {
			part.listed = false // the broker may forget the first of them
			continue
		}
		if wait = c.lingering(part); wait > 0 && len(r.batches) == 0 {
			break
		}
		part.listed = false
		if len(part.closed) == 0 {
			p.seal(part)
		}
		b := part.closed[0]
		part.closed = slices.Delete(part.closed, 0, 1)
		part.flying++
		r.batches = append(r.batches, b)
		size += b.builder.Len()
	}
	c.ready = slices.Delete(c.ready, 0, n)
	c.urgent = c.urgent && len(c.ready) > 0
	for _, b := range r.batches {
		part := &p.parts[b.partition]
		c.urgent = c.urgent || len(part.closed) > 0
		p.list(part, b.partition)
	}
	return wait
}

// lingering returns how long a partition may wait for more records.
func (c *conn) lingering(part *partition) time.Duration {
	if c.urgent || c.p.cfg.Linger == 0 || len(part.closed) > 0 {
		return 0
	}
	return part.open.due[0].At + c.p.cfg.Linger - time.Since(c.p.cfg.Began)
}

func (c *conn) readAnswers(ctx context.Context) {
	br := bufio.NewReader(c.nc)
	for {
		select {
		case c.unanswered = <-c.sent:
		case <-ctx.Done():
			return
		}
		c.nc.SetReadDeadline(time.Now().Add(answerTimeout)) //nolint:errcheck // it fails if the read does
		r := c.unanswered
		if r.readAnswer(br) != nil {
			return
		}
		c.unanswered = nil
		for i, b := range r.batches {
			c.p.finish(b, r.outcomes[i].offset, r.outcomes[i].err)
		}
		c.free <- r
	}
}
