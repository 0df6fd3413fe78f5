package shardfsm

import "time"

// tombsLevel is the feature level from which tombstones expire.
const tombsLevel = 2

// tomb is the tombstone of a closed partition (R6).
type tomb struct {
	epochBase int32 // up to which the id stays closed
	day       int32 // of the machine's time when it was closed, from tombsLevel on
}

// tombDays is how long an id stays tombstoned. Ids are never reused, so only a leader whose
// metadata is older than that could reopen one.
const tombDays = 7

const dayMs = int64(24 * time.Hour / time.Millisecond)

func (m *Machine) day() int32 {
	if m.level < tombsLevel {
		return 0
	}
	return int32(min(m.timeMs/dayMs, 1<<31-1))
}

// advanceTime advances the machine's time to a leader's time, and removes expired tombstones once a
// day.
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

// dateTombs dates the tombstones created at lower levels to today.
func (m *Machine) dateTombs() {
	for id, t := range m.tombs {
		t.day = m.day()
		m.tombs[id] = t
	}
}
