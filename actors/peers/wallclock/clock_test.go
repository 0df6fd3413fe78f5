package wallclock

import (
	"context"
	"errors"
	goruntime "runtime"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
)

var noon = time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)

// machine is a machine whose clock can be set, and that can sleep and be switched off.
type machine struct {
	runtime.Clock

	mu      sync.Mutex
	wall    time.Time
	up      time.Duration // since its boot
	elapsed time.Duration // since the process began, without sleep
	boot    string
	saved   *State
	full    bool // its disk
	saves   chan State
}

func newMachine() *machine {
	return &machine{wall: noon, up: time.Hour, boot: "a", saves: make(chan State, 100)}
}

func (m *machine) Now() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.wall
}

func (m *machine) Elapsed() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.elapsed
}

func (m *machine) bootOf() (string, time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.boot, m.up
}

func (m *machine) pass(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wall, m.up, m.elapsed = m.wall.Add(d), m.up+d, m.elapsed+d
}

func (m *machine) set(by time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wall = m.wall.Add(by)
}

func (m *machine) sleep(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wall, m.up = m.wall.Add(d), m.up+d
}

// restart begins a process; off is how long the machine was switched off, if it was.
func (m *machine) restart(off time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.elapsed = 0
	if off > 0 {
		m.wall, m.up, m.boot = m.wall.Add(off), time.Minute, m.boot+"a"
	}
}

func (m *machine) start(others func() ([]time.Duration, int)) *Clock {
	return New(Options{
		Machine: m, Boot: m.bootOf, Saved: m.saved, Logger: zerolog.Nop(),
		Others: func(context.Context, func() time.Time) ([]time.Duration, int) { return others() },
		Save: func(s State) error {
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.full {
				return errors.New("no space left")
			}
			m.saved = &s
			m.saves <- s
			return nil
		},
	})
}

func alone() ([]time.Duration, int) { return nil, 1 }

// look lets a node that is alone compare the clocks, and waits until what it writes down is
// on the disk.
func (m *machine) look(c *Clock) {
	c.Check(context.Background(), 1)
	for saving := true; saving; goruntime.Gosched() {
		c.mu.Lock()
		saving = c.saving
		c.mu.Unlock()
	}
}

// Goal: a clock that is wrong for a while deletes nothing, in the moment of the jump either,
// and not after a restart; one that stands for a day is right.
func TestJumpOfALoneNodeHasToStand(t *testing.T) {
	m := newMachine()
	c := m.start(alone)
	require.False(t, c.Settled())
	m.look(c)
	require.True(t, c.Settled())
	require.Equal(t, noon, c.Now())

	m.set(25 * time.Hour)
	require.WithinDuration(t, noon, c.Now(), 0)
	require.WithinDuration(t, noon.Add(25*time.Hour), c.Latest(), 0)
	m.look(c)
	m.pass(time.Hour)
	m.look(c)
	require.WithinDuration(t, noon.Add(time.Hour), c.Now(), 0)
	require.Equal(t, 25*time.Hour, c.Jump().By)
	m.set(-25 * time.Hour)
	m.look(c)
	require.Nil(t, c.Jump())

	m.set(25 * time.Hour)
	m.look(c)
	m.pass(12 * time.Hour)
	m.restart(0)
	c = m.start(alone)
	m.look(c)
	require.WithinDuration(t, noon.Add(13*time.Hour), c.Now(), time.Second)
	m.pass(11 * time.Hour)
	m.look(c)
	require.NotNil(t, c.Jump())
	m.pass(time.Hour)
	m.look(c)
	require.Nil(t, c.Jump())
	require.WithinDuration(t, noon.Add(50*time.Hour), c.Now(), time.Second)
}

// Goal: time passes while a process, a machine or its processor is off; that is no jump. A
// clock that did not count before still does not, and one that falls back to the beginning of
// time does not take the node along.
func TestTimeOffIsNoJump(t *testing.T) {
	m := newMachine()
	c := m.start(alone)
	m.look(c)
	m.sleep(9 * time.Hour)
	m.look(c)
	require.Nil(t, c.Jump())
	require.WithinDuration(t, noon.Add(9*time.Hour), c.Now(), 0)

	m.restart(100 * 24 * time.Hour)
	c = m.start(alone)
	m.look(c)
	require.Nil(t, c.Jump())
	now := noon.Add(9*time.Hour + 100*24*time.Hour)
	require.WithinDuration(t, now, c.Now(), 0)

	m.pass(time.Hour)
	m.set(300 * 24 * time.Hour)
	m.look(c)
	m.restart(99 * time.Hour) // nobody could see it
	c = m.start(alone)
	require.WithinDuration(t, now.Add(100*time.Hour), c.Now(), time.Second)
	m.look(c)
	require.WithinDuration(t, now.Add(100*time.Hour), c.Now(), time.Second)
	require.Equal(t, 300*24*time.Hour, c.Jump().By.Round(time.Second))

	m.set(-m.Now().Sub(time.Unix(0, 0))) // its battery is empty
	m.restart(time.Hour)
	c = m.start(alone)
	m.look(c)
	require.False(t, c.Now().Before(now.Add(time.Hour)))
	m.pass(time.Minute)
	m.set(now.Add(480 * time.Hour).Sub(m.Now())) // it has asked a time server
	m.look(c)
	require.Nil(t, c.Jump())
	require.WithinDuration(t, now.Add(480*time.Hour), c.Now(), 0)
}

// Goal: whichever way a clock was wrong, and whether or not it was put right while the machine was
// off, a lone node's time is not ahead afterwards: that would delete what is not due.
func TestWrongClockAndARebootPutNoTimeAhead(t *testing.T) {
	for _, by := range []time.Duration{time.Unix(0, 0).Sub(noon), -2 * time.Hour, 2 * time.Hour, 300 * 24 * time.Hour} {
		for _, off := range []time.Duration{time.Minute, 99 * time.Hour} {
			for _, putRight := range []bool{false, true} {
				m := newMachine()
				c := m.start(alone)
				m.set(by)
				m.look(c)
				if m.restart(off); putRight {
					m.set(-by)
				}
				c = m.start(alone)
				m.look(c)
				require.WithinRange(t, c.Now(), noon, noon.Add(off), "wrong by %v, off for %v, put right: %t", by, off, putRight)
			}
		}
	}
}

// Goal: a machine that begins with a wrong clock and soon asks a time server costs a lone node
// nothing: until then nothing is deleted for the time.
func TestMachineSetsItsClockBack(t *testing.T) {
	m := newMachine()
	m.look(m.start(alone))
	m.set(8 * time.Hour) // it takes its battery's local time for UTC
	m.restart(time.Hour)
	c := m.start(alone)
	m.look(c)
	require.False(t, c.Settled())
	require.True(t, c.Doubtful())
	m.pass(time.Minute)
	m.set(-8 * time.Hour)
	m.look(c)
	require.Nil(t, c.Jump())
	require.WithinDuration(t, noon.Add(time.Hour+time.Minute), c.Now(), 0)
	require.False(t, c.Settled())
	m.pass(bootFor)
	m.look(c)
	require.True(t, c.Settled())
	require.False(t, c.Doubtful())
}

// Goal: among several nodes the clocks of most tell the time, also to one that has just
// started with a wrong one; without a majority nothing changes.
func TestMostNodesTellTheTime(t *testing.T) {
	m := newMachine()
	c := m.start(nil)
	m.set(25 * time.Hour)
	c.decide([]time.Duration{0}, 3)
	require.False(t, c.Settled())
	m.look(c)
	c.decide([]time.Duration{time.Second, -time.Second}, 3)
	require.WithinDuration(t, noon, c.Now(), 0)
	require.Equal(t, 25*time.Hour, c.Jump().By)

	c.decide([]time.Duration{25*time.Hour + time.Second, 0}, 3)
	require.WithinDuration(t, noon.Add(25*time.Hour), c.Now(), 0)
	require.Nil(t, c.Jump())

	m = newMachine()
	m.set(-24 * time.Hour)
	c = m.start(nil)
	c.decide([]time.Duration{24 * time.Hour}, 3)
	require.False(t, c.Settled())
	c.decide([]time.Duration{24 * time.Hour, 24 * time.Hour}, 3)
	require.True(t, c.Settled())
	require.WithinDuration(t, noon, c.Now(), 0)
	require.Equal(t, -24*time.Hour, c.Jump().By)

	c = newMachine().start(nil)
	c.decide(nil, 3)
	require.False(t, c.Settled())
	c.opts.Machine.(*machine).pass(loneAfter)
	c.decide(nil, 3)
	require.True(t, c.Settled(), "the others are gone, or know nothing of this")
}

// Goal: what cannot be written down is tried again, and no check waits for it.
func TestFullDiskKeepsNoTime(t *testing.T) {
	m := newMachine()
	m.full = true
	c := m.start(alone)
	m.look(c)
	require.Nil(t, m.saved)
	m.full = false
	m.look(c)
	require.Equal(t, noon.UnixMilli(), m.saved.SavedMs)
	m.pass(time.Hour)
	m.look(c)
	require.Len(t, m.saves, 1, "nothing has changed")
}

// Goal: the real machine's clocks fit each other.
func TestRealClock(t *testing.T) {
	c := New(Options{Boot: MachineBoot, Others: nil, Save: func(State) error { return nil }, Logger: zerolog.Nop()})
	c.Check(t.Context(), 1)
	require.Nil(t, c.Jump())
	require.WithinDuration(t, time.Now(), c.Now(), time.Minute)
	boot, ago := MachineBoot()
	require.NotEmpty(t, boot)
	require.Positive(t, ago)
}
