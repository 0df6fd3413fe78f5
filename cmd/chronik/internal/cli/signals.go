package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// sameSignal is the period in which a repeated stop signal counts as the same one: timeout(1) and
// some process managers signal a process and then its whole group.
const sameSignal = time.Second

// UntilSignal returns a context that the first stop signal cancels. A second signal kills the
// process. The caller must call stop.
func UntilSignal(ctx context.Context) (_ context.Context, stop func()) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as for nohup(1)
		signals = append(signals, syscall.SIGHUP) // a consumer leaves its group when the terminal closes
	}
	ctx, cancel := signal.NotifyContext(ctx, signals...)
	undo := context.AfterFunc(ctx, func() { time.AfterFunc(sameSignal, cancel) })
	return ctx, func() {
		undo()
		cancel()
	}
}

// StopSignals delivers SIGINT, SIGTERM and the signals in also, without immediate repeats. The
// first one stops a node gracefully, the second one immediately. The caller must call end.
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

// UntilSecondSignal returns a channel that the first stop signal closes, and a context that the
// second one cancels. The caller must call stop.
func UntilSecondSignal(parent context.Context) (enough <-chan struct{}, ctx context.Context, stop func()) {
	var also []os.Signal
	if !signal.Ignored(syscall.SIGHUP) { // child processes must exit when the terminal closes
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
