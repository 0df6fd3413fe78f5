package host

import (
	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// work changes a key and waits in that key's queue. Either request or run is set.
type work struct {
	request *Request
	run     func()
	flush   func() // see EnqueueBatched
}

// request rejects a request that this coordinator cannot serve now, or admits its parts.
func (c *Coordinator[T]) request(ctx *runtime.Context, r *Request) {
	switch {
	case c.lead == nil:
		r.Reject(codeNotCoordinator)
	case !c.lead.serving:
		r.Reject(codeCoordinatorLoading)
	case c.lead.held() >= c.opts.maxWaiting():
		r.Reject(codeCoordinatorNotAvailable)
	default:
		r.split(func(part *Request) {
			if key, ok := r.protocol.Key(part.Body); ok && groupfsm.PartitionFor(key, c.opts.Partitions) != c.opts.Partition {
				part.Reject(codeNotCoordinator)
				return
			}
			c.machine.Admit(ctx, part)
		})
	}
}

// held returns the amount of work that waits for a decision or a response.
func (l *leadership[T]) held() int {
	return len(l.waiting) + l.queued + len(l.confirms.current.reads) + len(l.confirms.next.reads)
}

// Enqueue calls Machine.Decide for r after all earlier work for the key, once the key is not busy.
func (c *Coordinator[T]) Enqueue(ctx *runtime.Context, key string, r *Request) {
	c.enqueue(ctx, key, work{request: r})
}

// EnqueueFunc is Enqueue for a change that no client has requested, such as an expiry. If the
// leadership ends first, run is not called.
func (c *Coordinator[T]) EnqueueFunc(ctx *runtime.Context, key string, run func()) {
	c.enqueue(ctx, key, work{run: run})
}

// EnqueueBatched is EnqueueFunc for work that can share an append with its neighbors in the queue.
// flush is called after run unless more such work follows. It must append what run has held back.
func (c *Coordinator[T]) EnqueueBatched(ctx *runtime.Context, key string, run, flush func()) {
	c.enqueue(ctx, key, work{run: run, flush: flush})
}

func (c *Coordinator[T]) enqueue(ctx *runtime.Context, key string, w work) {
	c.lead.queues[key] = append(c.lead.queues[key], w)
	if w.flush == nil {
		c.lead.queued++
	}
	c.Resume(ctx, key)
}

// Resume runs a key's queued work until the key is busy. The host calls it after each append; a
// machine calls it when a key may have stopped being busy for another reason.
func (c *Coordinator[T]) Resume(ctx *runtime.Context, key string) {
	l := c.lead
	for l.queues[key] != nil && !c.machine.Busy(key) {
		queue := l.queues[key]
		w := queue[0]
		if queue[0] = (work{}); len(queue) == 1 {
			delete(l.queues, key)
		} else {
			l.queues[key] = queue[1:]
		}
		if w.flush == nil {
			l.queued--
		}
		if w.request != nil {
			c.machine.Decide(ctx, w.request)
		} else {
			w.run()
		}
		if rest := l.queues[key]; w.flush != nil && (rest == nil || rest[0].flush == nil) {
			w.flush()
		}
	}
}

// Track returns the token by which the machine later responds to r.
func (c *Coordinator[T]) Track(r *Request) uint64 {
	c.tokens++
	c.lead.waiting[c.tokens] = r
	return c.tokens
}

// Reply responds to tracked requests.
func (c *Coordinator[T]) Reply(replies []groupfsm.Reply) {
	for _, reply := range replies {
		if r := c.lead.waiting[reply.Token]; r != nil {
			delete(c.lead.waiting, reply.Token)
			r.reply(reply.Response)
		}
	}
}

// Reject fails a tracked request.
func (c *Coordinator[T]) Reject(token uint64, code int16) {
	if r := c.lead.waiting[token]; r != nil {
		delete(c.lead.waiting, token)
		r.Reject(code)
	}
}
