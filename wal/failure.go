package wal

import (
	"errors"
	"sync"

	"github.com/rs/zerolog"
)

// failure records the error that stops the store. The first error wins and is reported once;
// nothing is acknowledged afterwards.
//
// Waiters are released only after OnFatal has returned. An error from SaveRaftState makes
// Dragonboat panic, and the owner should first be able to report the cause and exit cleanly.
type failure struct {
	log      zerolog.Logger
	onFatal  func(error)
	notify   func()        // wakes goroutines that wait for other conditions
	reported chan struct{} // closed when OnFatal has returned

	mu  sync.Mutex
	err error
}

func newFailure(log zerolog.Logger, onFatal func(error)) *failure {
	return &failure{log: log, onFatal: onFatal, notify: func() {}, reported: make(chan struct{})}
}

// fail records err as the reason to stop, if it is the first.
func (f *failure) fail(err error) {
	f.mu.Lock()
	first := f.err == nil
	if first {
		f.err = err
	}
	f.mu.Unlock()
	if !first {
		return
	}
	if _, diskFull := errors.AsType[*DiskFullError](err); diskFull {
		f.notify()
		close(f.reported)
		return
	}
	f.log.Error().Err(err).Msg("write-ahead log failed; no further writes will be acknowledged")
	f.notify()
	go func() {
		defer close(f.reported)
		if f.onFatal != nil {
			f.onFatal(err)
		}
	}()
}

// get returns the failure, or nil if there is none.
func (f *failure) get() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// wait blocks until OnFatal has returned and returns the reason.
func (f *failure) wait() error {
	<-f.reported
	return f.get()
}

// unlessFailed runs fn only if the store has not failed, and prevents a failure from being recorded
// while fn runs. Whatever fn acknowledges is therefore acknowledged before any failure.
func (f *failure) unlessFailed(fn func()) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		fn()
	}
	return f.err
}
