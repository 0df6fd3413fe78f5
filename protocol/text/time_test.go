package text_test

import (
	"testing"
	"time"

	"chronik/protocol/text"
)

func TestTime(t *testing.T) {
	t.Parallel()
	const at, hour = 1769846400000, 3600_000 // 2026-01-31T08:00:00Z
	read := func(s string) (int64, error) {
		got, err := text.Time(s, time.FixedZone("", 3600))
		return got.UnixMilli(), err
	}
	reads(t, read, map[string]int64{
		"2026-01-31T08:00:00Z": at, "2026-01-31t08:00:00z": at, "2026-01-31 08:00:00+00:00": at, "2026-01-31 08:00:00 UTC": at,
		"2026-01-31 10:00:00+02": at, "2026-01-31T10:00:00.250+0200": at + 250, "2026-01-31 03:00:00 -0500 EST": at,
		"2026-01-31 08:00:00 +0000 UTC": at, "2026-01-31 09:00:00,5": at + 500, "2026-01-31 09:00": at, "2026-01-31T08:00Z": at,
		"2026-01-31": at - 9*hour, "1769846400000": at, " '2026-01-31T09:00:00'\r": at,
	}, "", "today", "10", "-1", "1769846400", "1769846400000000", "2026-02-30", "2026-01-31 08:00:00 CST", "01/02/2026", "2026-01-31-08")
}
