package kafka_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
	"chronik/wal/vfs"
)

// Goal: what has no outcome in time is never told as done, whatever was asked for. Method:
// the log's disk hangs; each request that changes a partition has little time, and has to end
// with REQUEST_TIMED_OUT.
func TestWhatHasNoOutcomeIsNoSuccess(t *testing.T) {
	t.Parallel()
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.Chaos, cfg.AdminAddr = true, "127.0.0.1:0" })
	r.CreateTopic("t", nil)
	require.Zero(t, r.Produce("t", 0, brokertest.Batch("a", "b")).ErrorCode)
	brokertest.InjectFault(t, b, chaos.Request{Target: "disk/wal", Fault: chaos.SlowFsync, Delay: chaos.Duration(10 * time.Second), For: chaos.Duration(time.Hour)})

	produce := brokertest.ProduceRequest("t", map[int32][]byte{0: brokertest.Batch("c")})
	produce.TimeoutMillis = 200
	trim := kmsg.NewPtrDeleteRecordsRequest()
	trim.SetVersion(2)
	trim.TimeoutMillis = 200
	trim.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}
	for _, outcome := range []func() int16{
		func() int16 {
			return brokertest.Request[*kmsg.ProduceResponse](r, produce).Topics[0].Partitions[0].ErrorCode
		},
		func() int16 {
			p := brokertest.Request[*kmsg.DeleteRecordsResponse](r, trim).Topics[0].Partitions[0]
			require.EqualValues(t, -1, p.LowWatermark)
			return p.ErrorCode
		},
	} {
		require.Equal(t, kerr.RequestTimedOut.Code, outcome())
	}
	status, body := brokertest.HTTP(t, b, http.MethodDelete, "/api/v1/chaos/faults", nil)
	require.Equal(t, http.StatusOK, status, body)
}
