// Command soak keeps a cluster of three nodes under load for hours, lets clients,
// topics and groups come and go, breaks it all the time, and looks for what piles up.
//
// The time is made of rounds, each of which is a chaos run on the same cluster with
// topics of its own: everything that clients were told is checked at its end, and the
// topics are deleted. Then the nodes' figures are taken: heap, goroutines, open files,
// disk. One node is killed and started again and again. The others live as long as
// the soak does: what grows there after the warm-up is a leak.
//
//	go run ./chaos/soak -for 24h                  a line of figures each hour
//	go run ./chaos/soak -for 90s -report 10s      shortened
//
// The directory holds the nodes' data and soak.json with all rounds. A soak that was
// interrupted goes on from there when it is started again in the same directory.
// Exit code 1 tells that something was found; the reports of such rounds stay.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"chronik/internal/process"
)

func main() {
	o := options{out: os.Stdout}
	flag.DurationVar(&o.total, "for", 24*time.Hour, "total duration, including the rounds before an interruption")
	flag.DurationVar(&o.length, "report", time.Hour, "length of a round, which ends with one line of statistics")
	flag.StringVar(&o.dir, "dir", "soak-run", "directory for the nodes' data and the report; a soak test found there is resumed")
	flag.StringVar(&o.binary, "binary", "", "chronik binary (default: build it)")
	flag.BoolVar(&o.verbose, "v", false, "log the events of each round")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
}

// options are the command line.
type options struct {
	total, length time.Duration // of the soak, of a round
	dir, binary   string
	verbose       bool
	out           io.Writer
}

func run(ctx context.Context, o options) error {
	if o.total <= 0 || o.length <= 0 {
		return errors.New("-for and -report must be more than 0")
	}
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	if o.binary == "" {
		built, err := process.Build(ctx, o.dir)
		if err != nil {
			return err
		}
		o.binary = built
	}
	rec, err := load(o.dir)
	if err != nil {
		return err
	}
	if len(rec.Rounds) > 0 {
		fmt.Fprintf(o.out, "resuming after %s and %v\n", plural(len(rec.Rounds), "round"), rec.spent().Round(time.Second))
	}
	s := &soak{options: o, rec: rec}
	if err := s.run(ctx); err != nil {
		return err
	}
	return rec.verdict(o.out)
}
