package e2e

import (
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/topic"
)

// Goal: a node that hangs holds no command up while another one answers. Method: the first two
// addresses accept connections and say nothing.
func TestCommandsPassBrokersThatHang(t *testing.T) {
	c := fake(t, "t")
	var addrs []string
	for range 2 {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer ln.Close()
		addrs = append(addrs, ln.Addr().String())
	}
	t.Setenv("CHRONIK_BOOTSTRAP", strings.Join(append(addrs, c.ListenAddrs()...), ","))
	for _, args := range []string{"produce t", "consume t --until-end", "topic list", "topic describe t", "group list"} {
		began := time.Now()
		chronik(t, "a\n", strings.Fields(args)...).ok(t)
		require.Less(t, time.Since(began), cli.ConnectTimeout, args)
	}
}

// Goal: a topic is described while one of its partitions has no leader.
func TestDescribeShowsPartitionsWithoutALeader(t *testing.T) {
	c := fake(t, "t")
	host, port, err := net.SplitHostPort(c.ListenAddrs()[0])
	require.NoError(t, err)
	n, err := strconv.Atoi(port)
	require.NoError(t, err)
	c.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID, broker.Host, broker.Port = 0, host, int32(n)
		resp.Brokers = append(resp.Brokers, broker)
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic, topic.TopicID = new("t"), c.TopicInfo("t").TopicID
		for i := range int32(2) {
			p := kmsg.NewMetadataResponseTopicPartition()
			p.Partition, p.Leader, p.Replicas, p.ISR = i, -i, []int32{0}, []int32{0}
			if p.Leader < 0 {
				p.ErrorCode = kerr.LeaderNotAvailable.Code
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	d := into[topic.Description](t, chronik(t, "", "topic", "describe", "t", "--json"))
	require.Equal(t, []int32{0, -1}, []int32{d.Partitions[0].Leader, d.Partitions[1].Leader})
	require.NotNil(t, d.Partitions[0].HighWatermark)
	require.Nil(t, d.Partitions[1].HighWatermark)
	require.Regexp(t, `(?m)^ +1  none +`, chronik(t, "", "topic", "describe", "t").ok(t).out)
}
