package neighbours

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"chronik/internal/machine"
	"chronik/internal/process"
)

// Options of a run.
type Options struct {
	// Command is the program, see process.Options; Flags are what "start" gets beside addresses.
	Command, Flags []string
	// For is how long the wasteful clients run.
	For time.Duration
	// Settle is how long the node may take afterwards to release their resources.
	Settle time.Duration
	// Log receives progress messages; it may be nil.
	Log func(format string, args ...any)
}

// Report is the result of a run.
type Report struct {
	// Peak is the most resident memory, in bytes.
	Peak int64
	// Waits has the longest wait of each well-behaved client.
	Waits map[string]time.Duration
	// Before and After are what the node held without clients.
	Before, After Held
}

// Held is what a node holds.
type Held struct {
	Connections, Goroutines int
	RequestBytes, Resident  int64
}

// Allowed growth after the run, for goroutine pools and for memory that caches recent records or is
// released slowly. With it, a fresh node still fits the smallest memory budget.
const (
	moreGoroutines = 50
	moreResident   = 160 << 20
)

// asBefore fails if the node holds more than before, beyond the allowed growth.
func (h Held) asBefore(before Held) error {
	var errs []error
	still := func(what string, now, limit int64) {
		if now > limit {
			errs = append(errs, fmt.Errorf("%d %s remain; the limit is %d", now, what, limit))
		}
	}
	still("connections", int64(h.Connections), int64(before.Connections))
	still("goroutines", int64(h.Goroutines), int64(before.Goroutines+moreGoroutines))
	still("bytes of requests", h.RequestBytes, before.RequestBytes)
	still("bytes of resident memory", h.Resident, before.Resident+moreResident)
	return errors.Join(errs...)
}

// node is the one that all of them use.
type node struct {
	kafka, admin string
	pid          int
}

// Run starts a node and its clients. An error means that a well-behaved client failed, or that the
// node did not release its resources. The report is filled in up to that point.
func Run(ctx context.Context, opts Options) (r Report, err error) {
	if opts.Log == nil {
		opts.Log = func(string, ...any) {}
	}
	const free = "127.0.0.1:0"
	started, err := process.Start(ctx, process.Options{
		Command: opts.Command,
		Flags:   append([]string{"--kafka-addr", free, "--admin-addr", free, "--raft-addr", free, "--gossip-addr", free}, opts.Flags...),
	})
	if err != nil {
		return r, err
	}
	defer func() {
		if !started.Running() {
			err = errors.Join(err, started.Ended())
			return
		}
		err = errors.Join(err, started.Stop(ctx))
	}()
	if err := started.AwaitReady(ctx); err != nil {
		return r, err
	}
	n := &node{started.Fact("kafka"), started.Fact("admin"), started.Pid()}
	if err := n.prepare(ctx); err != nil {
		return r, err
	}
	rest(ctx, time.Second) // so that the connection of prepare is gone
	if r.Before, err = n.held(ctx); err != nil {
		return r, err
	}
	r.Waits, err = n.crowd(ctx, &opts)
	r.Peak = machine.PeakRSS(n.pid)
	opts.Log("clients disconnected: peak memory %d MiB, longest waits %v", r.Peak>>20, r.Waits)
	if err != nil {
		return r, err
	}
	for settled := time.Now().Add(opts.Settle); ; rest(ctx, time.Second) {
		if r.After, err = n.held(ctx); err != nil {
			return r, err
		}
		if err = r.After.asBefore(r.Before); err == nil || time.Now().After(settled) || ctx.Err() != nil {
			return r, err
		}
	}
}

// crowd runs all clients and returns the longest waits of the well-behaved ones.
func (n *node) crowd(ctx context.Context, opts *Options) (waits map[string]time.Duration, err error) {
	ctx, cancel := during(ctx, opts.For)
	defer cancel()
	all, err := clients()
	if err != nil {
		return nil, err
	}
	var (
		wg sync.WaitGroup
		mu sync.Mutex // guards waits and err
	)
	waits = make(map[string]time.Duration)
	for i := range all {
		wg.Go(func() {
			longest, failed := all[i].run(ctx, n)
			mu.Lock()
			defer mu.Unlock()
			waits[all[i].name], err = longest, errors.Join(err, failed)
		})
	}
	bomb() // which takes a while
	for _, w := range wastes {
		wg.Go(func() {
			times := 0
			for ; ctx.Err() == nil; times++ {
				w.do(ctx, n)
			}
			opts.Log("%s: %d times", w.name, times)
		})
	}
	wg.Wait()
	return waits, err
}

// during returns a context that is canceled after d but has no deadline. A dial would copy a
// deadline to its socket and could fail just before the context is done.
func during(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(d, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// held reads what the node holds from its metrics.
func (n *node) held(ctx context.Context) (h Held, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.admin+"/metrics", nil)
	if err != nil {
		return h, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return h, err
	}
	defer resp.Body.Close()
	values := make(map[string]float64)
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if name, value, ok := strings.Cut(lines.Text(), " "); ok {
			values[name], _ = strconv.ParseFloat(value, 64) // comments are no numbers
		}
	}
	return Held{
		Connections: int(values["chronik_conn_open"]), Goroutines: int(values["go_goroutines"]),
		RequestBytes: int64(values["chronik_conn_held_request_bytes"]), Resident: machine.RSS([]int{n.pid}),
	}, lines.Err()
}
