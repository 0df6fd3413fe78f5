package security_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/handlers"
	"chronik/cluster/authz"
	"chronik/internal/tier"
	"chronik/protocol"
	"chronik/wal/vfs"
)

// aclNode is a node with ACLs. Who does not log in is ANONYMOUS, who may do nothing at first.
type aclNode struct {
	t     *testing.T
	b     *broker.Broker
	admin *kgo.Client // the super user's
	anon  *brokertest.Conn
}

func startACLNode(t *testing.T, changes ...func(*broker.Config)) *aclNode {
	t.Helper()
	mem := vfs.NewMem(1)
	var super []string
	start := func() *broker.Broker {
		return brokertest.Start(t, brokertest.OnFS(mem), func(cfg *broker.Config) {
			brokertest.WithSASL(cfg)
			cfg.SuperUsers, cfg.GroupRebalanceDelay = super, -1
			for _, change := range changes {
				change(cfg)
			}
		})
	}
	b := start()
	res, err := kadm.NewClient(brokertest.Client(t, b)).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "admin", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}})
	require.NoError(t, err)
	require.NoError(t, res["admin"].Err)
	brokertest.Stop(t, b)
	super = []string{"User:admin"}
	b = start()
	admin, err := brokertest.NewClient(kgo.SeedBrokers(b.Addrs().Listeners[1].Addr), kgo.SASL(plain.Auth{User: "admin", Pass: "p"}.AsMechanism()))
	require.NoError(t, err)
	t.Cleanup(func() { admin.Close(); brokertest.Stop(t, b) })
	ctx := brokertest.Context(t)
	_, err = kadm.NewClient(admin).FetchOffsets(ctx, "name-a") // once it is answered there are coordinators
	require.NoError(t, err)
	return &aclNode{t, b, admin, brokertest.Dial(t, b)}
}

// alter has the super user add or remove ACLs of ANONYMOUS and waits until the node applies them.
func (g *aclNode) alter(add bool, acls ...authz.ACL) {
	g.t.Helper()
	create, remove := kmsg.NewPtrCreateACLsRequest(), kmsg.NewPtrDeleteACLsRequest()
	for _, a := range acls {
		c, f := kmsg.NewCreateACLsRequestCreation(), kmsg.NewDeleteACLsRequestFilter()
		c.ResourceType, c.ResourcePatternType, c.ResourceName, c.Principal, c.Host, c.Operation, c.PermissionType = a.Type, a.Pattern, a.Name, a.Principal, a.Host, a.Operation, a.Permission
		f.ResourceType, f.ResourcePatternType, f.ResourceName, f.Operation, f.PermissionType = a.Type, a.Pattern, &a.Name, a.Operation, a.Permission
		create.Creations, remove.Filters = append(create.Creations, c), append(remove.Filters, f)
	}
	var resp kmsg.Response
	var err error
	if add {
		resp, err = create.RequestWith(g.t.Context(), g.admin)
	} else {
		resp, err = remove.RequestWith(g.t.Context(), g.admin)
	}
	require.NoError(g.t, err)
	require.Equal(g.t, []int16{0}, codesOf(resp), "%+v", resp)
}

// codesOf returns the different error codes of a response, sorted.
func codesOf(resp kmsg.Response) []int16 {
	var codes []int16
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer:
			if !v.IsNil() {
				walk(v.Elem())
			}
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		case reflect.Struct:
			for i := range v.NumField() {
				if name := v.Type().Field(i).Name; name == "ErrorCode" || name == "ConfigErrorCode" {
					codes = append(codes, int16(v.Field(i).Int()))
				} else if name != "UnknownTags" {
					walk(v.Field(i))
				}
			}
		default:
		}
	}
	walk(reflect.ValueOf(resp))
	slices.Sort(codes)
	return slices.Compact(codes)
}

var authorizationCodes = []int16{
	kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code, kerr.TransactionalIDAuthorizationFailed.Code,
}

// refusals returns which authorization errors a response has.
func refusals(resp kmsg.Response) []int16 {
	return slices.DeleteFunc(codesOf(resp), func(code int16) bool { return !slices.Contains(authorizationCodes, code) })
}

const (
	anyTopic   = kmsg.ACLResourceTypeTopic
	anyGroup   = kmsg.ACLResourceTypeGroup
	anyCluster = kmsg.ACLResourceTypeCluster
	anyTxn     = kmsg.ACLResourceTypeTransactionalId
)

// guardedRequest is a request of an API, the rights that it needs and what is answered without
// any of them.
type guardedRequest struct {
	api      protocol.APIKey
	needs    []handlers.Permission
	refused  *kerr.Error
	min, max int16 // versions; 0: all
	// make returns the request for things of that name, or for a topic of that id.
	make func(version int16, name string, id [16]byte) kmsg.Request
}

// Goal: for each API: without rights a client gets Kafka's error, the same whether what it asks
// for exists or not; with exactly the rights that are listed it is served; without one of them
// it is refused. Method: one request or more of each API in each of its versions.
func TestEachAPINeedsItsRights(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	g := startACLNode(t)
	const there, missing = "name-a", "name-b"
	covered := make(map[protocol.APIKey]bool)
	for _, c := range guardedRequests() {
		covered[c.api] = true
		i := slices.IndexFunc(handlers.Table(), func(a handlers.API) bool { return a.Key == c.api })
		require.GreaterOrEqual(t, i, 0)
		api := handlers.Table()[i]
		for _, need := range c.needs {
			require.Contains(t, api.Needs, need, "%v: the table does not tell", c.api)
		}
		var acls []authz.ACL
		for _, need := range c.needs {
			name := there
			if need.Type == anyCluster {
				name = authz.ClusterName
			}
			acls = append(acls, authz.ACL{Type: need.Type, Pattern: 3, Name: name, Principal: "User:ANONYMOUS", Host: "*", Operation: need.Operation, Permission: 3})
		}
		highest := api.Max
		if c.max != 0 {
			highest = c.max
		}
		for version := max(api.Min, c.min); version <= highest; version++ {
			at := fmt.Sprintf("%v %d", c.api, version)
			id := g.topic(there)
			ask := func(name string) kmsg.Response {
				req := c.make(version, name, id)
				req.SetVersion(version)
				require.NoError(t, g.anon.TCP.SetDeadline(time.Now().Add(tier.Timeout)))
				return brokertest.Request[kmsg.Response](g.anon, req)
			}
			if len(acls) == 0 {
				require.Empty(t, refusals(ask(there)), at)
				continue
			}
			resp := ask(there)
			require.Equal(t, []int16{c.refused.Code}, refusals(resp), "%s without rights: %+v", at, resp)
			require.Equal(t, bytes.ReplaceAll(resp.AppendTo(nil), []byte(there), []byte(missing)), ask(missing).AppendTo(nil), "%s tells what exists", at)
			for i := range acls {
				others := slices.Delete(slices.Clone(acls), i, i+1)
				if len(others) > 0 {
					g.alter(true, others...)
					require.NotEmpty(t, refusals(ask(there)), "%s without %v", at, c.needs[i])
					g.alter(false, others...)
				}
			}
			g.alter(true, acls...)
			resp = ask(there)
			require.Empty(t, refusals(resp), "%s with %v: %+v", at, c.needs, resp)
			g.alter(false, acls...)
		}
	}
	for _, api := range handlers.Table() {
		require.NotEqual(t, api.Public, len(api.Needs) > 0, "%v: list its permissions or mark it public", api.Key)
		require.True(t, covered[api.Key], "%v has no request here", api.Key)
	}
}

// topic sees to it that a topic exists and returns its id.
func (g *aclNode) topic(name string) [16]byte {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), tier.Timeout)
	defer cancel()
	admin := kadm.NewClient(g.admin)
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, name); err != nil {
		require.ErrorIs(g.t, err, kerr.TopicAlreadyExists)
	}
	topics, err := admin.ListTopics(ctx, name)
	require.NoError(g.t, err)
	return topics[name].ID
}

// Goal: lists have what the client may see and nothing else, and say nothing of the rest.
func TestListsHideWhatClientsMayNotSee(t *testing.T) {
	t.Parallel()
	g := startACLNode(t)
	g.topic("a1")
	g.topic("a2")
	g.topic("b1")
	topics := func(r kmsg.Response) (names []string) {
		switch r := r.(type) {
		case *kmsg.MetadataResponse:
			for _, topic := range r.Topics {
				names = append(names, *topic.Topic)
			}
		case *kmsg.DescribeTopicPartitionsResponse:
			for _, topic := range r.Topics {
				names = append(names, *topic.Topic)
			}
		}
		slices.Sort(names)
		return names
	}
	all, partitions := kmsg.NewPtrMetadataRequest(), kmsg.NewPtrDescribeTopicPartitionsRequest()
	all.Version, all.IncludeTopicAuthorizedOperations = 12, true
	partitions.ResponsePartitionLimit = 100
	require.Empty(t, topics(brokertest.Request[kmsg.Response](g.anon, all)))
	require.Empty(t, topics(brokertest.Request[kmsg.Response](g.anon, partitions)))
	rule := authz.ACL{Type: anyTopic, Pattern: 4, Name: "a", Principal: "User:*", Host: "127.0.0.0/8", Operation: kmsg.ACLOperationRead, Permission: 3}
	denial := authz.ACL{Type: anyTopic, Pattern: 3, Name: "a2", Principal: "User:ANONYMOUS", Host: "*", Operation: kmsg.ACLOperationDescribe, Permission: 2}
	g.alter(true, rule, denial)
	require.Equal(t, []string{"a1"}, topics(brokertest.Request[kmsg.Response](g.anon, all)))
	require.Equal(t, []string{"a1"}, topics(brokertest.Request[kmsg.Response](g.anon, partitions)))
	require.Equal(t, int32(1<<kmsg.ACLOperationRead|1<<kmsg.ACLOperationDescribe), brokertest.Request[*kmsg.MetadataResponse](g.anon, all).Topics[0].AuthorizedOperations)
	g.alter(false, denial)
	require.Equal(t, []string{"a1", "a2"}, topics(brokertest.Request[kmsg.Response](g.anon, all)))

	list := kmsg.NewPtrListGroupsRequest()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "b1", At: 1, LeaderEpoch: -1})
	ctx := brokertest.Context(t)
	require.NoError(t, kadm.NewClient(g.admin).CommitAllOffsets(ctx, "ga", offsets))
	require.Empty(t, brokertest.Request[*kmsg.ListGroupsResponse](g.anon, list).Groups)
	g.alter(true, authz.ACL{Type: anyGroup, Pattern: 3, Name: "ga", Principal: "User:ANONYMOUS", Host: "*", Operation: kmsg.ACLOperationRead, Permission: 3})
	require.Len(t, brokertest.Request[*kmsg.ListGroupsResponse](g.anon, list).Groups, 1)

	// All offsets of a group are those of topics that the client may see.
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Version, fetch.Group = 5, "ga"
	require.Empty(t, brokertest.Request[*kmsg.OffsetFetchResponse](g.anon, fetch).Topics)
	g.alter(true, authz.ACL{Type: anyTopic, Pattern: 3, Name: "b1", Principal: "User:ANONYMOUS", Host: "*", Operation: kmsg.ACLOperationDescribe, Permission: 3})
	require.Len(t, brokertest.Request[*kmsg.OffsetFetchResponse](g.anon, fetch).Topics, 1)
}

// Goal: who makes a topic is told its configuration only with the right to see that.
func TestNewTopicsTellTheirConfigurationByRight(t *testing.T) {
	t.Parallel()
	g := startACLNode(t)
	rule := func(op kmsg.ACLOperation) authz.ACL {
		return authz.ACL{Type: anyTopic, Pattern: 3, Name: "*", Principal: "User:ANONYMOUS", Host: "*", Operation: op, Permission: 3}
	}
	g.alter(true, rule(kmsg.ACLOperationCreate))
	made := brokertest.Request[*kmsg.CreateTopicsResponse](g.anon, brokertest.CreateTopicsRequest(7, brokertest.NewTopic("t", 1, nil))).Topics[0]
	require.Zero(t, made.ErrorCode)
	require.Equal(t, kerr.TopicAuthorizationFailed.Code, made.ConfigErrorCode)
	require.Equal(t, int32(-1), made.NumPartitions)
	require.Empty(t, made.Configs)
	g.alter(true, rule(kmsg.ACLOperationDescribeConfigs))
	made = brokertest.Request[*kmsg.CreateTopicsResponse](g.anon, brokertest.CreateTopicsRequest(7, brokertest.NewTopic("u", 1, nil))).Topics[0]
	require.Zero(t, made.ConfigErrorCode)
	require.NotEmpty(t, made.Configs)
}

// Goal: a client that produces and consumes is cut off by the ACL that goes, on the connection
// that it has; ACLs outlive a restart.
func TestRightsEndOnOpenConnections(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	g := startACLNode(t)
	g.topic("t")
	ctx := brokertest.Context(t)
	rule := func(op kmsg.ACLOperation) authz.ACL {
		return authz.ACL{Type: anyTopic, Pattern: 3, Name: "t", Principal: "User:ANONYMOUS", Host: "*", Operation: op, Permission: 3}
	}
	g.alter(true, rule(kmsg.ACLOperationWrite), rule(kmsg.ACLOperationRead))
	producer, consumer := brokertest.Client(t, g.b, kgo.DefaultProduceTopic("t")), brokertest.Client(t, g.b, kgo.ConsumeTopics("t"))
	require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("a")).FirstErr())
	require.Equal(t, []string{"a"}, brokertest.PollValues(ctx, t, consumer, 1))
	g.alter(false, rule(kmsg.ACLOperationWrite))
	require.ErrorIs(t, producer.ProduceSync(ctx, kgo.StringRecord("b")).FirstErr(), kerr.TopicAuthorizationFailed)
	g.alter(false, rule(kmsg.ACLOperationRead))
	brokertest.Eventually(t, func() bool {
		poll, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		refused := false
		consumer.PollFetches(poll).EachError(func(_ string, _ int32, err error) { refused = refused || errors.Is(err, kerr.TopicAuthorizationFailed) })
		return refused
	})
}

// Goal: clients that have to log in again and again while they work lose no request by it, and keep
// their connections.
func TestLoginsAreRenewedUnderLoad(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	g := startACLNode(t, func(cfg *broker.Config) { cfg.Login.Lifetime = 4 * time.Second })
	g.topic("t")
	ctx := brokertest.Context(t)
	var logins atomic.Int64
	count := plain.Plain(func(context.Context) (plain.Auth, error) {
		logins.Add(1)
		return plain.Auth{User: "admin", Pass: "p"}, nil
	})
	var dials atomic.Int64
	dialer := func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	c, err := brokertest.NewClient(kgo.SeedBrokers(g.b.Addrs().Listeners[1].Addr), kgo.SASL(count), kgo.Dialer(dialer), kgo.DefaultProduceTopic("t"),
		kgo.ConsumeTopics("t"), kgo.ProducerLinger(0), kgo.FetchMaxWait(100*time.Millisecond))
	require.NoError(t, err)
	defer c.Close()
	for n := 0; logins.Load() < dials.Load()+4; n++ { // renewals, on connections that were open
		want := []string{fmt.Sprint(n, "a"), fmt.Sprint(n, "b")}
		require.NoError(t, c.ProduceSync(ctx, kgo.StringRecord(want[0]), kgo.StringRecord(want[1])).FirstErr())
		require.Equal(t, want, brokertest.PollValues(ctx, t, c, len(want)))
	}
}
