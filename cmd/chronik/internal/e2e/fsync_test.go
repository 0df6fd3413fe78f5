package e2e

import (
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/protocol/batch"
)

// Goal: a running node whose log cannot be made durable acknowledges nothing
// more, and ends with a sentence and an exit code that say why. Method: one fsync
// fails while clients wait for their records; the ones after it would succeed, and
// must not be believed. The next start finds what was acknowledged before.
func TestNodeEndsAfterFsyncError(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, "--chaos")
	n.chronik(t, "", "topic", "create", "t", "-p", "1").ok(t)
	n.chronik(t, "before\n", "produce", "t").ok(t)
	waiting := make([]net.Conn, 5)
	for i := range waiting {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", n.Fact("kafka"))
		require.NoError(t, err)
		defer conn.Close()
		waiting[i] = conn
	}
	// A later file may just be prepared. That can fail without harm, and would use the fault up.
	inject := strings.Fields("chaos inject --target disk/00000000000000000001.wal --fault fsync-error --for 1h --admin")
	// The node may need the disk, and end, before it has answered.
	t.Log(n.chronik(t, "", append(inject, n.Fact("admin"))...).err)
	for _, conn := range waiting {
		// The node may be gone before the last one has sent its records.
		_, _ = conn.Write(produceRequest(t, "t", "late"))
	}

	// A node that goes on would be waited for until the whole run times out.
	defer time.AfterFunc(waitMax, func() { n.Kill() }).Stop()
	require.Equal(t, broker.ExitStorage, n.Wait())
	said := strings.Split(strings.TrimSpace(n.log.String()), "\n")
	last := said[len(said)-1]
	require.Regexp(t, `^chronik: storage failure: .*\bsync `+filepath.Join(dir, "wal")+`/\S+: .*input/output error$`, last)
	// Within a line it is what a slow actor was doing.
	require.NotRegexp(t, `(?m)^goroutine `, n.log.String())
	for _, conn := range waiting {
		answer, _ := io.ReadAll(conn) // it ends with the node, perhaps with a reset
		requireRefused(t, answer)
	}

	n = startNode(t, dir)
	require.True(t, strings.HasPrefix(n.chronik(t, "", "consume", "t", "--until-end").ok(t).out, "before\n"))
	n.chronik(t, "after\n", "produce", "t").ok(t)
	n.stop(t)
}

// produceVersion is the last one whose response has no tagged fields.
const produceVersion = 8

// produceRequest returns a whole request to write one record to partition 0, to be
// acknowledged by all replicas. A client library would repeat it until the node is back.
func produceRequest(t *testing.T, topic, value string) []byte {
	t.Helper()
	b := batch.NewBuilder(batch.Options{})
	require.NoError(t, b.Append(time.Now().UnixMilli(), nil, []byte(value)))
	records, err := b.Build()
	require.NoError(t, err)
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(produceVersion)
	req.Acks, req.TimeoutMillis = -1, 30_000
	part := kmsg.NewProduceRequestTopicPartition()
	part.Records = records
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{part}}}
	return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
}

// requireRefused demands that what a connection gave until its end is no
// acknowledgement.
func requireRefused(t *testing.T, answer []byte) {
	t.Helper()
	if len(answer) == 0 {
		return
	}
	const header = 8 // size and correlation id
	require.Greater(t, len(answer), header)
	resp := kmsg.NewPtrProduceResponse()
	resp.SetVersion(produceVersion)
	require.NoError(t, resp.ReadFrom(answer[header:]))
	require.NotZero(t, resp.Topics[0].Partitions[0].ErrorCode, "acknowledged after an fsync error")
}
