package groups

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Gather joins the answers to the parts of one request. Each part has a slot
// of its own, so the parts may be answered on any goroutine; the last one
// sends the whole.
type Gather struct {
	merge func(parts []kmsg.Response) kmsg.Response
	parts []kmsg.Response
	left  atomic.Int32
	to    Replier
}

// NewGather returns a gather of n parts; with none it answers at once.
func NewGather(n int, to Replier, merge func(parts []kmsg.Response) kmsg.Response) *Gather {
	g := &Gather{merge: merge, parts: make([]kmsg.Response, n), to: to}
	g.left.Store(int32(n))
	if n == 0 {
		to.Reply(merge(nil))
	}
	return g
}

// Slot returns the Replier of one part.
func (g *Gather) Slot(i int) Replier {
	return ReplyFunc(func(resp kmsg.Response) {
		g.parts[i] = resp
		if g.left.Add(-1) == 0 {
			g.to.Reply(g.merge(g.parts))
		}
	})
}
