package doctor

import (
	"fmt"
	"time"

	"chronik/protocol/adminapi"
)

// Clock describes a difference between the system clock and the node's own wall clock: how far the
// system clock is ahead (0 if they agree), and since when.
type Clock struct {
	Ahead time.Duration
	Since time.Time
}

func judgeClock(f *Facts) []symptom {
	if f.Clock.Ahead == 0 {
		return nil
	}
	by, where := f.Clock.Ahead.Round(time.Second), "ahead"
	if by < 0 {
		by, where = -by, "behind"
	}
	return []symptom{{Finding: adminapi.Finding{
		Kind: adminapi.KindWrongClock, Subject: "clock", Since: f.Clock.Since,
		Problem: fmt.Sprintf("the system clock is %v %s; the node ignores the jump, so nothing expires because of it", by, where),
		Advice: "correct the clock and synchronize it with NTP; if it is correct, wait: the node accepts it once the clocks of most nodes agree, " +
			"or after one day in a single-node cluster",
	}}}
}
