package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/group"
	"chronik/cmd/chronik/internal/root"
	"chronik/internal/tier"
)

// tenRecords are values 0 to 9 in partition 0 and a to e in partition 1; value
// i has the timestamp i minutes after base.
func tenRecords(topic string, base time.Time) []*kgo.Record {
	var rs []*kgo.Record
	for i := range 10 {
		rs = append(rs, &kgo.Record{Topic: topic, Partition: 0, Value: fmt.Append(nil, i), Timestamp: base.Add(time.Duration(i) * time.Minute)})
	}
	for i := range 5 {
		rs = append(rs, &kgo.Record{Topic: topic, Partition: 1, Value: []byte{byte('a' + i)}, Timestamp: base.Add(time.Duration(i) * time.Minute)})
	}
	return rs
}

// fakeWithRecords starts a fake cluster whose topic t holds tenRecords.
func fakeWithRecords(t *testing.T) *kfake.Cluster {
	t.Helper()
	c := fake(t, "t")
	produceRecords(t, c, tenRecords("t", time.Now())...)
	return c
}

// describeGroup returns the description of group g.
func describeGroup(t *testing.T) group.Description {
	t.Helper()
	return into[group.Description](t, chronik(t, "", "group", "describe", "g", "--json"))
}

// background is a command line that runs in a goroutine.
type background struct {
	out, err  clitest.SyncBuffer
	interrupt context.CancelFunc
	code      chan int
}

func inBackground(t *testing.T, args ...string) *background {
	ctx, interrupt := context.WithCancel(t.Context())
	b := &background{interrupt: interrupt, code: make(chan int, 1)}
	go func() { b.code <- root.Run(ctx, args, nil, &b.out, &b.err) }()
	return b
}

func (b *background) wait() result { return result{<-b.code, b.out.String(), b.err.String()} }

// Goal: each way to say where to begin and end. Method: two partitions with
// known values, read one partition at a time so that the order is known.
func TestConsumeBeginningAndEnd(t *testing.T) {
	c := fake(t, "t", "empty")
	base := time.Now().Add(-time.Hour)
	produceRecords(t, c, tenRecords("t", base)...)
	for _, test := range []struct{ flags, want string }{
		{"-p 0", "0123456789"},
		{"-p 0 --from-beginning", "0123456789"},
		{"-p 1", "abcde"},
		{"-p 0 --offset 7", "789"},
		{"-p 0 --offset 10", ""},
		{"-p 0 --offset -3", "789"},
		{"-p 0 --offset -300", "0123456789"},
		{"-p 0 --offset 2 --max-messages 4", "2345"},
		{"-p 0 --max-messages 100", "0123456789"},
		{"-p 1 --from-time " + base.Add(150*time.Second).UTC().Format(time.RFC3339Nano), "de"},
		{"-p 0 --from-time AGO", "789"},
		{"-p 0 --from-time 1s", ""},
		{"-p 0 --until-offset 4", "0123"},
		{"-p 0 --offset 2 --until-offset 4", "23"},
		{"-p 0 --until-offset -4", "012345"},
		{"-p 0 --until-offset 0", ""},
		{"-p 1 --until-time " + base.Add(150*time.Second).UTC().Format(time.RFC3339Nano), "abc"},
		{"-p 0 --from-time AGO --until-time 1s", "789"},
	} {
		t.Run(test.flags, func(t *testing.T) {
			ago := time.Since(base.Add(6*time.Minute + 30*time.Second)).Round(time.Second)
			args := []string{"consume", "t", "--until-end"}
			if strings.Contains(test.flags, "--until") {
				args = args[:2]
			}
			args = append(args, strings.Fields(strings.Replace(test.flags, "AGO", ago.String(), 1))...)
			r := chronik(t, "", args...).ok(t)
			require.Equal(t, test.want, strings.ReplaceAll(r.out, "\n", ""))
		})
	}
	both := chronik(t, "", "consume", "t", "-e", "-f", `%p`).ok(t).out
	require.Equal(t, 10, strings.Count(both, "0"))
	require.Equal(t, 5, strings.Count(both, "1"))
	require.Empty(t, chronik(t, "", "consume", "empty", "-e").ok(t).out)
	chronik(t, "", "consume", "t", "-p", "0", "-o", "11").fails(t, cli.ExitFailure, "t-0: offset 11 is out of range: the log holds offsets from 0 up to, not including, 10")
	chronik(t, "", "consume", "t", "-p", "2").fails(t, cli.ExitFailure, `topic "t" has no partition 2: it has 2 partitions`)
	chronik(t, "", "consume", "nope", "-e").fails(t, cli.ExitFailure, `topic "nope" does not exist`)
	chronik(t, "", "consume", "t", "x*", "-e").fails(t, cli.ExitFailure, `a topic matching "x*" does not exist`)
}

func TestConsumeFormat(t *testing.T) {
	c := fake(t, "t")
	produceRecords(t, c, &kgo.Record{
		Topic: "t", Partition: 1, Key: []byte("k"), Value: []byte("v"), Timestamp: time.UnixMilli(1500),
		Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b", Value: []byte("2")}},
	})
	r := chronik(t, "", "consume", "t", "-e", "--format", `%t-%p:%o %k=%v %d%h{ %k=%v}\n`).ok(t)
	require.Equal(t, "t-1:0 k=v 1500 a=1 b=2\n", r.out)
}

// Goal: JSON loses nothing: absent is null, bytes that are not text are base64.
func TestConsumeJSON(t *testing.T) {
	c := fake(t, "t")
	at := time.Date(2026, 1, 31, 8, 0, 0, 5_000_000, time.UTC)
	produceRecords(t, c,
		&kgo.Record{Topic: "t", Key: nil, Value: nil, Timestamp: at},
		&kgo.Record{Topic: "t", Key: []byte{0xff}, Value: []byte{0, 0xfe}, Timestamp: at, Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0x80}}, {Key: "n"}}},
		&kgo.Record{Topic: "t", Key: []byte{}, Value: []byte("<ü>\n"), Timestamp: at},
	)
	r := chronik(t, "", "consume", "t", "-e", "--json").ok(t)
	require.Equal(t, `{"topic":"t","partition":0,"offset":0,"timestamp":"2026-01-31T08:00:00.005Z","key":null,"value":null,"headers":[]}
{"topic":"t","partition":0,"offset":1,"timestamp":"2026-01-31T08:00:00.005Z","key":"/w==","key_encoding":"base64","value":"AP4=","value_encoding":"base64","headers":[{"key":"h","value":"gA==","value_encoding":"base64"},{"key":"n","value":null}]}
{"topic":"t","partition":0,"offset":2,"timestamp":"2026-01-31T08:00:00.005Z","key":"","value":"<ü>\n","headers":[]}
`, r.out)
}

// Goal: a group goes on where it was, with exactly what was printed committed.
func TestConsumeGroupGoesOn(t *testing.T) {
	fakeWithRecords(t)
	seen := make(map[string]int)
	read := func(flags ...string) int {
		r := chronik(t, "", append([]string{"consume", "t", "--group", "g"}, flags...)...).ok(t)
		for _, rec := range jsonLines[consume.Record](t, r.out) {
			seen[*rec.Value]++
		}
		return strings.Count(r.out, "\n")
	}
	require.Equal(t, 4, read("--json", "--from-beginning", "--max-messages", "4"))
	require.Equal(t, 3, read("--json", "--max-messages", "3"))
	require.Equal(t, 8, read("--json", "--until-end"))
	require.Zero(t, read("--json", "--until-end"))
	require.Len(t, seen, 15)
	for v, n := range seen {
		require.Equal(t, 1, n, v)
	}
	d := describeGroup(t)
	require.Equal(t, "Empty", d.State)
	require.Empty(t, d.Members)
	require.Zero(t, d.TotalLag)
	require.Equal(t, int64(10), *d.Partitions[0].Committed)
	require.Equal(t, int64(5), *d.Partitions[1].Committed)
}

// Goal: a group's offsets are changed and the group deleted, but not under its
// members. Method: a fake cluster and a member of our own.
func TestGroupResetAndDelete(t *testing.T) {
	c := fake(t)
	chronik(t, "", "topic", "create", "t", "-p", "2", "-r", "1").ok(t)
	for i := range 10 {
		produceRecords(t, c, &kgo.Record{Topic: "t", Partition: int32(i % 2), Value: []byte("v")})
	}
	for want, flags := range map[string][]string{
		"--topic is missing": {"--to-end"}, "exactly one of": {"--topic", "t"}, "exactly one": {"--topic", "t", "-B", "--to-end"},
	} {
		chronik(t, "", append([]string{"group", "reset", "g"}, flags...)...).fails(t, cli.ExitUsage, want)
	}
	chronik(t, "", "group", "reset", "g", "--topic", "nope", "-B").fails(t, cli.ExitFailure, `topic "nope" does not exist`)
	chronik(t, "", "group", "reset", "g", "--topic", "t", "--offset", "6").fails(t, cli.ExitFailure, "out of range")
	require.JSONEq(t, `[{"topic":"t","partition":0,"committed":null,"new":3},{"topic":"t","partition":1,"committed":null,"new":3}]`,
		chronik(t, "", "group", "reset", "g", "--topic", "t", "--offset", "-2", "--json").ok(t).out)
	require.Regexp(t, `(?m)^t +1 +3 +5$`, chronik(t, "", "group", "reset", "g", "--topic", "t", "--to-end", "--dry-run").ok(t).out)
	require.Equal(t, 4, strings.Count(chronik(t, "", "consume", "t", "--group", "g", "--until-end").ok(t).out, "\n"))
	chronik(t, "", "group", "reset", "g", "--topic", "t", "--partition", "1", "-B").ok(t)
	require.Equal(t, 5, strings.Count(chronik(t, "", "consume", "t", "--group", "g", "--until-end").ok(t).out, "\n"))

	member, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	eventually(t, "the member joins", func() bool { return describeGroup(t).State == "Stable" })
	chronik(t, "", "group", "reset", "g", "--topic", "t", "-B").fails(t, cli.ExitFailure, `group "g" has 1 member: stop them first`)
	chronik(t, "", "group", "delete", "g", "-y").fails(t, cli.ExitFailure, `group "g" has members: stop them first`)
	member.Close()
	eventually(t, "the member leaves", func() bool { return describeGroup(t).State == "Empty" })
	chronik(t, "", "group", "delete", "g").fails(t, cli.ExitUsage, "needs --yes")
	r := chronik(t, "", "group", "delete", "g", "other", "-y")
	r.fails(t, cli.ExitFailure, `group "other" does not exist`)
	require.Equal(t, "deleted group g\n", r.out)
	require.Equal(t, "[]\n", chronik(t, "", "group", "list", "--json").ok(t).out)
}

// Goal: an interrupt commits what was printed and leaves the group, so that
// another member need not wait for a session to time out. Method: a member in
// this process, interrupted when it has printed all.
func TestConsumeInterruptCommitsAndLeaves(t *testing.T) {
	fakeWithRecords(t)
	consumer := inBackground(t, "consume", "t", "-g", "g", "--from-beginning")
	eventually(t, "15 records", func() bool { return strings.Count(consumer.out.String(), "\n") == 15 })
	d := describeGroup(t)
	require.Equal(t, "Stable", d.State)
	require.Len(t, d.Members, 1)
	require.Equal(t, []cli.TopicPartitions{{Topic: "t", Partitions: []int32{0, 1}}}, d.Members[0].Assignment)
	require.Equal(t, "range", d.Protocol)
	require.Contains(t, chronik(t, "", "group", "describe", "g").ok(t).out, "t 0,1")
	require.Equal(t, "g", into[[]group.Info](t, chronik(t, "", "group", "list", "--json"))[0].Group)
	require.Regexp(t, `(?m)^g +Stable +consumer`, chronik(t, "", "group", "list").ok(t).out)

	consumer.interrupt()
	consumer.wait().ok(t)
	d = describeGroup(t)
	require.Equal(t, "Empty", d.State)
	require.Zero(t, d.TotalLag)
	chronik(t, "", "group", "describe", "other").fails(t, cli.ExitFailure, `group "other" does not exist`)
}

// Goal: a last commit that fails is told, also after an interrupt: the next member prints
// the same records again. Method: a broker that refuses all commits.
func TestConsumeInterruptTellsFailedCommit(t *testing.T) {
	c := fakeWithRecords(t)
	c.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		for _, topic := range req.(*kmsg.OffsetCommitRequest).Topics {
			rt := kmsg.NewOffsetCommitResponseTopic()
			rt.Topic, rt.TopicID = topic.Topic, topic.TopicID
			for _, part := range topic.Partitions {
				rp := kmsg.NewOffsetCommitResponseTopicPartition()
				rp.Partition, rp.ErrorCode = part.Partition, kerr.GroupAuthorizationFailed.Code
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp, nil, true
	})
	consumer := inBackground(t, "consume", "t", "-g", "g", "--from-beginning")
	eventually(t, "15 records", func() bool { return strings.Count(consumer.out.String(), "\n") == 15 })
	consumer.interrupt()
	consumer.wait().fails(t, cli.ExitFailure, `committing the offsets of group "g"`)
}

// Goal: --until-end ends a group's member whose next records were deleted, all of them in
// one partition and some in the other.
func TestConsumeGroupUntilEndOfTrimmedTopic(t *testing.T) {
	c := fakeWithRecords(t)
	require.Equal(t, 15, strings.Count(chronik(t, "", "consume", "t", "-g", "g", "--until-end").ok(t).out, "\n"))
	produceRecords(t, c, tenRecords("t", time.Now())...)
	chronik(t, "", "topic", "trim", "t", "-p", "0", "--before", "20", "--yes").ok(t)
	chronik(t, "", "topic", "trim", "t", "-p", "1", "--before", "8", "--yes").ok(t)
	require.Equal(t, "d\ne\n", chronik(t, "", "consume", "t", "-g", "g", "--until-end").ok(t).out)
}

// Goal: --until-end neither waits for ever nor ends with success when the broker goes away
// before the end, and an interrupt before it is no success either. Method: a broker that
// ends every connection that wants records, and then goes.
func TestConsumeUntilEndOfGoneBroker(t *testing.T) {
	tier.Integration(t)
	c := fakeWithRecords(t)
	asked := refuseFetches(c, nil)
	consumer := inBackground(t, "consume", "t", "-e")
	<-asked
	consumer.interrupt()
	consumer.wait().fails(t, cli.ExitFailure, "interrupted before the requested end")

	consumer = inBackground(t, "consume", "t", "-e")
	<-asked
	c.Close()
	consumer.wait().fails(t, cli.ExitFailure, "reading stalled before the requested end: no broker can be reached")
}

// Goal: a group's member ends at the end though the records before it are deleted while it
// is about to read them. Method: no fetch is answered until they are.
func TestConsumeGroupUntilEndWhileTrimmed(t *testing.T) {
	c := fakeWithRecords(t)
	var trimmed atomic.Bool
	asked := refuseFetches(c, &trimmed)
	consumer := inBackground(t, "consume", "t", "-g", "g", "--until-end")
	<-asked
	chronik(t, "", "topic", "trim", "t", "--yes").ok(t)
	trimmed.Store(true)
	require.Empty(t, consumer.wait().ok(t).out)
}

// Goal: a group goes on with the first record that was not printed. Method: records arrive
// after the end was looked up, and are fetched together with those before it.
func TestConsumeGroupCommitsWhatItPrinted(t *testing.T) {
	c := fakeWithRecords(t)
	var allowed atomic.Bool
	asked := refuseFetches(c, &allowed)
	consumer := inBackground(t, "consume", "t", "-g", "g", "--until-end")
	<-asked
	produceRecords(t, c, &kgo.Record{Topic: "t", Partition: 0, Value: []byte("late")}, &kgo.Record{Topic: "t", Partition: 1, Value: []byte("late")})
	allowed.Store(true)
	r := consumer.wait()
	require.Equal(t, 15, strings.Count(r.ok(t).out, "\n"))
	require.NotContains(t, r.out, "late")
	require.Equal(t, "late\nlate\n", chronik(t, "", "consume", "t", "-g", "g", "--until-end").ok(t).out)
}

// Goal: a member ends when it is told to, also while the group waits for another member, and
// is then no part of the group. Method: that one is stopped and says nothing.
func TestConsumeGroupEndsWhileItForms(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	n := startNode(t, t.TempDir())
	n.chronik(t, "a\n", "produce", "t").ok(t)
	join := func() *node { return launch(t, n.command(t, "consume", "t", "--group", "g")) }
	group := func() (g group.Description) {
		json.Unmarshal([]byte(n.chronik(t, "", "group", "describe", "g", "--json").out), &g) // at first there is none
		return g
	}
	silent := join()
	eventually(t, "the group forms", func() bool { return group().State == "Stable" })
	require.NoError(t, silent.Signal(syscall.SIGSTOP))
	waiting := join()
	eventually(t, "the second member waits for the first", func() bool { return len(group().Members) == 2 })
	waiting.stop(t)
	g := group()
	require.Equal(t, "PreparingRebalance", g.State, "the group still waits")
	require.Len(t, g.Members, 1)
}

// refuseFetches ends the connections of those who fetch, until allowed is true if it is
// given. Each of them is told to the channel if somebody listens.
func refuseFetches(c *kfake.Cluster, allowed *atomic.Bool) <-chan struct{} {
	asked := make(chan struct{}, 1)
	c.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if allowed != nil && allowed.Load() {
			return nil, nil, false
		}
		select {
		case asked <- struct{}{}:
		default:
		}
		return nil, errors.New("connection cut"), true
	})
	return asked
}

// Goal: records that reached nobody are not committed. Method: the output
// breaks like a pipe whose reader has gone.
func TestConsumeBrokenPipeIsNotCommitted(t *testing.T) {
	fakeWithRecords(t)
	require.Zero(t, root.Run(t.Context(), []string{"consume", "t", "-g", "g", "--from-beginning"}, nil, brokenPipe{}, io.Discard))
	require.Equal(t, 15, strings.Count(chronik(t, "", "consume", "t", "-g", "g", "--until-end").ok(t).out, "\n"))
	var errOut bytes.Buffer
	require.Equal(t, cli.ExitFailure, root.Run(t.Context(), []string{"consume", "t", "-e"}, nil, fullDisk{}, &errOut))
	require.Contains(t, errOut.String(), "no space left on device")
}

type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) {
	return 0, &os.PathError{Op: "write", Path: "|1", Err: syscall.EPIPE}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

// Goal: without flags only what arrives from now on is printed, at once.
func TestConsumeFollows(t *testing.T) {
	c := fakeWithRecords(t)
	consumer := inBackground(t, "consume", "t")
	// The end is looked up some time after the start: produce until one arrives.
	eventually(t, "a new record", func() bool {
		produceRecords(t, c, &kgo.Record{Topic: "t", Partition: 1, Value: []byte("new")})
		return strings.Contains(consumer.out.String(), "new\n")
	})
	consumer.interrupt()
	consumer.wait().ok(t)
	require.Empty(t, strings.ReplaceAll(consumer.out.String(), "new\n", ""))
}

// Goal: several topics are read, those that a pattern fits, and those that come only later,
// from their first record on; with an end also that of the last one.
func TestConsumeSeveralAndLaterTopics(t *testing.T) {
	c := fake(t, "a.x", "a.y", "b")
	for _, topic := range []string{"a.x", "a.y", "b"} {
		produceRecords(t, c, &kgo.Record{Topic: topic, Value: []byte("v")})
	}
	read := func(args ...string) []string {
		out := chronik(t, "", append(append([]string{"consume"}, args...), "-f", `%t `)...).ok(t).out
		return slices.Sorted(slices.Values(strings.Fields(out)))
	}
	require.Equal(t, []string{"a.x", "a.y"}, read("a.*", "-e"))
	require.Equal(t, []string{"a.x", "a.y", "b"}, read("a.?", "b", "a.x", "-e"))
	require.Equal(t, []string{"a.x", "b"}, read("b", "a.x", "-e", "-g", "g"))

	for _, group := range [][]string{nil, {"--group", "late"}} {
		late := "late" + strconv.Itoa(len(group))
		consumer := inBackground(t, append([]string{"consume", late, "b", "-f", `%t %v,`}, group...)...)
		eventually(t, "the topic that is there is read", func() bool {
			produceRecords(t, c, &kgo.Record{Topic: "b", Value: []byte("now")})
			return strings.HasPrefix(consumer.out.String(), "b now,")
		})
		chronik(t, "", "topic", "create", late, "-p", "2", "-r", "1").ok(t)
		produceRecords(t, c, &kgo.Record{Topic: late, Partition: 1, Value: []byte("first")})
		eventually(t, "the new topic is read from its beginning", func() bool { return strings.Contains(consumer.out.String(), late+" first,") })
		consumer.interrupt()
		consumer.wait().ok(t)
	}
}
