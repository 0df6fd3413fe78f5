package shardfsm

import "time"

// tombsLevel is the level from which on tombstones do not stay for ever.
const tombsLevel = 2

// tomb is what is left of a closed partition (rule R6).
type tomb struct {
	epochBase int32 // up to which the id stays closed
	day       int32 // of the machine's time when it was closed, from tombsLevel on
}

// tombDays is how long an id stays tombstoned. Ids are never given twice, so only a leader
// whose metadata are older than that could open one again.
const tombDays = 7

const dayMs = int64(24 * time.Hour / time.Millisecond)

func (m *Machine) day() int32 {
	if m.level < tombsLevel {
		return 0
	}
	return int32(min(m.timeMs/dayMs, 1<<31-1))
}

// advanceTime takes in a leader's time. Once a day old tombstones go.
func (m *Machine) advanceTime(ms int64) {
	before := m.day()
	m.timeMs = max(m.timeMs, ms)
	if today := m.day(); today != before {
		for id, t := range m.tombs {
			if today-t.day > tombDays {
				delete(m.tombs, id)
			}
		}
	}
}

// dateTombs has the tombstones of lower levels count from now on.
func (m *Machine) dateTombs() {
	for id, t := range m.tombs {
		t.day = m.day()
		m.tombs[id] = t
	}
}
