package runtime

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// Directive is what supervision does with an actor that failed.
type Directive uint8

// The directives.
const (
	// Restart builds a new instance after the backoff.
	Restart Directive = iota
	// GiveUp stops the actor permanently and reports that. Use it for storage errors: a failed
	// fsync must not be retried.
	GiveUp
)

// Supervision configures how an actor is restarted. The zero value selects the system's
// supervision. Otherwise, a zero field means its default.
type Supervision struct {
	// MaxFailures is how many failures within Window lead to a restart. One more stops the actor
	// permanently. Default 10; negative: never restart.
	MaxFailures int
	// Window is the time after which a failure is forgotten. Default 1 minute.
	Window time.Duration
	// BackoffMin is the wait before the first restart; it doubles with each
	// failure in the window. Default 10 ms.
	BackoffMin time.Duration
	// BackoffMax caps the wait. Default 10 s.
	BackoffMax time.Duration
	// Jitter is the maximum random fraction, in [0, 1], that is added to the wait. Default 0.25;
	// negative: none.
	Jitter float64
	// Decide can veto a restart; nil always restarts. It must not block.
	Decide func(err error) Directive
	// OnGiveUp is called on a worker before the actor is stopped permanently. It must not block. It
	// may Send.
	OnGiveUp func(ref *Ref, err error)
}

func (s *Supervision) isZero() bool {
	return s.MaxFailures == 0 && s.Window == 0 && s.BackoffMin == 0 && s.BackoffMax == 0 && s.Jitter == 0 &&
		s.Decide == nil && s.OnGiveUp == nil
}

func (s *Supervision) ensureDefaults() {
	s.MaxFailures = cmp.Or(s.MaxFailures, 10)
	if s.Window <= 0 {
		s.Window = time.Minute
	}
	if s.BackoffMin <= 0 {
		s.BackoffMin = 10 * time.Millisecond
	}
	if s.BackoffMax <= 0 {
		s.BackoffMax = max(10*time.Second, s.BackoffMin)
	}
	s.Jitter = cmp.Or(s.Jitter, 0.25)
}

// backoff returns the wait, without jitter, before the restart for the nth failure in the window, n
// >= 1.
func (s *Supervision) backoff(n int) time.Duration {
	d := s.BackoffMin
	for range n - 1 {
		if d >= s.BackoffMax/2 {
			return s.BackoffMax
		}
		d *= 2
	}
	return min(d, s.BackoffMax)
}

// failureLog remembers the failures of one actor that lie within the window.
type failureLog struct{ times []time.Time }

// record adds a failure and returns how many lie in the window, this one included.
func (l *failureLog) record(now time.Time, window time.Duration) int {
	l.times = slices.DeleteFunc(l.times, func(t time.Time) bool { return now.Sub(t) >= window })
	l.times = append(l.times, now)
	return len(l.times)
}

// strategy supervises every actor in the process. It replaces protoactor's default, which silently
// stops an actor after ten failures in ten seconds and has a linear backoff with half a microsecond
// of jitter.
//
// It runs on the failing actor's worker while the actor is suspended.
type strategy struct{}

// HandleFailure implements protoactor's SupervisorStrategy.
func (strategy) HandleFailure(
	_ *actor.ActorSystem, _ actor.Supervisor, _ *actor.PID, _ *actor.RestartStatistics, reason, _ any,
) {
	err, ok := reason.(*failure)
	if !ok {
		return // not one of our mailboxes
	}
	err.ref.failed(err.cause)
}

// failure carries a panic from a mailbox to protoactor.
type failure struct {
	ref   *Ref
	cause *PanicError
}

// failed decides what happens to an actor after a failure.
func (r *Ref) failed(cause *PanicError) {
	s := r.life.supervision
	if s == nil {
		s = &r.sys.opts.Supervision
	}
	if r.life.failures == nil {
		r.life.failures = &failureLog{}
	}
	n := r.life.failures.record(r.sys.clock.Now(), s.Window)
	// An injected kill does not indicate a faulty actor. It never stops the actor permanently,
	// because that would outlast the fault.
	worn := n > max(s.MaxFailures, 0) && !errors.Is(cause, errKilled)
	if worn || (s.Decide != nil && s.Decide(cause) == GiveUp) {
		r.giveUp(s, &GaveUpError{Actor: r.name, Failures: n, Cause: cause})
		return
	}
	wait := s.backoff(n)
	if s.Jitter > 0 {
		wait += time.Duration(s.Jitter * r.sys.jitter() * float64(wait))
	}
	r.class.restarts.Add(1)
	r.sys.log.Warn().Str("actor", r.name).Err(cause).Int("failures", n).Dur("backoff", wait).
		Bytes("stack", cause.Stack).Msg("restarting actor")
	r.sys.clock.AfterFunc(wait, func() { r.box.PostSystemMessage(restartMessage) })
}

// giveUp reports an actor's permanent failure and stops it. Queued and future messages fail with
// verdict.
func (r *Ref) giveUp(s *Supervision, verdict *GaveUpError) {
	r.box.close(verdict)
	r.class.giveUps.Add(1)
	r.sys.log.Error().Str("actor", r.name).Err(verdict).Msg("actor stopped permanently")
	if s.OnGiveUp != nil {
		r.tellGiveUp(s.OnGiveUp, verdict)
	}
	if f := r.sys.opts.OnGiveUp; f != nil {
		r.tellGiveUp(f, verdict)
	}
	r.Stop()
}

func (r *Ref) tellGiveUp(f func(*Ref, error), verdict error) {
	defer r.recoverHook("give up")
	f(r, verdict)
}
