package e2e

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/produce"
	"chronik/cmd/chronik/internal/root"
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
			s := into[produce.Summary](t, chronik(t, lines(2500)+"last", args...))
			require.Equal(t, int64(2501), s.Acknowledged)
			require.Zero(t, s.Failed)
			require.Equal(t, []produce.ProducedPartition{{Partition: 1, Records: 2501, FirstOffset: new(int64(0)), LastOffset: new(int64(2500))}}, s.Partitions)
			r := chronik(t, "", "consume", topic, "--until-end").ok(t)
			require.Equal(t, lines(2500)+"last\n", r.out)
		})
	}
}

func TestProduceWithoutAcknowledgement(t *testing.T) {
	fake(t, "t")
	s := into[produce.Summary](t, chronik(t, lines(3), "produce", "t", "-p", "0", "--acks", "0", "--json"))
	require.Equal(t, int64(3), s.Acknowledged)
	require.Equal(t, []produce.ProducedPartition{{Partition: 0, Records: 3}}, s.Partitions)
	eventually(t, "records arrive", func() bool {
		return chronik(t, "", "consume", "t", "--until-end").ok(t).out == lines(3)
	})
}

func TestProduceKeysAndHeaders(t *testing.T) {
	fake(t, "t")
	r := chronik(t, "k1\tv1\nk2\ta\tb\n\t\n", "produce", "t", "--key-separator", `\t`, "-H", "a=1", "-H", "b=x=y").ok(t)
	require.Regexp(t, `^3 records acknowledged, 0 failed, 9 bytes in `, r.err)
	require.Empty(t, r.out)
	got := make(map[string]consume.Record)
	for _, rec := range jsonLines[consume.Record](t, chronik(t, "", "consume", "t", "--until-end", "--json").ok(t).out) {
		got[*rec.Key] = rec
		require.Equal(t, []consume.Header{{Key: "a", Value: new("1")}, {Key: "b", Value: new("x=y")}}, rec.Headers)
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
	r.fails(t, cli.ExitFailure, `line 2: no key separator ":" found`)
	require.Contains(t, r.err, "1 record acknowledged")
	r = chronik(t, "short\n"+strings.Repeat("x", 101)+"\n", "produce", "t", "--max-record-bytes", "100")
	r.fails(t, cli.ExitFailure, "line 2 is longer than 100 bytes (see --max-record-bytes)")
	r = chronikIn(t, io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(errors.New("cable cut"))), "produce", "t")
	r.fails(t, cli.ExitFailure, "reading stdin: cable cut")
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
	r.fails(t, cli.ExitFailure, "failed because of line ")
	require.Contains(t, r.err, "(INVALID_RECORD)")
}

func TestProduceToUnknownTopicOrPartition(t *testing.T) {
	fake(t, "t")
	chronik(t, "a\n", "produce", "nope").fails(t, cli.ExitFailure, `topic "nope" does not exist`)
	chronik(t, "a\n", "produce", "t", "--partition", "7").fails(t, cli.ExitFailure, "1 record failed")
}

// Goal: progress is shown on a terminal, and only there. Method: stderr is a
// pseudo terminal.
func TestProduceShowsProgressOnATerminal(t *testing.T) {
	fake(t, "t")
	shown := onTerminal(t, func(screen *os.File) {
		require.Zero(t, root.Run(t.Context(), []string{"produce", "t"}, strings.NewReader(lines(3000)), io.Discard, screen))
	})
	require.Contains(t, shown, "3000 records acknowledged")
	require.Contains(t, shown, "\r")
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
	r.fails(t, cli.ExitFailure, "because of line 2 with 2000000 bytes: ")
}
