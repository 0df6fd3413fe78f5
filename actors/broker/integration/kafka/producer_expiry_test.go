//go:build integration

package kafka_test

import (
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// R5: a producer that was silent for long is forgotten: the state of
// producers does not grow for ever. One that is known must go on with its next
// sequence; one that is not may begin with any (KIP-360).
func TestIdleProducersExpire(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) {
		cfg.Logger = zerolog.Nop()
		cfg.ProducerExpiration, cfg.ProducerExpiryInterval = time.Second, 10*time.Millisecond
	})
	defer brokertest.Stop(t, b)
	r := brokertest.Dial(t, b)
	r.CreateTopic("t", nil)
	produce := func(sequence int32) int16 {
		bb := batch.NewBuilder(batch.Options{Producer: &batch.Producer{ID: 7, BaseSequence: sequence}})
		require.NoError(t, bb.Append(time.Now().UnixMilli(), nil, []byte("v")))
		built, err := bb.Build()
		require.NoError(t, err)
		return r.Produce("t", 0, slices.Clone(built)).ErrorCode
	}
	require.Zero(t, produce(0))
	for {
		code := produce(100)
		if code == 0 {
			return
		}
		require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, code)
	}
}
