package runtime

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Backlog describes an actor with delayed messages and the cause of the delay.
type Backlog struct {
	Stuck
	Cause Cause
}

// Cause is why an actor's messages wait.
type Cause int

// The causes.
const (
	// NoWorker means that the actor is runnable but has no worker: all are busy, or a wake-up was
	// lost.
	NoWorker Cause = iota
	// InTurn means that the actor is processing messages.
	InTurn
	// Failed means that the actor is waiting for its restart.
	Failed
	// Injected means that an armed fault holds the actor's messages.
	Injected
)

// Waiting describes the queued messages of one type in a mailbox.
type Waiting struct {
	Type  string
	Count int
	// Waited is an upper bound on the age of the oldest one. Messages carry no timestamp, so it is
	// the age of the first message of their batch.
	Waited time.Duration
}

// inspectMax bounds the messages that are looked at while a mailbox is locked.
const inspectMax = 10_000

// Backlogs returns the actors whose current turn or oldest message is at least that old, sorted by
// name. It takes no stack dumps; [Stuck.Inspect] does.
func (s *System) Backlogs(least time.Duration) []Backlog {
	var out []Backlog
	for r, st := range s.watchdog.look(least) {
		st.Depth = r.Depth()
		out = append(out, Backlog{Stuck: st, Cause: r.box.cause(st.goroutine != "")})
	}
	slices.SortFunc(out, func(a, b Backlog) int { return strings.Compare(a.Ref.name, b.Ref.name) })
	return out
}

// Inspect dumps the stack of the actor's worker, which briefly stops the process, and returns the
// queued messages by type, most frequent first. Only the head of a very long mailbox is counted.
func (s *Stuck) Inspect() []Waiting {
	s.Stack = s.stack()
	return s.Ref.box.waiting(s.Ref.sys.disp.stamp())
}

// cause returns why messages are waiting.
func (m *mailbox) cause(running bool) Cause {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case running:
		return InTurn
	case m.flags&flagHeld != 0:
		return Injected
	case m.flags&flagSuspended != 0:
		return Failed
	default:
		return NoWorker
	}
}

// waiting counts queued messages by type. It skips the current delivery, which belongs to the run.
func (m *mailbox) waiting(now int64) []Waiting {
	byType := make(map[reflect.Type]*Waiting)
	count := func(msgs []any, since int64) {
		for _, msg := range msgs[:min(len(msgs), inspectMax)] {
			if t, ok := msg.(*Timer); ok {
				msg = t.msg
			}
			t := reflect.TypeOf(msg)
			if byType[t] == nil {
				byType[t] = &Waiting{Waited: time.Duration(now - since)}
			}
			byType[t].Count++
		}
	}
	m.mu.Lock()
	count(m.batch[min(m.end, len(m.batch)):], m.oldest.Load())
	count(m.queue, m.since)
	m.mu.Unlock()
	out := make([]Waiting, 0, len(byType))
	for t, w := range byType {
		w.Type = fmt.Sprint(t)
		out = append(out, *w)
	}
	slices.SortFunc(out, func(a, b Waiting) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(a.Type, b.Type))
	})
	return out
}
