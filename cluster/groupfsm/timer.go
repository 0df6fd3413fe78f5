package groupfsm

// TimerKind says what a deadline is for.
type TimerKind uint8

// The deadlines of a group.
const (
	// TimerSession ends a member's session, or a member id that was given
	// out and not used (KIP-394).
	TimerSession TimerKind = iota
	// TimerJoin ends the joining phase of a rebalance.
	TimerJoin
	// TimerSync ends the wait for SyncGroup after a rebalance. As in Kafka, members that never sync
	// are removed.
	TimerSync
	// TimerPersist retries an empty group's record after the log rejected it.
	TimerPersist
	// TimerConsumerSession ends the session of a consumer group's member.
	TimerConsumerSession
	// TimerConsumerRebalance removes a consumer group's member that does not revoke or rejoin in time.
	TimerConsumerRebalance
	// TimerAssign updates a consumer group's target on behalf of its classic members.
	TimerAssign
)

// Timer is a deadline. Pass it to [Coordinator.Timeout] once AtMs has passed and the group is not
// Busy. Timers are never canceled; a stale one is ignored.
type Timer struct {
	// AtMs is the deadline in milliseconds since 1970.
	AtMs int64
	// Kind is the deadline's purpose.
	Kind TimerKind
	// Group is the group's id.
	Group string
	// Member is the member's id for the deadlines of a member.
	Member string
}

// Batches reports whether the deadline may be passed to [Coordinator.StageTimeout].
func (t Timer) Batches() bool { return t.Kind >= TimerConsumerSession }

// alarm is a deadline that moves often and has at most one live Timer. Postponing it costs nothing:
// when the Timer fires early, a new one is emitted.
type alarm struct {
	atMs    int64 // 0: off
	armedMs int64 // when the live Timer fires, or 0 if there is none
}

// set moves the deadline and reports if a new Timer has to be emitted.
func (a *alarm) set(atMs int64) bool {
	a.atMs = atMs
	if a.armedMs != 0 && a.armedMs <= atMs {
		return false
	}
	a.armedMs = atMs
	return true
}

func (a *alarm) stop() { a.atMs = 0 }

// fired handles a Timer that was emitted for atMs. due says that the deadline
// has passed and is now off; again says that a Timer must be emitted for the
// returned time.
func (a *alarm) fired(atMs, nowMs int64) (due, again bool) {
	if a.armedMs != atMs { // superseded by an earlier Timer
		return false, false
	}
	a.armedMs = 0
	switch {
	case a.atMs == 0:
		return false, false
	case nowMs >= a.atMs:
		a.atMs = 0
		return true, false
	default:
		a.armedMs = a.atMs
		return false, true
	}
}
