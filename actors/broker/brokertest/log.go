package brokertest

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"chronik/actors/broker"
)

// testLogger sends warnings and errors to the test's log until the test ends. A node whose disk
// has failed cannot be stopped, and a call of t.Log after the test would panic.
func testLogger(t testing.TB) zerolog.Logger {
	w := &testWriter{t: t}
	t.Cleanup(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.t = nil
	})
	return zerolog.New(w).Level(zerolog.WarnLevel)
}

type testWriter struct {
	mu sync.Mutex
	t  testing.TB // nil after the test
}

// Write implements io.Writer.
func (w *testWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.t == nil {
		return len(line), nil
	}
	return w.t.Output().Write(line)
}

// Log holds a node's log lines for a test to search.
type Log struct {
	mu    sync.Mutex
	lines []string
}

// Count returns the number of lines that contain text.
func (log *Log) Count(text string) (n int) {
	log.mu.Lock()
	defer log.mu.Unlock()
	for _, l := range log.lines {
		if strings.Contains(l, text) {
			n++
		}
	}
	return n
}

// Before returns the lines before the first one that contains text.
func (log *Log) Before(text string) string {
	log.mu.Lock()
	defer log.mu.Unlock()
	first := slices.IndexFunc(log.lines, func(l string) bool { return strings.Contains(l, text) })
	return strings.Join(log.lines[:max(first, 0)], "")
}

// Write implements io.Writer.
func (log *Log) Write(line []byte) (int, error) {
	log.mu.Lock()
	defer log.mu.Unlock()
	log.lines = append(log.lines, string(line))
	return len(line), nil
}

// CaptureLog redirects a node's log, from level info, to the returned Log.
func CaptureLog(cfg *broker.Config) *Log {
	log := new(Log)
	cfg.Logger = zerolog.New(log).Level(zerolog.InfoLevel)
	return log
}
