package start

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// relayBytes limits the output that is buffered for a slow reader.
	relayBytes = 1 << 20
	// relayFlushTimeout is how long process exit waits for that reader.
	relayFlushTimeout = time.Second
)

// relay writes to a stream from its own goroutine, so that a blocked log reader delays neither the
// actors nor shutdown. Lines that do not fit into the buffer are dropped and counted.
type relay struct {
	stream io.Writer
	wake   chan struct{} // closed by End
	ended  chan struct{}

	mu      sync.Mutex
	waiting []byte
	lost    int
	report  func(lost int) // called with the number of dropped lines when writing resumes; may be nil
	over    bool
}

// NewRelay returns a writer to stream that never blocks. Call End before the process exits.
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
		for line := range bytes.Lines(writing) { // line by line, because other processes may share the pipe
			r.stream.Write(line) //nolint:errcheck // nobody reads it
		}
		if lost > 0 && report != nil {
			report(lost)
		}
	}
}

// onLoss sets the function that reports dropped lines.
func (r *relay) onLoss(report func(lost int)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report = report
}

// End waits up to relayFlushTimeout for the buffer to be written. Later writes are dropped.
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
