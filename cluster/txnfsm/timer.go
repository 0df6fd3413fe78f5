package txnfsm

// TimerKind says what a deadline is for.
type TimerKind uint8

// The deadlines of a transactional id.
const (
	// TimerAbort ends a transaction that was open for too long.
	TimerAbort TimerKind = iota
	// TimerMarkers stops holding requests back for markers, and later resends the markers.
	TimerMarkers
)

const timerKinds = 2

// Timer is a deadline. Pass it to [Coordinator.Timeout] once AtMs has passed, even if the ID is
// Busy. Timers are never canceled; a stale one is ignored.
type Timer struct {
	// AtMs is the deadline, in Call.NowMs time.
	AtMs int64
	// Kind is the deadline's purpose.
	Kind TimerKind
	// ID is the transactional id.
	ID string
}

// watch ensures that a Timer fires no later than atMs. If it fires early, Timeout sets another. An
// ID thus needs one Timer per kind, however many transactions it runs.
func (c *Coordinator) watch(id string, a *active, kind TimerKind, atMs int64) {
	if armed := a.armed[kind]; armed == 0 || armed > atMs {
		a.armed[kind] = atMs
		c.out.Timers = append(c.out.Timers, Timer{AtMs: atMs, Kind: kind, ID: id})
	}
}

// Timeout handles a deadline that has passed.
func (c *Coordinator) Timeout(timer Timer, nowMs int64) Effects {
	a := c.active[timer.ID]
	if a == nil || a.armed[timer.Kind] != timer.AtMs {
		return Effects{}
	}
	a.armed[timer.Kind] = 0
	switch timer.Kind {
	case TimerAbort:
		c.abortIfLate(timer, a, nowMs)
	case TimerMarkers:
		c.markAgain(timer.ID, a, nowMs)
	}
	c.forgetIfIdle(timer.ID, a)
	return c.take()
}

// abortIfLate aborts a transaction that has timed out. Its producer is fenced, but may still ask
// for the outcome.
func (c *Coordinator) abortIfLate(timer Timer, a *active, nowMs int64) {
	t := c.state.txns[timer.ID]
	if t == nil || t.State != ongoing || a.inFlight != nil {
		return // if it is still open after the append, follow sets a new Timer
	}
	if due := a.sinceMs + int64(t.TimeoutMs); nowMs < due {
		c.watch(timer.ID, a, TimerAbort, due)
		return
	}
	next, ok := c.nextID(t.Producer)
	if !ok {
		a.armed[timer.Kind] = timer.AtMs
		return
	}
	c.append(timer.ID, &write{}, record(timer.ID, t.endedAndFenced(false, t.Producer, next, c.stampMs(nowMs))))
}

// markAgain releases the requests that waited for markers and resends overdue markers.
func (c *Coordinator) markAgain(id string, a *active, nowMs int64) {
	m := a.marking
	if m == nil {
		return
	}
	if m.holds && nowMs < m.untilMs { // the Timer was set for an earlier transaction
		c.watch(id, a, TimerMarkers, m.untilMs)
		return
	}
	m.holds = false
	if nowMs >= m.againMs {
		m.againMs = nowMs + c.cfg.Retry.Milliseconds()
		if len(m.left) > 0 {
			c.mark(id, a)
		} else {
			c.complete(id, a, nowMs)
		}
	}
	c.watch(id, a, TimerMarkers, m.againMs)
}
