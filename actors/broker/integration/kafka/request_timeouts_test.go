package kafka_test

import (
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/chaos"
	"chronik/actors/serve/handlers"
	"chronik/internal/tier"
	"chronik/protocol"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// slowest is how long a node may take for an answer, whatever hangs: clients give up after 30 s.
const slowest = 28 * time.Second

// anyRequest returns a request of an API about the topics, groups and transactions that there are.
func anyRequest(t *testing.T, api *handlers.API) kmsg.Request {
	t.Helper()
	req := kmsg.RequestForKey(int16(api.Key))
	f := filler{text: "t", count: 1}
	f.fill(reflect.ValueOf(req).Elem())
	req.SetVersion(api.Max)
	switch q := req.(type) {
	case *kmsg.ProduceRequest:
		builder := batch.NewBuilder(batch.Options{})
		require.NoError(t, builder.Append(time.Now().UnixMilli(), nil, []byte("v")))
		one, err := builder.Build()
		require.NoError(t, err)
		q = brokertest.ProduceRequest("t", map[int32][]byte{0: one})
		q.TimeoutMillis = 1000
		return q
	case *kmsg.FetchRequest:
		q.Version, q.MaxWaitMillis, q.MinBytes, q.Topics[0].Partitions[0].CurrentLeaderEpoch = 12, 100, 1, -1
	case *kmsg.DeleteTopicsRequest:
		q.Version, q.TopicNames = 5, []string{"gone"}
	}
	return req
}

// findCoordinators returns once the group and the transactional id "t" have their coordinators.
func findCoordinators(t *testing.T, r *brokertest.Conn) {
	t.Helper()
	for kind := range int8(2) {
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKey, find.CoordinatorType = "t", kind
		find.SetVersion(3)
		brokertest.Eventually(t, func() bool { return brokertest.Request[*kmsg.FindCoordinatorResponse](r, find).ErrorCode == 0 })
	}
}

// Goal: whichever actor hangs, every request is answered while its client still waits, and all
// memory comes back when the actor goes on. Method: a request of each API on a connection of its
// own, and each kind of actors is stalled in a node where no other keeps requests from it.
func TestEveryRequestIsAnsweredWhileActorsHang(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, targets := range [][]string{{"partition", "coordinator"}, {"commit", "transactions"}, {"*"}} { // the last are all that there is one of
		t.Run(strings.Join(targets, " and "), func(t *testing.T) {
			t.Parallel()
			b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.Chaos, cfg.GroupRebalanceDelay = true, -1 })
			r.CreateTopics(brokertest.NewTopic("t", 1, nil), brokertest.NewTopic("gone", 1, nil))
			findCoordinators(t, r)
			for _, target := range targets {
				brokertest.InjectFault(t, b, chaos.Request{Target: target, Fault: chaos.Stall, For: chaos.Duration(time.Hour)})
			}
			var asking sync.WaitGroup
			for _, api := range handlers.Table() {
				if api.Key == protocol.SyncGroup {
					continue // it may wait for other members, for a minute
				}
				r := brokertest.Dial(t, b)
				req := anyRequest(t, &api)
				asking.Go(func() {
					assert.NoError(t, r.TCP.SetDeadline(time.Now().Add(slowest)))
					r.Send(req)
					_, err := r.TryReadFrame()
					assert.NoError(t, err, "%v", api.Key)
				})
			}
			asking.Wait()
			status, body := brokertest.HTTP(t, b, "DELETE", "/api/v1/chaos/faults", nil)
			require.Equal(t, 200, status, body)
			brokertest.Eventually(t, func() bool { return brokertest.Inspect(b).HeldRequestBytes() == 0 })
		})
	}
}
