package produce

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/internal/tier"
)

// Goal: an interrupt ends the wait for a broker that has gone, also when all input
// has been read.
func TestInterruptWhileTheBrokerIsGone(t *testing.T) {
	tier.Integration(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0") // nobody answers
	require.NoError(t, err)
	defer ln.Close()
	c, err := kgo.NewClient(kgo.SeedBrokers(ln.Addr().String()))
	require.NoError(t, err)
	defer c.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	p := newProducer(c, newProgress(io.Discard, false), "t", true)
	lines, read := 1, make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		ended <- p.pump(ctx, func() (*kgo.Record, int64, error) {
			if lines == 0 {
				close(read)
				return nil, 0, io.EOF
			}
			lines--
			return &kgo.Record{Topic: "t", Value: []byte("x")}, 1, nil
		})
	}()
	<-read
	interrupt()
	require.ErrorContains(t, <-ended, "the outcome of 1 record is unknown")
	require.NoError(t, p.failure(), "unknown is not failed")
}

func TestUnescape(t *testing.T) {
	for in, want := range map[string]string{"": "", `\t`: "\t", ":": ":", `\x00a`: "\x00a", `\xff`: "\xff", "→": "→", `\\`: `\`, `"`: `"`} {
		got, err := unescape(in)
		require.NoError(t, err, in)
		require.Equal(t, want, string(got))
	}
}

// Goal: a line beyond the limit is refused without holding it. Method: a line
// without end.
func TestLineReaderRefusesEndlessLine(t *testing.T) {
	r := newLineReader(&endless{}, 1000)
	_, err := r.next()
	require.ErrorContains(t, err, "line 1 is longer than 1000 bytes")
}

type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	e.read += len(p)
	if e.read > 1<<20 {
		return 0, errors.New("read far beyond the limit")
	}
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

// Goal: lines are what they are to the standard library, however the input is
// cut up.
func FuzzLineReader(f *testing.F) {
	f.Add([]byte(""))
	f.Add([]byte("a\n\nb"))
	f.Add([]byte("\n"))
	f.Add(bytes.Repeat([]byte("0123456789"), 10_000))
	f.Add([]byte("a\r\n\r\nb\r"))
	f.Fuzz(func(t *testing.T, in []byte) {
		if len(in) > 0 && in[0] >= 0xef {
			t.Skip("a byte-order mark, see package text")
		}
		r := newLineReader(iotest.HalfReader(bytes.NewReader(in)), len(in))
		want := bufio.NewScanner(bytes.NewReader(in))
		want.Buffer(nil, len(in)+1)
		want.Split(func(data []byte, atEOF bool) (int, []byte, error) {
			if i := bytes.IndexByte(data, '\n'); i >= 0 {
				return i + 1, bytes.TrimSuffix(data[:i], []byte("\r")), nil
			}
			if atEOF && len(data) > 0 {
				return len(data), data, nil
			}
			return 0, nil, nil
		})
		for want.Scan() {
			line, err := r.next()
			require.NoError(t, err)
			require.Equal(t, string(want.Bytes()), string(line))
		}
		require.NoError(t, want.Err())
		_, err := r.next()
		require.ErrorIs(t, err, io.EOF)
	})
}
