package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/runtime"
	"chronik/protocol/adminapi"
)

// reportEvery is the interval between progress lines when the output is not a terminal.
const reportEvery = 30 * time.Second

// Progress reports on a long operation: in one updating line on a terminal, otherwise in a line
// every reportEvery.
type Progress struct {
	out   io.Writer
	live  bool
	shown bool      // there is a line to clear
	last  time.Time // time of the last line
}

// NewProgress returns a Progress that writes to out.
func NewProgress(out io.Writer) *Progress {
	return &Progress{out: out, live: OnTerminal(out), last: time.Now()}
}

// Due reports whether the next progress line should be shown.
func (f *Progress) Due() bool { return f.live || time.Since(f.last) >= reportEvery }

// Show prints a progress line. An empty line clears the previous one.
func (f *Progress) Show(line string) {
	switch {
	case line == "":
		f.Clear()
		return
	case f.live:
		fmt.Fprintf(f.out, "\r%s\x1b[K", line)
		f.shown = true
	default:
		fmt.Fprintln(f.out, line)
	}
	f.last = time.Now()
}

// Clear erases the progress line before other output.
func (f *Progress) Clear() {
	if f.shown {
		fmt.Fprintf(f.out, "\r\x1b[K")
		f.shown = false
	}
}

// ShowElapsed runs work and shows the elapsed time as its progress.
func ShowElapsed(out io.Writer, what string, work func() error) error {
	far, begin, done := NewProgress(out), time.Now(), make(chan error, 1)
	go func() { done <- work() }()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			far.Clear()
			return err
		case <-tick.C:
			if far.Due() {
				far.Show(fmt.Sprintf("%s, for %v", what, time.Since(begin).Round(time.Second)))
			}
		}
	}
}

func transferProgress(c *adminapi.Cluster) string {
	var parts []string
	add := func(n int, what string, done, total int64) {
		if n == 0 {
			return
		}
		part := Count(n, what) + " in transfer"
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

// watchPause is the refresh interval of --watch.
const watchPause = time.Second

// WatchPages prints the page from show repeatedly, until an interrupt or an error. With clearing,
// each page replaces the previous one on a terminal.
func WatchPages(cmd *cobra.Command, clearing bool, show func(context.Context) (string, error)) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	out := cmd.OutOrStdout()
	for {
		page, err := show(ctx)
		if err != nil || ctx.Err() != nil {
			return err
		}
		if clearing && OnTerminal(out) {
			page = "\x1b[H\x1b[2J" + page // clear the screen
		}
		if _, err := io.WriteString(out, page); err != nil {
			return err
		}
		if runtime.Sleep(ctx, watchPause) != nil {
			return nil
		}
	}
}
