package statelog_test

import (
	"time"

	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
)

// leadershipStart is what a coordinator had asked for when it was told to lead.
type leadershipStart struct {
	start int64
	asked int // the first of world.asks
}

// fake is a coordinator that appends and confirms all the time and checks what
// the log tells it.
type fake struct {
	w        *world
	index    int
	instance int
	port     statelog.Port
	self     *runtime.Ref
	timer    *runtime.Timer

	restored   bool
	next       int64
	leads      bool
	epoch      int32
	leadership uint64
	token      uint64
	open       map[uint64]*ask
	reads      map[uint64]int64 // token -> what must be seen
	past       map[uint64]bool  // tokens of leaderships that have ended, which may be answered
	acked      int64
	starts     []leadershipStart // of all instances
}

type fakeTick struct{}

func newFake(w *world, index int) *fake {
	f := &fake{w: w, index: index, epoch: -1, open: make(map[uint64]*ask), reads: make(map[uint64]int64), past: make(map[uint64]bool)}
	if old := w.live[index]; old != nil {
		f.instance, f.starts, f.acked = old.instance+1, old.starts, old.acked
		w.counts["restarted"]++
	}
	w.live[index] = f
	return f
}

// Started implements runtime.Starter.
func (f *fake) Started(ctx *runtime.Context) {
	f.self = ctx.Self()
	f.port = statelog.NewPort(f.w.log)
	f.port.Attach(ctx.Self(), int32(f.index))
	f.timer = ctx.NewTimer(fakeTick{})
	f.timer.Reset(f.w.delay(50 * time.Millisecond))
}

// Receive implements runtime.Actor.
func (f *fake) Receive(_ *runtime.Context, msg any) {
	w := f.w
	switch msg.(type) {
	case *statelog.Restart, fakeTick:
	default:
		if !f.restored {
			return // sent to the instance before
		}
	}
	switch m := msg.(type) {
	case *statelog.Restart:
		f.restored, f.next = true, m.Start
	case *statelog.Applied:
		f.applied(m)
	case *statelog.BecomeLeader:
		if m.Epoch < f.epoch || (f.leads && m.Leadership <= f.leadership) {
			w.failf("coordinator %d: leads in %d (%v) and is told to lead in %d", f.index, f.epoch, f.leads, m.Epoch)
		}
		f.end()
		f.leads, f.epoch, f.leadership = true, m.Epoch, m.Leadership
		f.starts = append(f.starts, leadershipStart{start: m.Start, asked: len(w.asks)})
	case *statelog.Resign:
		if !f.leads || m.Epoch != f.epoch {
			w.failf("coordinator %d: leads in %d (%v) and is told to resign in %d", f.index, f.epoch, f.leads, m.Epoch)
		}
		w.counts["resigned"]++
		f.end()
	case *statelog.Appended:
		f.appended(m)
	case *statelog.Confirmed:
		f.confirmed(m)
	case fakeTick:
		f.tick()
	}
}

// end ends a leadership.
func (f *fake) end() {
	f.leads = false
	for token := range f.open {
		f.past[token] = true
	}
	for token := range f.reads {
		f.past[token] = true
	}
	clear(f.open)
	clear(f.reads)
}

// applied checks that the log comes without a gap or a repetition.
func (f *fake) applied(m *statelog.Applied) {
	if m.BaseOffset != f.next || m.Batch.BaseOffset() != m.BaseOffset {
		f.w.failf("coordinator %d: batch at %d, expected %d", f.index, m.BaseOffset, f.next)
	}
	f.next = m.Batch.NextOffset()
}

func (f *fake) appended(m *statelog.Appended) {
	a := f.open[m.Token]
	if a == nil {
		f.late(m.Token)
		return
	}
	delete(f.open, m.Token)
	a.answered, a.refused, a.next = true, m.Code != 0, m.NextOffset
	if a.refused {
		f.w.counts["refused"]++
		return
	}
	f.w.counts["acknowledged"]++
	f.acked = max(f.acked, m.NextOffset)
}

func (f *fake) confirmed(m *statelog.Confirmed) {
	least, ok := f.reads[m.Token]
	delete(f.reads, m.Token)
	switch {
	case !ok:
		f.late(m.Token)
	case m.Code != 0:
		f.w.counts["not confirmed"]++
	case m.NextOffset < least:
		f.w.failf("coordinator %d: a read may begin at %d, %d was acknowledged before", f.index, m.NextOffset, least)
	default:
		f.w.counts["confirmed"]++
	}
}

// late takes an answer that came after its leadership has ended. An instance is
// never told what an earlier one has asked for, once it was restored.
func (f *fake) late(token uint64) {
	if !f.past[token] {
		f.w.failf("coordinator %d: token %d is answered twice, or was never used", f.index, token)
	}
	delete(f.past, token)
}

// tick asks for something new.
func (f *fake) tick() {
	w := f.w
	if w.stopped {
		return
	}
	f.timer.Reset(w.delay(50 * time.Millisecond))
	if !f.leads {
		return
	}
	f.token++
	if w.rng.IntN(3) == 0 {
		f.reads[f.token] = f.acked
		f.port.Confirm(f.self, int32(f.index), f.epoch, f.token)
		return
	}
	a := &ask{id: uint64(len(w.asks)) + 1, partition: f.index, instance: f.instance, token: f.token}
	w.asks = append(w.asks, a)
	f.open[f.token] = a
	f.port.Append(f.self, statelog.Append{
		Partition: int32(f.index), Epoch: f.epoch, Leadership: f.leadership, Token: f.token, Batch: recordBatch(a.id),
	})
}
