// Command soak runs a three-node cluster for hours under load, churn and faults, and looks for
// leaks.
//
// It runs in rounds. Each round is a chaos run on the same cluster with its own topics, which are
// verified and then deleted. After each round it samples the nodes' heap, goroutines, open files
// and disk usage. One node is killed and restarted repeatedly. The other two run throughout, so
// growth on them after the warm-up is a leak.
//
//	go run ./chaos/soak -for 24h                  one line of statistics per hour
//	go run ./chaos/soak -for 90s -report 10s      a short run
//
// The directory holds the nodes' data and soak.json, which records all rounds. An interrupted soak
// test resumes when it is started in the same directory. The exit code is 1 if a problem was found;
// the reports of failed rounds are kept.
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
