package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"chronik/protocol/adminapi"
)

// reportEvery is how often long work says how far it is where nobody watches a terminal.
const reportEvery = 30 * time.Second

// farness shows how far long work is: on a terminal in a line that stays up to date, else in a
// line now and then.
type farness struct {
	out   io.Writer
	live  bool
	shown bool      // there is a line to clear
	last  time.Time // when something was said
}

func newFarness(out io.Writer) *farness {
	return &farness{out: out, live: onTerminal(out), last: time.Now()}
}

// due tells if it is worth finding out how far the work is.
func (f *farness) due() bool { return f.live || time.Since(f.last) >= reportEvery }

func (f *farness) show(line string) {
	switch {
	case line == "":
		f.clear()
		return
	case f.live:
		fmt.Fprintf(f.out, "\r%s\x1b[K", line)
		f.shown = true
	default:
		fmt.Fprintln(f.out, line)
	}
	f.last = time.Now()
}

// clear makes room for other output.
func (f *farness) clear() {
	if f.shown {
		fmt.Fprintf(f.out, "\r\x1b[K")
		f.shown = false
	}
}

// during shows for how long some work lasts that does not tell how far it is.
func during(out io.Writer, what string, work func() error) error {
	far, begin, done := newFarness(out), time.Now(), make(chan error, 1)
	go func() { done <- work() }()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			far.clear()
			return err
		case <-tick.C:
			if far.due() {
				far.show(fmt.Sprintf("%s, for %v", what, time.Since(begin).Round(time.Second)))
			}
		}
	}
}

// underWay asks how far copies of replicas and moves of partitions are. It is empty if there
// are none, or nobody says.
func (f *adminFlags) underWay(ctx context.Context) string {
	var c adminapi.Cluster
	if f.get(ctx, "/api/v1/cluster", &c) != nil {
		return ""
	}
	return underWay(&c)
}

func underWay(c *adminapi.Cluster) string {
	var parts []string
	add := func(n int, what string, done, total int64) {
		if n == 0 {
			return
		}
		part := count(n, what) + " on the way"
		if total > 0 {
			part += fmt.Sprintf(", %d of %d MiB (%d %%)", done>>20, total>>20, 100*done/total)
		}
		parts = append(parts, part)
	}
	var n int
	var done, total int64
	for i := range c.Shards {
		for _, r := range c.Shards[i].Replicas {
			if r.Fill != nil {
				n, done, total = n+1, done+r.Fill.BytesDone, total+r.Fill.BytesTotal
			}
		}
	}
	add(n, "replica", done, total)
	done, total = 0, 0
	for _, m := range c.Moves {
		if m.BytesDone != nil && m.BytesTotal != nil {
			done, total = done+*m.BytesDone, total+*m.BytesTotal
		}
	}
	add(len(c.Moves), "partition", done, total)
	return strings.Join(parts, "; ")
}
