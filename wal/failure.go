package wal

import (
	"errors"
	"sync"

	"github.com/rs/zerolog"
)

// failure is the store's way to stop: the first error wins, is told once, and
// from then on nothing is acknowledged.
//
// Waiters are let go only after OnFatal has returned: an error that
// SaveRaftState returns makes Dragonboat panic, and the owner should have had
// the chance to say why and to exit in its own way.
type failure struct {
	log      zerolog.Logger
	onFatal  func(error)
	notify   func()        // wakes who waits for anything else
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

// get returns the reason, or nil while all is well.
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

// unlessFailed runs fn only if nothing has failed, and excludes that a failure
// is recorded meanwhile: what fn acknowledges was acknowledged before it.
func (f *failure) unlessFailed(fn func()) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		fn()
	}
	return f.err
}
