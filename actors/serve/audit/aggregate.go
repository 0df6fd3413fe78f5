package audit

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
)

const (
	// window is how long repetitions of an event are counted before their record is written.
	window = time.Minute
	// tableBytes bounds the distinct events of one class in a window: about 2,500 short ones.
	tableBytes = 1 << 20
)

// class separates aggregation tables, so that a flood of failed authentications hides neither
// successful ones nor denials.
type class struct {
	kind Kind
	ok   bool
}

// tally counts events and remembers the times of the first and the last.
type tally struct {
	count       int
	first, last time.Time
}

func (t *tally) add(at time.Time) {
	if t.count == 0 {
		t.first = at
	}
	t.count++
	t.last = at
}

// gap returns the record for events that were dropped.
func (t *tally) gap(kind Kind, what string) Event {
	e := logEvent(Gap, gapDropped, what)
	e.Kind, e.Count, e.Since, e.Time = kind, t.count, t.first, t.last
	return e
}

// repeats are the occurrences of an event after its first in the window.
type repeats struct {
	tally
	latest Event
}

// table holds the distinct events of one class in the current window.
type table struct {
	byKey    map[string]*repeats
	order    []*repeats
	bytes    int
	overflow tally
}

// add counts an event. It reports whether it is the first of its kind in the window, which the
// caller writes immediately, or was dropped because the table is full.
func (t *table) add(e *Event, key string) (first, dropped bool) {
	if r := t.byKey[key]; r != nil {
		r.add(e.Time)
		r.latest = *e
		return false, false
	}
	if t.bytes+e.size() > tableBytes {
		t.overflow.add(e.Time)
		return false, true
	}
	r := &repeats{}
	t.byKey[key], t.order, t.bytes = r, append(t.order, r), t.bytes+e.size()
	return true, false
}

// summaries returns a record for each event that was repeated, and one for those that were dropped.
func (t *table) summaries(c class) (records []Event) {
	for _, r := range t.order {
		if r.count > 0 {
			e := r.latest
			e.Count, e.Since = r.count, r.first
			records = append(records, e)
		}
	}
	if t.overflow.count > 0 {
		result := "an error"
		if c.ok {
			result = OK
		}
		records = append(records, t.overflow.gap(KindOmitted, fmt.Sprintf("too many distinct events of kind %s with %s as the result", c.kind, result)))
	}
	return records
}

// keyOf returns what repetitions of an event have in common. The client's port and the offsets of
// a commit may differ.
func keyOf(e *Event) string {
	host, _, err := net.SplitHostPort(e.From)
	if err != nil {
		host = e.From
	}
	var key []byte
	add := func(s string) { key = append(append(strconv.AppendInt(key, int64(len(s)), 10), ':'), s...) }
	for _, s := range []string{e.User, host, e.Request, e.Result, e.Mechanism, e.Claimed, strconv.FormatBool(e.Trial)} {
		add(s)
	}
	for _, item := range e.What {
		if i := strings.LastIndex(item, ToOffset); i >= 0 && e.Kind == KindClient && len(item)-i <= len(ToOffset)+20 {
			item = item[:i]
		}
		add(item)
	}
	return string(key)
}

const (
	// commitPause is the longest time between two commits of a consumer that is not a group member.
	commitPause = 2 * time.Minute
	// committersMax bounds how many such consumers are remembered.
	committersMax = 4096
)

// committer is a connection that commits offsets for a group without being a member.
type committer struct{ from, group string }

// committers distinguishes offset resets from the periodic commits of consumers that assign
// partitions themselves. Both send the same request, but a consumer repeats it on one connection.
type committers struct {
	// Two generations bound the memory: a connection is forgotten when it is in neither.
	current, previous map[committer]time.Time
}

// repeated records a commit and reports whether the same connection made one shortly before.
func (c *committers) repeated(who committer, now time.Time) bool {
	last, known := c.current[who]
	if !known {
		last, known = c.previous[who]
	}
	if c.current == nil || len(c.current) >= committersMax {
		c.previous, c.current = c.current, make(map[committer]time.Time)
	}
	c.current[who] = now
	return known && now.Sub(last) < commitPause
}
