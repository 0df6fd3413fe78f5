package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// sameSignal is how long after a signal to stop another one is taken for the same:
// timeout(1) and some process managers signal a process and then its whole group.
const sameSignal = time.Second

// UntilSignal returns a context that ends at the first signal to stop; a second
// one ends the process. stop must be called.
func UntilSignal(ctx context.Context) (_ context.Context, stop func()) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as for nohup(1)
		signals = append(signals, syscall.SIGHUP) // the terminal is closed: a group is left as well
	}
	ctx, cancel := signal.NotifyContext(ctx, signals...)
	undo := context.AfterFunc(ctx, func() { time.AfterFunc(sameSignal, cancel) })
	return ctx, func() {
		undo()
		cancel()
	}
}

// StopSignals returns the signals that stop a node: the first one in good order, the
// second one at once. So do those in also. end must be called.
func StopSignals(also ...os.Signal) (_ <-chan os.Signal, end func()) {
	all, counted := make(chan os.Signal, 2), make(chan os.Signal, 2)
	signal.Notify(all, append(also, os.Interrupt, syscall.SIGTERM)...)
	go func() {
		var last time.Time
		for s := range all {
			if time.Since(last) < sameSignal {
				continue
			}
			last = time.Now()
			select {
			case counted <- s:
			default: // two are enough
			}
		}
	}()
	return counted, func() {
		signal.Stop(all)
		close(all)
	}
}

// UntilSecondSignal returns a channel that is closed at the first signal to stop, and a context that
// ends at the second. stop must be called.
func UntilSecondSignal(parent context.Context) (enough <-chan struct{}, ctx context.Context, stop func()) {
	var also []os.Signal
	if !signal.Ignored(syscall.SIGHUP) { // the terminal is closed: what was started must end
		also = append(also, syscall.SIGHUP)
	}
	signals, end := StopSignals(also...)
	first := make(chan struct{})
	ctx, cancel := context.WithCancel(parent)
	go func() {
		defer cancel()
		for _, on := range []func(){func() { close(first) }, func() {}} {
			select {
			case <-signals:
				on()
			case <-ctx.Done():
				return
			}
		}
	}()
	return first, ctx, func() {
		end()
		cancel()
	}
}
