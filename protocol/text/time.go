package text

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Epoch milliseconds are accepted from 1973 to the year 9999. A smaller number is more likely to be
// in seconds, or a duration without its unit.
const (
	minEpochMilli = 100_000_000_000
	maxEpochMilli = 253_402_300_799_999
)

// Time parses epoch milliseconds, a date, or a date and a time of day separated by T or a space.
// Seconds, their fraction and the zone are optional; loc applies if there is no zone. The only zone
// names are UTC and GMT, because others are ambiguous.
func Time(s string, loc *time.Location) (time.Time, error) {
	word, err := Word(s)
	if err != nil {
		return time.Time{}, err
	}
	if n, err := strconv.ParseInt(word, 10, 64); err == nil {
		if n < minEpochMilli || n > maxEpochMilli {
			return time.Time{}, fmt.Errorf("%q is not a plausible time in milliseconds since 1970; multiply seconds by 1000", s)
		}
		return time.UnixMilli(n), nil
	}
	word = strings.ToUpper(word)
	if day := len(time.DateOnly); len(word) > day && word[day] == ' ' {
		word = word[:day] + "T" + word[day+1:]
	}
	for _, name := range []string{" UTC", " GMT"} {
		if rest, ok := strings.CutSuffix(word, name); ok {
			word, loc = rest, time.UTC
		}
	}
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		for _, zone := range []string{"Z07:00", "", "Z0700", "Z07", " Z07:00", " Z0700", " -0700 MST"} {
			if t, err := time.ParseInLocation(layout+zone, word, loc); err == nil && (layout != time.DateOnly || zone == "") {
				return t, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("%q is not a time like 2026-01-31T08:00:00Z, 2026-01-31 08:00 or 1769846400000", s)
}
