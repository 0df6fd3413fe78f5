package start

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// relayBytes is how much may wait for who reads what a node prints.
	relayBytes = 1 << 20
	// relayFlushTimeout is how long the end of a node waits for them.
	relayFlushTimeout = time.Second
)

// relay writes to a stream from a goroutine of its own. Who reads a node's log may hang, which
// must hold up neither its actors nor its end: lines that do not fit meanwhile are dropped and
// counted.
type relay struct {
	stream io.Writer
	wake   chan struct{} // closed by end
	ended  chan struct{}

	mu      sync.Mutex
	waiting []byte
	lost    int
	report  func(lost int) // of lines, once who reads goes on; may be nil
	over    bool
}

func NewRelay(stream io.Writer) *relay {
	r := &relay{stream: stream, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	go r.run()
	return r
}

// Write implements io.Writer. It takes whole lines.
func (r *relay) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.over || len(r.waiting)+len(p) > relayBytes {
		r.lost++
		return len(p), nil
	}
	r.waiting = append(r.waiting, p...)
	select {
	case r.wake <- struct{}{}:
	default:
	}
	return len(p), nil
}

func (r *relay) run() {
	defer close(r.ended)
	var writing []byte
	for range r.wake {
		r.mu.Lock()
		writing, r.waiting = r.waiting, writing[:0]
		lost, report := r.lost, r.report
		r.lost = 0
		r.mu.Unlock()
		for line := range bytes.Lines(writing) { // one at a time: others may write to the same pipe
			r.stream.Write(line) //nolint:errcheck // nobody reads it
		}
		if lost > 0 && report != nil {
			report(lost)
		}
	}
}

// onLoss has lines that were dropped reported.
func (r *relay) onLoss(report func(lost int)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report = report
}

// End waits until all is written, or not any longer. What comes later is dropped.
func (r *relay) End() {
	r.mu.Lock()
	r.over = true
	r.mu.Unlock()
	close(r.wake)
	select {
	case <-r.ended:
	case <-time.After(relayFlushTimeout):
	}
}

// Unwrap returns the underlying stream.
func (r *relay) Unwrap() io.Writer { return r.stream }
