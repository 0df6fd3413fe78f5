//go:build !race && !invariants

package bench

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// rules is how many ACLs a guarded node has.
const rules = 100_000

// startGuarded starts a node that asks for rights. Whoever connects without a login has them on the
// topic by one rule of many.
func startGuarded(tb testing.TB, partitions int32) *node {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	salted, err := scram.SHA256.Salted("p", []byte("salt"), scram.MinIterations)
	require.NoError(tb, err)
	keys := scram.SHA256.KeysOf(salted, []byte("salt"), scram.MinIterations)
	b := brokertest.Start(tb, brokertest.Quiet, brokertest.WithSASL, func(cfg *broker.Config) {
		cfg.SuperUsers, cfg.FirstUser = []string{"User:admin"}, []metafsm.Credential{metafsm.NewCredential("admin", &keys)}
	})
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs().Listeners[1].Addr), kgo.SASL(plain.Auth{User: "admin", Pass: "p"}.AsMechanism()))
	require.NoError(tb, err)
	defer c.Close()
	created, err := kadm.NewClient(c).CreateTopic(ctx, partitions, 1, nil, topicName)
	require.NoError(tb, err)
	require.NoError(tb, created.Err)

	rule := func(name string, pattern kmsg.ACLResourcePatternType, principal string) kmsg.CreateACLsRequestCreation {
		r := kmsg.NewCreateACLsRequestCreation()
		r.ResourceType, r.ResourcePatternType, r.ResourceName = kmsg.ACLResourceTypeTopic, pattern, name
		r.Principal, r.Host, r.Operation, r.PermissionType = principal, "*", kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow
		return r
	}
	const atOnce = 5000
	for first := 0; first < rules; first += atOnce {
		req := kmsg.NewPtrCreateACLsRequest()
		for i := first; i < first+atOnce; i++ {
			one := rule(fmt.Sprintf("team%d.", i%500), kmsg.ACLResourcePatternTypePrefixed, fmt.Sprintf("User:u%d", i))
			if i%2 == 0 {
				one = rule(topicName, kmsg.ACLResourcePatternTypeLiteral, fmt.Sprintf("User:u%d", i))
			}
			req.Creations = append(req.Creations, one)
		}
		if first == 0 {
			req.Creations[0] = rule("ben", kmsg.ACLResourcePatternTypePrefixed, "User:ANONYMOUS")
		}
		resp, err := req.RequestWith(ctx, c)
		require.NoError(tb, err)
		for _, r := range resp.Results {
			require.Zero(tb, r.ErrorCode, r.ErrorMessage)
		}
	}
	return &node{addr: b.Addrs().Listeners[0].Addr, topic: created.ID}
}

// Goal: a hundred thousand rules and ten thousand partitions cost a request no allocation. Method:
// the limits of requests to an open node hold.
func TestRightsDoNotAllocate(t *testing.T) {
	n := startGuarded(t, 10_000)
	c := n.dial(t)
	measure := func(calls int, frame []byte) float64 {
		return allocations(t, calls, func() {
			if _, err := c.roundTrip(frame); err != nil {
				t.Error(err)
			}
		})
	}
	produce := n.produceFrame(1, recordBatch(t, 1, 100))
	body, err := c.roundTrip(produce)
	require.NoError(t, err)
	checkProduced(t, body, 1)
	written := measure(400, produce)
	fetch := n.fetchFrame(0, 1)
	body, err = c.roundTrip(fetch)
	require.NoError(t, err)
	require.NotEmpty(t, fetched(t, body))
	read := measure(2000, fetch)
	t.Logf("allocations per request: %.1f to produce, %.2f to fetch", written, read)
	require.LessOrEqual(t, written, float64(perProduce))
	require.LessOrEqual(t, read, perFetch)
}

// BenchmarkRights compares a node that asks for rights with an open one. One operation is one
// request, of 64 records in one batch or for 64 KiB.
func BenchmarkRights(b *testing.B) {
	for name, start := range map[string]func(testing.TB, int32) *node{"open": startNode, "rules": startGuarded} {
		n := start(b, 1)
		c := n.dial(b)
		produce := n.produceFrame(1, recordBatch(b, 64, recordBytes))
		body, err := c.roundTrip(produce)
		require.NoError(b, err)
		checkProduced(b, body, 1)
		for request, frame := range map[string][]byte{"produce": produce, "fetch": n.fetchFrame(0, 64<<10)} {
			b.Run(name+"/"+request, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if _, err := c.roundTrip(frame); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
