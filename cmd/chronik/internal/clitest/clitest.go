// Package clitest holds helpers that the tests of several commands use.
package clitest

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
)

// SyncBuffer is a buffer that one goroutine writes and another reads.
type SyncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *SyncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *SyncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// AnyRecord returns a record with keys, values and headers that may be absent, empty, text,
// control characters or no text at all, and headers that are there twice.
func AnyRecord(rng *rand.Rand) *kgo.Record {
	pieces := []string{
		"a", "ü", "\x00", "\x1b[31m", "\r\n", "\n", "\t", `"`, `\`, `\ud800`, "\xff", "\xed\xa0\x80", "\u2028", "\ufeff", "\ufffd", "😀", "<b>&", "null", "=", " ",
	}
	some := func() []byte {
		switch rng.IntN(6) {
		case 0:
			return nil
		case 1:
			return []byte{}
		}
		b := []byte{}
		for range rng.IntN(5) {
			b = append(b, pieces[rng.IntN(len(pieces))]...)
		}
		return b
	}
	r := &kgo.Record{Key: some(), Value: some(), Partition: int32(rng.IntN(2)), Timestamp: time.UnixMilli(rng.Int64N(cli.LastMilli))}
	if rng.IntN(20) == 0 {
		r.Timestamp = cli.NoTimestamp
	}
	for range rng.IntN(3) {
		h := kgo.RecordHeader{Key: string(some()), Value: some()}
		r.Headers = append(r.Headers, h)
		if rng.IntN(2) == 0 {
			r.Headers = append(r.Headers, h)
		}
	}
	return r
}
