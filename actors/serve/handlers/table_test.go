package handlers

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/actors/shards/progress"
	"chronik/cluster/authz"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/shardfsm"
	"chronik/protocol"
	"chronik/protocol/batch"
	"chronik/protocol/scram"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// Goal: every row is complete, and stops being so when any required part is removed.
func TestEveryRowIsComplete(t *testing.T) {
	t.Parallel()
	for i, api := range Table() {
		require.NoError(t, api.validate())
		require.True(t, i == 0 || Table()[i-1].Key < api.Key, "%v: keep the table ordered by key", api.Key)
		for part, remove := range map[string]func(*API) (had bool){
			"versions":    func(a *API) bool { a.Max = -1; return true },
			"handler":     func(a *API) bool { a.raw, a.sync, a.async, a.forward = nil, nil, nil, nil; return true },
			"permissions": func(a *API) bool { a.Needs, a.Public = nil, false; return true },
			"weight":      func(a *API) bool { a.weight = 0; return true },
			"audit":       func(a *API) bool { a.audit = audit.Policy{}; return true },
			"onTimeout":   func(a *API) bool { a.onTimeout = 0; return true },
			"fail":        func(a *API) bool { a.fail = nil; return api.fail != nil },
			"authorize":   func(a *API) bool { a.authorize = nil; return api.authorize != nil },
			"level error": func(a *API) bool { a.levelError, a.levelPerItem = nil, false; return a.Level > 0 },
		} {
			if broken := api; remove(&broken) {
				require.Error(t, broken.validate(), "%v without its %s", api.Key, part)
			}
		}
	}
}

// Goal: the response of every fail function carries its error on the wire, in every version.
func TestFailResponseIsNeverASuccess(t *testing.T) {
	t.Parallel()
	for _, api := range Table() {
		for version := api.Min; api.fail != nil && version <= api.Max; version++ {
			if api.Key == protocol.DescribeLogDirs && version < 3 {
				continue // no field for the error: as in Kafka, the response lists no directory
			}
			for _, e := range []*kerr.Error{kerr.CoordinatorNotAvailable, kerr.ClusterAuthorizationFailed} {
				req := filledRequest(api.Key, version, secretID)
				received := req.ResponseKind()
				require.NoError(t, received.ReadFrom(api.fail(req, e.Code).AppendTo(nil)))
				require.NotEmpty(t, codesIn(received), "%v v%d", api.Key, version)
			}
		}
	}
}

// Goal: in every version of every API, a request whose wait times out is not reported as a success,
// and the row's onTimeout is true. Method: a node on which everything that can block times out.
func TestTimeoutIsNeverASuccess(t *testing.T) {
	t.Parallel()
	for _, api := range Table() {
		t.Run(api.Key.String(), func(t *testing.T) {
			t.Parallel()
			n := newStalledNode(t, metafsm.MaxLevel)
			if api.forward != nil { // the timeout expires immediately
				api.forward = func(c *coordinated, r *conn.Request) { n.timeOut(); c.RespondTimeout(r) }
				n.h.register(&api)
			}
			for version := api.Min; version <= api.Max; version++ {
				at := fmt.Sprintf("v%d", version)
				n.waited.Store(false)
				resp := n.exchange(waitingRequest(t, api.Key, version))
				require.NotNil(t, resp, at)
				waited := n.waited.Load() || api.Key == protocol.DeleteRecords && slices.Contains(codesIn(resp), kerr.RequestTimedOut.Code)
				require.Equal(t, api.onTimeout != neverWaits, waited, "%s: correct onTimeout, or make waitingRequest reach the wait: %+v", at, resp)
				switch api.onTimeout {
				case neverWaits:
				case localState:
					require.Equal(t, audit.OnlyDenials, api.audit.Coverage, "only a read may respond from local state")
				case unknownValues:
					quorum, ok := resp.(*kmsg.DescribeQuorumResponse)
					require.True(t, ok, "only DescribeQuorum may respond without an error")
					require.EqualValues(t, -1, quorum.Topics[0].Partitions[0].HighWatermark, at)
				case handlerReports, failResponse:
					require.NotEmpty(t, codesIn(resp), "%s: %+v", at, resp)
				}
			}
		})
	}
}

// Goal: below its feature level, no version of an API succeeds or changes anything.
func TestAPIsFailBelowTheirLevel(t *testing.T) {
	t.Parallel()
	for _, api := range Table() {
		if api.Level == 0 {
			continue
		}
		n := newStalledNode(t, api.Level-1)
		for version := api.Min; version <= api.Max; version++ {
			want := kerr.UnsupportedVersion
			if api.levelError != nil {
				want = api.levelError
			}
			require.Equal(t, []int16{want.Code}, codesIn(n.exchange(waitingRequest(t, api.Key, version))), "%v v%d", api.Key, version)
		}
		require.False(t, n.waited.Load(), "%v", api.Key)
		require.Empty(t, n.forwarded, "%v", api.Key)
	}
}

// waitingRequest returns a request that is valid enough to make its handler wait, if it ever does.
func waitingRequest(t *testing.T, key protocol.APIKey, version int16) kmsg.Request {
	t.Helper()
	req := filledRequest(key, version, secretID)
	switch q := req.(type) {
	case *kmsg.ProduceRequest:
		b := batch.NewBuilder(batch.Options{})
		require.NoError(t, b.Append(time.Now().UnixMilli(), nil, []byte("v")))
		records, err := b.Build()
		require.NoError(t, err)
		q.TransactionID, q.Topics[0].Partitions[0].Records = nil, records
	case *kmsg.FetchRequest: // an offset above the log's end makes the leader confirm its leadership
		q.SessionEpoch, q.Topics[0].Partitions[0].FetchOffset, q.ForgottenTopics = epochNoSession, 1, nil
	case *kmsg.MetadataRequest:
		q.AllowAutoTopicCreation, q.Topics = true, []kmsg.MetadataRequestTopic{{Topic: new("new")}}
	case *kmsg.DeleteRecordsRequest:
		q.TimeoutMillis = 1
	case *kmsg.DescribeACLsRequest:
		q.ResourceType, q.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
		q.Operation, q.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	case *kmsg.CreateACLsRequest:
		a := allow(toRead, aTopic, secretName)
		q.Creations = []kmsg.CreateACLsRequestCreation{{
			ResourceType: a.Type, ResourceName: a.Name, ResourcePatternType: a.Pattern, Principal: a.Principal, Host: a.Host,
			Operation: a.Operation, PermissionType: a.Permission,
		}}
	case *kmsg.CreateTopicsRequest:
		q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		q.Deletions, q.Upsertions = nil, []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: "u", Mechanism: int8(scram.SHA256), Iterations: scram.MinIterations, Salt: []byte("salt"), SaltedPassword: make([]byte, scram.SHA256.Size()),
		}}
	case *kmsg.ListConfigResourcesRequest:
		q.ResourceTypes = nil
	case *kmsg.DescribeClientQuotasRequest:
		q.Components = nil
	case *kmsg.AlterClientQuotasRequest:
		q.Entries[0].Entity[0].Type, q.Entries[0].Ops = "user", []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1}}
	case *kmsg.DescribeQuorumRequest:
		q.Topics[0].Topic = quorumTopic
	}
	return req
}

// stalledNode is a testNode that allows everything and leads the partition of secretName. Its
// actors never run, and all its other blocking dependencies time out.
type stalledNode struct {
	*testNode

	waited atomic.Bool
	fence  []byte // the first command that the commit queue proposed
}

func newStalledNode(t *testing.T, level uint32) *stalledNode {
	t.Helper()
	n := &stalledNode{testNode: newTestNodeAt(t, level)}
	n.create(secretName, secretID)
	everyone, err := authz.New([]string{"User:ANONYMOUS"}, false)
	require.NoError(t, err)
	o := &n.h.opts
	o.Metadata, o.Shards, o.Transactions, o.ProducerIDs = n, n, stalledTransactions{n.testNode, n}, n
	o.Authorizer = func() *authz.Authorizer { return everyone }
	o.DiskUsage = func() (int64, int64, bool) { return 0, 0, false }
	n.lead(n.machine.Image().Topic(secretName).Partitions[0].ID)
	n.intercept = func(r *conn.Request) error {
		c, isProduce := &stateOf(r).produce, r.Header.Key == protocol.Produce // r is recycled after its response
		err := n.h.Serve(r)
		if isProduce && c.Hold() { // the timeout expires immediately
			n.timeOut()
			c.RespondTimeout(r)
		}
		return err
	}
	return n
}

// lead runs a commit queue until it is a ready leader, and no further.
func (n *stalledNode) lead(id uint64) {
	t, role := n.t, new(commit.RoleCell)
	sim := runtime.NewSim(1, runtime.SimOptions{Policy: runtime.FIFO, TimerRace: -1})
	queue, err := sim.System().Spawn(runtime.Props{Name: "commit/2", New: func() runtime.Actor {
		return commit.New(commit.Options{
			ShardID: testShard, Role: role, OnRole: func(commit.Role) {}, Metrics: commit.NewMetrics(prometheus.NewRegistry()),
			NewProposer: func(func(uint64)) commit.Proposer { return fenceProposer{&n.fence} },
			Leader:      func() raft.LeaderInfo { return raft.LeaderInfo{Term: 1, LeaderID: 99, ReplicaID: 99} },
		})
	}})
	require.NoError(t, err)
	require.True(t, sim.RunUntil(1000, func() bool { return n.fence != nil }))
	store, err := partlog.Open(partlog.Options{FS: vfs.NewMem(1), Dir: "/d"}, nil)
	require.NoError(t, err)
	t.Cleanup(func() { store.Close() })
	var res shardfsm.Result
	shardfsm.New(testShard).Apply(1, n.fence, &res)
	applied := commit.NewApplied()
	applied.Add(&res)
	queue.Send(applied)
	require.True(t, sim.RunUntil(1000, func() bool { return role.Load().Ready }))
	_, err = store.Create(id, 0)
	require.NoError(t, err)
	n.h.opts.Partitions.Put(&partition.Handle{ID: id, Shard: testShard, Ref: queue, Queue: queue, Role: role, FindLog: store.Log})
}

type fenceProposer struct{ fence *[]byte }

func (p fenceProposer) Propose(_ uint64, cmd []byte) error {
	*p.fence = cmd[raft.CommandHeader:]
	return nil
}

func (fenceProposer) Close() {}

func (n *stalledNode) timeOut() { n.waited.Store(true) }

func (n *stalledNode) Confirm(context.Context) error {
	n.timeOut()
	return context.DeadlineExceeded
}

func (n *stalledNode) Propose(ctx context.Context, _ metafsm.Command) (metafsm.Result, error) {
	return metafsm.Result{}, n.Confirm(ctx)
}

func (n *stalledNode) ReadIndex(ctx context.Context, _ uint64) error   { return n.Confirm(ctx) }
func (n *stalledNode) Transfer(ctx context.Context, _, _ uint64) error { return n.Confirm(ctx) }
func (n *stalledNode) Next(ctx context.Context) (int64, error)         { return 0, n.Confirm(ctx) }
func (*stalledNode) Progress(uint64) (progress.Shard, bool)            { return progress.Shard{}, false }

func (n *stalledNode) Ask(ctx context.Context, _ uint64) (progress.Shard, error) {
	return progress.Shard{}, n.Confirm(ctx)
}

// stalledTransactions is separate from stalledNode because Transactions has an Ask method too.
type stalledTransactions struct {
	*testNode

	n *stalledNode
}

func (stalledTransactions) Producers(*partition.Handle) []shardfsm.ProducerInfo { return nil }

func (s stalledTransactions) Write(ctx context.Context, _ uint64, _ []entry.Marker) ([]shardfsm.Code, error) {
	return nil, s.n.Confirm(ctx)
}
