package inquiry

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/vmihailenco/msgpack/v5"

	"chronik/actors/health/why"
	"chronik/actors/node/core"
	"chronik/actors/node/core/coretest"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/wallclock"
	"chronik/actors/serve/handlers"
	"chronik/actors/shards/partition"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
)

// cluster stands in for everything around node 1 of three. Node 2 leads all shards.
type cluster struct {
	core.Peers
	core.Raft
	leader  uint64
	respond func(ctx context.Context, peer, method string) ([]byte, error)
}

func (c *cluster) CallBulk(ctx context.Context, peer, method string, _ []byte) ([]byte, error) {
	return c.respond(ctx, peer, method)
}

func (c *cluster) Leader(uint64, uint64) raft.LeaderInfo { return raft.LeaderInfo{LeaderID: c.leader} }

func (*cluster) ReadIndex(context.Context, uint64) error { return nil }

func (*cluster) Inspect(_ int32, _ string, reply func(groupfsm.Inspection, error)) {
	reply(billing, nil)
}

func (*cluster) Handle(req kmsg.Request, reply func(kmsg.Response)) { reply(req.ResponseKind()) }

var (
	orders  = groupfsm.TopicPartition{Topic: "orders"}
	billing = groupfsm.Inspection{Group: "billing", Type: "classic", Offsets: []groupfsm.OffsetFacts{{Commit: groupfsm.Commit{TopicPartition: orders, Offset: 5}}}}
	anyone  = why.Viewer{
		Denied: func(kmsg.ACLResourceType, string) bool { return false },
		May:    func(kmsg.ACLOperation, kmsg.ACLResourceType, string) bool { return true },
	}
)

func newInquirer(t testing.TB) (*Inquirer, *cluster) {
	t.Helper()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}, {Name: "n2", ReplicaID: 2}, {Name: "n3", ReplicaID: 3}}})
	for i := range 3 {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprintf("n%d", i+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.CreateShard{ID: 2, ShardKind: metafsm.Data, Nodes: []int32{1, 2, 3}})
	apply(&metafsm.CreateShard{ID: 3, ShardKind: metafsm.Coordination, Nodes: []int32{1, 2, 3}})
	apply(&metafsm.CreateTopic{Name: orders.Topic, ID: metafsm.TopicID{1}, Factor: 3, Shards: []uint64{2}})
	apply(&metafsm.CreateTopic{Name: handlers.OffsetsTopic, ID: metafsm.TopicID{2}, Factor: 3, Shards: []uint64{3}, Internal: true})
	second, _ := m.Image().Shard(3).Replica(2)
	c, ports := &cluster{leader: second.ReplicaID}, coretest.Ports(nil)
	ports.Peers = c
	x := &Inquirer{Node: core.New(ports, core.Self{}, placement.Params{}), Table: new(partition.Table), Groups: c, Txns: c}
	x.Raft, x.Clock = c, wallclock.New(wallclock.Options{Boot: ports.Boot})
	x.Image.Store(m.Image())
	x.SetMembership(&datadir.Identity{ClusterID: "c", NodeID: 1, MetaReplica: 1})
	x.Ready.Store(true)
	x.Handle()
	return x, c
}

func encode(t testing.TB, v any) []byte {
	t.Helper()
	raw, err := msgpack.Marshal(v)
	require.NoError(t, err)
	return raw
}

// overtaken is the response of a leader whose log starts after the group's offset.
func overtaken(x *Inquirer) *nodeResponse {
	id := x.Image.Load().Topic(orders.Topic).Partitions[0].ID
	return &nodeResponse{
		Logs:   map[uint64]*why.Log{id: {Start: 50, Stable: 60, End: 70, Unread: true, Txn: &why.Txn{Producer: 7}}},
		TxnIDs: map[int64]string{7: "payments"}, Activity: why.Activity{Fetches: []why.Fetch{{Partition: id}}},
	}
}

// Goal: a node that is older, unreachable or silent is named, and costs only its own facts. If it is
// the coordinator, there is no diagnosis.
func TestNodesThatDoNotRespond(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(context.Context) error{
		"unknown method": func(ctx context.Context) error {
			older := core.New(coretest.Ports(nil), core.Self{}, placement.Params{})
			older.Ready.Store(true)
			_, err := older.Answer(ctx, "n1", methodNode, nil)
			return err
		},
		"not connected": func(context.Context) error { return errors.New("not connected") },
		"deadline": func(ctx context.Context) error {
			_, bounded := ctx.Deadline()
			require.True(t, bounded)
			return context.DeadlineExceeded
		},
	} {
		x, c := newInquirer(t)
		failing := "n3"
		c.respond = func(ctx context.Context, peer, method string) ([]byte, error) {
			switch {
			case peer == failing:
				return nil, fail(ctx)
			case method == methodGroup:
				return encode(t, billing), nil
			}
			return encode(t, overtaken(x)), nil
		}
		f, err := x.Facts(t.Context(), "billing")
		require.NoError(t, err)
		require.EqualValues(t, 2, f.Coordinator)
		require.Equal(t, "payments", f.Partitions[0].Log.Txn.ID)
		d := why.Explain(f, anyone)
		require.Equal(t, "retention", d.Causes[0].Kind)
		require.Len(t, d.Notes, 1)
		require.Regexp(t, "node 3.* are missing: .*"+name, d.Notes[0])

		failing = "n2"
		_, err = x.Facts(t.Context(), "billing")
		require.ErrorContains(t, err, name)
		require.Regexp(t, `node 2.*, the coordinator of group "billing"`, err.Error())
	}
}

// FuzzRequests sends a node arbitrary requests of both methods.
func FuzzRequests(f *testing.F) {
	x, _ := newInquirer(f)
	f.Add(encode(f, groupRequest{"billing"}))
	f.Add(encode(f, nodeRequest{Logs: []logRequest{{Partition: 1, Offset: -1, Sample: true}}, Query: &why.Query{Group: "billing"}, Producers: []int64{7}}))
	f.Add([]byte("\x81\xa4Logs\xdd\xff\xff\xff\xff")) // claims four billion elements
	f.Fuzz(func(t *testing.T, raw []byte) {
		for method, resp := range map[string]any{methodGroup: new(groupfsm.Inspection), methodNode: new(nodeResponse)} {
			if out, err := x.Answer(t.Context(), "n2", method, raw); err == nil {
				require.NoError(t, msgpack.Unmarshal(out, resp))
			}
		}
	})
}

// FuzzResponses diagnoses a group from arbitrary responses of its coordinator and of the other nodes.
func FuzzResponses(f *testing.F) {
	x, c := newInquirer(f)
	f.Add(encode(f, billing), encode(f, overtaken(x)))
	f.Add(encode(f, billing), []byte("\x81\xa4Logs\x81\x01\xc0")) // a nil log
	f.Add([]byte("\x81\xa7Members\xdd\xff\xff\xff\xff"), []byte{})
	f.Fuzz(func(t *testing.T, group, node []byte) {
		c.respond = func(_ context.Context, _, method string) ([]byte, error) {
			return map[string][]byte{methodGroup: group, methodNode: node}[method], nil
		}
		if facts, err := x.Facts(t.Context(), "billing"); err == nil {
			require.NotNil(t, why.Explain(facts, anyone).Causes)
			require.Len(t, why.History(facts, anyone).Changes, len(facts.Group.History))
		}
	})
}
