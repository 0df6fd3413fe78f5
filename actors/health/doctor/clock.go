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
		Problem: fmt.Sprintf("the machine's clock is %v %s: the node goes by the time that has really passed, and nothing expires by that clock", by, where),
		Advice: "put the clock right, and have it follow a time server; if it is right, wait: it counts once the clocks of most nodes show the same, " +
			"or, with a single node, when it has stood for a day",
	}}}
}
