package handlers

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/control/leaders"
	"chronik/actors/serve/conn"
	"chronik/actors/shards/partition"
	"chronik/cluster/authz"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/txnfsm"
	"chronik/internal/tier"
	"chronik/protocol"
)

// testNode is a Handler on a loopback listener that enforces ACLs. It has a real metadata state
// machine, which tests change at exact points of a request, and coordinators that record requests.
type testNode struct {
	Transactions // methods that no test expects to be called

	t    *testing.T
	h    *Handler
	addr string
	log  []byte // of the listener; guarded by mu

	mu        sync.Mutex
	machine   *metafsm.Machine
	index     uint64
	accesses  int    // calls of Image, Confirm and Propose since change was set
	changeAt  int    // the access before which change runs
	change    func() // nil once it has run
	onConfirm func() error
	proposed  []metafsm.Command
	forwarded []kmsg.Request
	// coordinator replaces the coordinators' response, which is success without data.
	coordinator func(kmsg.Request) kmsg.Response
	// intercept replaces the handler.
	intercept func(*conn.Request) error
}

const testShard = 2

func newTestNode(t *testing.T, acls ...authz.ACL) *testNode {
	t.Helper()
	return newTestNodeAt(t, 3, acls...)
}

func newTestNodeAt(t *testing.T, level uint32, acls ...authz.ACL) *testNode {
	t.Helper()
	n := &testNode{t: t, machine: metafsm.New()}
	for _, cmd := range []metafsm.Command{
		&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "a", ReplicaID: 1}}},
		&metafsm.RegisterBroker{Name: "a", BootEpoch: 1, MaxLevel: metafsm.MaxLevel, Listeners: []metafsm.Listener{{Name: "test", Host: "127.0.0.1", Port: 1}}},
		&metafsm.SetLevel{Level: level},
		&metafsm.CreateShard{ID: testShard, ShardKind: metafsm.Data, Nodes: []int32{1}},
	} {
		n.must(cmd)
	}
	if len(acls) > 0 {
		n.must(&metafsm.AlterACLs{Add: acls})
	}
	authorizer, err := authz.New([]string{"User:admin"}, false)
	require.NoError(t, err)
	n.h = New(Options{
		Config: Config{
			BrokerID: 99, AutoCreateTopics: true, DefaultPartitions: 1, FetchBytesMax: 1 << 20, ResponseBytes: 1 << 20,
			CoordinatorTopics: map[int8]CoordinatorTopic{groupCoordinator: {OffsetsTopic, 1}, transactionCoordinator: {TransactionsTopic, 50}},
		},
		Metadata: n, Partitions: new(partition.Table), Leaders: new(leaders.Table), Controller: func() int32 { return 1 },
		Coordinators: testGroups{n}, Transactions: n, Authorizer: func() *authz.Authorizer { return authorizer },
		Now: time.Now, Registerer: prometheus.NewRegistry(),
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	n.addr = ln.Addr().String()
	s := conn.NewServer(conn.Options{Name: "test", Logger: zerolog.New(testLog{n}).Level(zerolog.WarnLevel)}, ln, n, conn.NewBudget(1<<20, 100), conn.NewMetrics(prometheus.NewRegistry()))
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	t.Cleanup(func() {
		s.Stop()
		require.NoError(t, <-served)
	})
	return n
}

// allow is an ACL for the tests' client.
func allow(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) authz.ACL {
	return authz.ACL{
		Type: kind, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: name, Principal: "User:ANONYMOUS", Host: "*",
		Operation: op, Permission: kmsg.ACLPermissionTypeAllow,
	}
}

func (n *testNode) apply(cmd metafsm.Command) (metafsm.Result, error) {
	b, err := metafsm.Encode(cmd)
	if err != nil {
		return metafsm.Result{}, err
	}
	n.index++
	return n.machine.Apply(n.index, b), nil
}

// must applies a command. Call it between requests or from a change.
func (n *testNode) must(cmd metafsm.Command) {
	if res, err := n.apply(cmd); err != nil || !res.OK() {
		n.t.Errorf("%T: %v %s", cmd, err, res.Message)
	}
}

func (n *testNode) create(name string, id metafsm.TopicID) {
	n.must(&metafsm.CreateTopic{Name: name, ID: id, Factor: 1, Shards: []uint64{testShard}})
}

// with runs f while no handler accesses the node.
func (n *testNode) with(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

type testLog struct{ n *testNode }

func (l testLog) Write(p []byte) (int, error) {
	l.n.with(func() { l.n.log = append(l.n.log, p...) })
	return len(p), nil
}

func (n *testNode) access() {
	if n.accesses++; n.change != nil && n.accesses > n.changeAt {
		n.change()
		n.change = nil
	}
}

func (n *testNode) Serve(r *conn.Request) error {
	serve := n.h.Serve
	n.with(func() {
		if n.intercept != nil {
			serve = n.intercept
		}
	})
	return serve(r)
}

func (n *testNode) Image() (image *metafsm.Image) {
	n.with(func() { n.access(); image = n.machine.Image() })
	return image
}

func (n *testNode) Confirm(context.Context) (err error) {
	n.with(func() {
		if n.access(); n.onConfirm != nil {
			err = n.onConfirm()
		}
	})
	return err
}

func (n *testNode) Propose(_ context.Context, cmd metafsm.Command) (res metafsm.Result, err error) {
	n.with(func() {
		n.access()
		n.proposed = append(n.proposed, cmd)
		res, err = n.apply(cmd)
	})
	return res, err
}

func (n *testNode) Handle(req kmsg.Request, reply func(kmsg.Response)) {
	var resp kmsg.Response
	n.with(func() {
		n.access()
		n.forwarded = append(n.forwarded, req)
		if n.coordinator != nil {
			resp = n.coordinator(req)
		} else if resp = groupfsm.ErrorResponse(req, 0); resp == nil {
			resp = txnfsm.ErrorResponse(req, 0)
		}
	})
	reply(resp)
}

type testGroups struct{ n *testNode }

func (g testGroups) Handle(req kmsg.Request, _ Client, reply func(kmsg.Response)) {
	g.n.Handle(req, reply)
}

// exchange sends a request on a new connection. It returns nil if the node closes the connection.
func (n *testNode) exchange(req kmsg.Request) kmsg.Response {
	t := n.t
	t.Helper()
	n.with(func() {}) // publishes the test's setup to the handler
	defer n.with(func() {})
	nc, err := net.Dial("tcp", n.addr)
	require.NoError(t, err)
	defer nc.Close()
	require.NoError(t, nc.SetDeadline(time.Now().Add(tier.Timeout)))
	_, err = nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test-client")).AppendRequest(nil, req, 1))
	require.NoError(t, err)
	var size [4]byte
	if _, err = io.ReadFull(nc, size[:]); err != nil {
		timeout, ok := errors.AsType[net.Error](err)
		require.False(t, ok && timeout.Timeout(), "neither a response nor a close")
		return nil
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err = io.ReadFull(nc, frame)
	require.NoError(t, err)
	resp := req.ResponseKind()
	header := protocol.AppendResponseHeader(nil, protocol.APIKey(req.Key()), req.GetVersion(), 1)
	require.NoError(t, resp.ReadFrom(frame[len(header):]))
	return resp
}

// atEveryAccess runs a request once for each of its accesses to the metadata and coordinators, on
// a new node, and has change happen right before that access.
func atEveryAccess(t *testing.T, setup func() *testNode, change func(*testNode), req kmsg.Request, check func(*testNode, kmsg.Response)) {
	t.Helper()
	for at := 0; ; at++ {
		n := setup()
		n.changeAt, n.change = at, func() { change(n) }
		resp := n.exchange(req)
		if n.change != nil {
			require.Greater(t, at, 1)
			return
		}
		t.Logf("change before access %d: %+v", at, resp)
		require.NotNil(t, resp)
		check(n, resp)
	}
}

// codesIn returns the distinct errors of a response, sorted.
func codesIn(resp kmsg.Response) (codes []int16) {
	anyErrorCode(resp, func(code int16) bool {
		if code != 0 {
			codes = append(codes, code)
		}
		return false
	})
	slices.Sort(codes)
	return slices.Compact(codes)
}
