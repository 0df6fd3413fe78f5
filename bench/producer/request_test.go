package producer

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol"
	"chronik/protocol/batch"
)

// requestOf returns a request with a batch of one record of each size, for
// partitions 0, 1, and so on.
func requestOf(t testing.TB, sizes ...int) *request {
	t.Helper()
	r := &request{}
	for i, size := range sizes {
		b := &pending{partition: int32(i)}
		b.builder.Reset(batch.Options{})
		require.NoError(t, b.builder.Append(0, nil, make([]byte, size)))
		r.batches = append(r.batches, b)
	}
	return r
}

// Goal: brokers read what was written, whether batches are copied or written from
// where they are.
func TestRequest(t *testing.T) {
	r := requestOf(t, 10, 5000, 20, 6000, 30)
	for correlation := range int32(2) { // it is used again
		r.encode(&Config{Topic: topic, ClientID: "test", Acks: 1}, correlation)
		require.Len(t, r.pieces, 5)
		frame := bytes.Join(r.pieces, nil)
		h, body, err := protocol.ParseRequestHeader(frame[4:])
		require.NoError(t, err)
		require.Equal(t, correlation, h.CorrelationID)
		require.Equal(t, "test", string(h.ClientID))
		req := kmsg.ProduceRequest{Version: h.Version}
		require.NoError(t, req.ReadFrom(body))
		require.Equal(t, int16(1), req.Acks)
		require.Nil(t, req.TransactionID)
		require.Equal(t, topic, req.Topics[0].Topic)
		require.Len(t, req.Topics[0].Partitions, len(r.batches))
		for i, p := range req.Topics[0].Partitions {
			require.Equal(t, int32(i), p.Partition)
			require.Equal(t, []byte(r.batches[i].encoded), p.Records)
			_, err := batch.Validate(p.Records, batch.Limits{})
			require.NoError(t, err)
		}
	}
}

func answerTo(correlation int32, partitions ...int32) []byte {
	resp := kmsg.ProduceResponse{Version: produceVersion, Topics: []kmsg.ProduceResponseTopic{{Topic: topic}}}
	for _, p := range partitions {
		rp := kmsg.NewProduceResponseTopicPartition()
		rp.Partition, rp.BaseOffset = p, int64(100*p)
		if p == 1 {
			rp.ErrorCode = kerr.NotEnoughReplicas.Code
		}
		resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, rp)
	}
	return protocol.AppendResponseFrame(nil, correlation, &resp)[4:]
}

// Goal: answers may come in another order than the partitions were asked for; one
// that does not fit the request is an error.
func TestAnswer(t *testing.T) {
	r := requestOf(t, 1, 1, 1)
	r.correlation = 5
	require.NoError(t, r.decode(answerTo(5, 2, 0, 1)))
	require.Equal(t, []outcome{{0, nil}, {100, kerr.NotEnoughReplicas}, {200, nil}}, r.outcomes)
	require.ErrorContains(t, r.decode(answerTo(6, 0, 1, 2)), "instead of 5")
	require.ErrorContains(t, r.decode(answerTo(5, 0, 1)), "does not match the 3 partitions")
	require.ErrorContains(t, r.decode(answerTo(5, 0, 1, 3)), "response lacks partition 2")
}

func FuzzAnswer(f *testing.F) {
	f.Add(answerTo(5, 0, 1, 2))
	f.Add(answerTo(5, 2, 2, 2))
	f.Add(answerTo(5)[:7])
	f.Fuzz(func(t *testing.T, answer []byte) {
		r := requestOf(t, 1, 1, 1)
		r.correlation = 5
		if len(answer) >= 4 && r.decode(answer) == nil {
			require.Len(t, r.outcomes, 3)
		}
	})
}
