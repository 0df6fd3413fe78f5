package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/internal/tier"
)

// lines returns the numbers from 1 to n, one per line.
func lines(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintln(&b, i+1)
	}
	return b.String()
}

// Goal: every line is one record, with every codec and level of
// acknowledgement. Method: read back what was produced.
func TestProduceEachLine(t *testing.T) {
	for i, flags := range []string{
		"", "--compression gzip", "--compression snappy", "--compression lz4", "--compression zstd",
		"--acks 1", "--idempotent=false", "--acks -1",
	} {
		t.Run(flags, func(t *testing.T) {
			topic := fmt.Sprintf("t%d", i)
			fake(t, topic)
			args := append([]string{"produce", topic, "--partition", "1", "--json"}, strings.Fields(flags)...)
			s := into[produceSummary](t, chronik(t, lines(2500)+"last", args...))
			require.Equal(t, int64(2501), s.Acknowledged)
			require.Zero(t, s.Failed)
			require.Equal(t, []producedPartition{{Partition: 1, Records: 2501, FirstOffset: new(int64(0)), LastOffset: new(int64(2500))}}, s.Partitions)
			r := chronik(t, "", "consume", topic, "--until-end").ok(t)
			require.Equal(t, lines(2500)+"last\n", r.out)
		})
	}
}

func TestProduceWithoutAcknowledgement(t *testing.T) {
	fake(t, "t")
	s := into[produceSummary](t, chronik(t, lines(3), "produce", "t", "-p", "0", "--acks", "0", "--json"))
	require.Equal(t, int64(3), s.Acknowledged)
	require.Equal(t, []producedPartition{{Partition: 0, Records: 3}}, s.Partitions)
	eventually(t, "records arrive", func() bool {
		return chronik(t, "", "consume", "t", "--until-end").ok(t).out == lines(3)
	})
}

func TestProduceKeysAndHeaders(t *testing.T) {
	fake(t, "t")
	r := chronik(t, "k1\tv1\nk2\ta\tb\n\t\n", "produce", "t", "--key-separator", `\t`, "-H", "a=1", "-H", "b=x=y").ok(t)
	require.Regexp(t, `^3 records acknowledged, 0 failed, 9 bytes in `, r.err)
	require.Empty(t, r.out)
	got := make(map[string]recordInfo)
	for _, rec := range jsonLines[recordInfo](t, chronik(t, "", "consume", "t", "--until-end", "--json").ok(t).out) {
		got[*rec.Key] = rec
		require.Equal(t, []headerInfo{{Key: "a", Value: new("1")}, {Key: "b", Value: new("x=y")}}, rec.Headers)
	}
	require.Equal(t, "v1", *got["k1"].Value)
	require.Equal(t, "a\tb", *got["k2"].Value)
	require.Empty(t, *got[""].Value)
}

// Goal: bad input stops with the line's number, and what was before it is
// produced and reported.
func TestProduceBadLine(t *testing.T) {
	fake(t, "t")
	r := chronik(t, "a:1\nb\nc:3\n", "produce", "t", "-k", ":")
	r.fails(t, exitFailure, `line 2: no key separator ":" in it`)
	require.Contains(t, r.err, "1 record acknowledged")
	r = chronik(t, "short\n"+strings.Repeat("x", 101)+"\n", "produce", "t", "--max-record-bytes", "100")
	r.fails(t, exitFailure, "line 2 is longer than 100 bytes (see --max-record-bytes)")
	r = chronikIn(t, io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(errors.New("cable cut"))), "produce", "t")
	r.fails(t, exitFailure, "reading stdin: cable cut")
	require.Contains(t, r.err, "1 record acknowledged")
}

// Goal: a record that the broker refuses makes the exit code 1, is counted, and
// stops an endless input.
func TestProduceStopsAtTheFirstFailure(t *testing.T) {
	c := fake(t, "t")
	c.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		p := req.(*kmsg.ProduceRequest)
		resp := p.ResponseKind().(*kmsg.ProduceResponse)
		for _, topic := range p.Topics {
			rt := kmsg.NewProduceResponseTopic()
			rt.Topic, rt.TopicID = topic.Topic, topic.TopicID
			for _, part := range topic.Partitions {
				rp := kmsg.NewProduceResponseTopicPartition()
				rp.Partition, rp.ErrorCode = part.Partition, kerr.InvalidRecord.Code
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp, nil, true
	})
	in, feed := io.Pipe()
	go func() {
		for i := 0; ; i++ {
			if _, err := fmt.Fprintln(feed, i); err != nil {
				return
			}
		}
	}()
	defer in.Close()
	r := chronikIn(t, in, "produce", "t")
	r.fails(t, exitFailure, "failed because of line ")
	require.Contains(t, r.err, "(INVALID_RECORD)")
}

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
	require.ErrorContains(t, <-ended, "the outcome of 1 record is not known")
	require.NoError(t, p.failure(), "unknown is not failed")
}

func TestProduceToUnknownTopicOrPartition(t *testing.T) {
	fake(t, "t")
	chronik(t, "a\n", "produce", "nope").fails(t, exitFailure, `topic "nope" does not exist`)
	chronik(t, "a\n", "produce", "t", "--partition", "7").fails(t, exitFailure, "1 record failed")
}

// Goal: progress is shown on a terminal, and only there. Method: stderr is a
// pseudo terminal.
func TestProduceShowsProgressOnATerminal(t *testing.T) {
	fake(t, "t")
	user, program := pty(t)
	var shown bytes.Buffer
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		io.Copy(&shown, user) // ends with EIO when the program's end is closed
	}()
	require.Zero(t, run(t.Context(), []string{"produce", "t"}, strings.NewReader(lines(3000)), io.Discard, program))
	require.NoError(t, program.Close())
	<-copied
	require.Contains(t, shown.String(), "3000 records acknowledged")
	require.Contains(t, shown.String(), "\r")
	require.NotContains(t, chronik(t, lines(3000), "produce", "t").ok(t).err, "\r")
}

// Goal: lines are the records that people see in their editor, however the file was saved.
func TestProduceReadsFilesAsTheyAreSaved(t *testing.T) {
	for i, c := range []struct{ in, separator, want string }{
		{"1,Zürich\r\n2,Bern\r\n", "", "1,Zürich|2,Bern|"},
		{"\ufeffone\ntwo", "", "one|two|"},
		{"\xff\xfeo\x00n\x00e\x00\r\x00\n\x00t\x00w\x00o\x00\r\x00\n\x00", "", "one|two|"},
		{"a\n\nb\n", "", "a||b|"},
		{"k\ta\n\nk\tb\r\n\r\n", `\t`, "a|b|"},
	} {
		topic := fmt.Sprintf("t%d", i)
		fake(t, topic)
		chronik(t, c.in, "produce", topic, "--partition", "0", "--key-separator", c.separator).ok(t)
		require.Equal(t, c.want, chronik(t, "", "consume", topic, "--until-end", "--format", "%v|").ok(t).out)
	}
}

// Goal: the message about a record that is too large names its line, also if others fail with it.
func TestProduceNamesTheLongLine(t *testing.T) {
	fake(t, "t")
	r := chronik(t, "a\n"+strings.Repeat("x", 2_000_000)+"\nb\n", "produce", "t", "--partition", "0", "--max-record-bytes", "3MB")
	r.fails(t, exitFailure, "because of line 2 with 2000000 bytes: ")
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
