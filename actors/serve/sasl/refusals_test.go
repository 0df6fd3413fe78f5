package sasl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Goal: a single failure is answered soon. Of a thousand clients that fail again and again each
// has its turn in time, and together they come back no more than two hundred times a second.
func TestFailedLoginsAreSpaced(t *testing.T) {
	t.Parallel()
	const clients, least = 1000, 100 * time.Millisecond
	var r refusals
	now := time.Unix(0, 0)
	require.Equal(t, least, r.reserve(now, least))
	require.Equal(t, least, r.reserve(now.Add(time.Second), least), "nobody else waits")

	now = now.Add(time.Hour)
	next := make([]time.Time, clients) // when each fails again
	for i := range next {
		next[i] = now
	}
	attempts := 0
	for at := now; at.Before(now.Add(time.Minute)); at = at.Add(time.Millisecond) {
		for i := range next {
			if next[i].After(at) {
				continue
			}
			wait := r.reserve(at, least)
			require.LessOrEqual(t, wait, refusalWaitMax)
			next[i] = at.Add(wait)
			attempts++
		}
	}
	require.InDelta(t, 60*200+clients, attempts, 100)
}
