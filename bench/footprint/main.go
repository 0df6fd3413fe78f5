// Command footprint measures Chronik's start-up time and the memory and CPU usage of idle nodes. It
// starts real nodes on loopback in temporary directories and removes them afterwards.
//
//	go run ./bench/footprint -binary bin/chronik
//
// The exit code is 1 if a result exceeds its limit (see limits.go), and 2 if it could not measure.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	var m measurement
	flag.StringVar(&m.binary, "binary", "bin/chronik", "chronik binary to measure")
	flag.StringVar(&m.dir, "dir", "", "directory for the nodes' data, temporarily 3 GB (default: the system's temporary directory)")
	asJSON := flag.Bool("json", false, "print JSON instead of a table")
	flag.Parse()
	// SIGPIPE means that the output's reader has exited. The nodes must be stopped then too.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
	err := m.run(ctx)
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	stop()
	if err == nil {
		err = m.print(*asJSON)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "footprint:", err)
		os.Exit(2)
	}
	if err := m.figures.missed(); err != nil {
		fmt.Fprintln(os.Stderr, "footprint:", err)
		os.Exit(1)
	}
}

func (m *measurement) print(asJSON bool) error {
	if !asJSON {
		return m.figures.table(os.Stdout)
	}
	out := json.NewEncoder(os.Stdout)
	out.SetIndent("", "  ")
	return out.Encode(m.figures)
}
