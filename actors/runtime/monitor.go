package runtime

import "time"

const (
	// monitorTick is the monitor's interval while workers are busy.
	monitorTick = 10 * time.Millisecond
	// monitorRest is its interval after it finds all workers parked. If they are still parked then,
	// it sleeps.
	monitorRest = 100 * time.Millisecond
	// blockedAfter is how long one turn may last before the worker is replaced.
	blockedAfter = 100 * time.Millisecond
	// blockedMax bounds the replaced goroutines that are still blocked. Beyond it, blocked workers
	// are not replaced.
	blockedMax = 64
)

// monitor watches the workers. It sleeps while all of them are parked, so it uses no CPU on an idle
// node.
func (p *pool) monitor() {
	defer p.done.Done()
	tick := time.NewTicker(monitorTick)
	defer tick.Stop()
	logged := make(map[*seat]int64)
	for resting := false; ; {
		select {
		case <-p.stop:
			return
		case <-tick.C:
		}
		if int(p.idle.Load()) < len(p.workers) {
			if resting {
				resting = false
				tick.Reset(monitorTick)
			}
			p.inspect(realNanos(), logged)
			continue
		}
		if !resting {
			resting = true
			tick.Reset(monitorRest)
			continue
		}
		resting = false
		clear(logged)
		tick.Stop()
		if !p.sleepMonitor() {
			return
		}
		tick.Reset(monitorTick)
	}
}

// sleepMonitor waits until a worker wakes; false if the pool closes.
func (p *pool) sleepMonitor() bool {
	p.monitorAsleep.Store(true)
	if int(p.idle.Load()) < len(p.workers) && p.monitorAsleep.CompareAndSwap(true, false) {
		return true
	}
	select {
	case <-p.monitorWake:
		return true
	case <-p.stop:
		return false
	}
}

// wakeMonitor is called when a parked worker gets work.
func (p *pool) wakeMonitor() {
	if p.monitorAsleep.Load() && p.monitorAsleep.CompareAndSwap(true, false) {
		p.monitorWake <- struct{}{} // one token per sleep, hence never blocks
	}
}

// inspect refreshes the coarse time, finds forgotten backlogs and blocked workers.
func (p *pool) inspect(now int64, logged map[*seat]int64) {
	p.refresh(now)
	if p.idle.Load() > 0 && p.anyBacklog() {
		p.wakeThief()
	}
	for _, w := range p.workers {
		s := w.seat.Load()
		m, since := s.running.Load(), s.since.Load()
		if m == nil || now-since < int64(blockedAfter) || logged[s] == since {
			continue
		}
		logged[s] = since
		// Replace the worker before logging, so that other actors can run. The turn may have ended
		// by now.
		replaced := s.since.Load() == since && p.replace(s, m)
		if replaced {
			delete(logged, s)
		}
		p.sys.metrics.blocked.Add(1)
		p.sys.log.Error().Str("actor", m.ref.name).Dur("took", time.Duration(now-since)).Bool("replaced", replaced).
			Bytes("stack", p.stacks.of(s.goroutine)).Msg("actor blocks its worker")
	}
}

// replace starts a new seat for the worker whose seat s is blocked in a turn of m. It does nothing
// if that turn has ended or blockedMax is reached.
func (p *pool) replace(s *seat, m *mailbox) bool {
	p.lostMu.Lock()
	defer p.lostMu.Unlock()
	if len(p.lost) >= blockedMax || !s.running.CompareAndSwap(m, nil) {
		return false
	}
	p.lost[s] = m
	s.worker.seatNew()
	return true
}
