package admin

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/chaos"
	"chronik/actors/health/why"
	"chronik/actors/serve/httpapi"
	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

type fixedPolicy struct{ Policies }

func (fixedPolicy) Policy() (*adminapi.AccessPolicy, error) { return &adminapi.AccessPolicy{}, nil }

type faultyNode struct{ Chaos }

func (faultyNode) Status() chaos.Status {
	f := []chaos.Fault{{Request: chaos.Request{Target: "partition/secret/*"}, Hits: []string{"partition/secret/0@1.1", "partition/orders/0@2.1"}}}
	return chaos.Status{Active: f, Ended: f}
}

// namesEverywhere is a node that has the topics orders and secret, the groups billing and
// secret-group, and the transactional id secret-txn in every response that can hold them.
func namesEverywhere() Options {
	topics := func(names ...string) (all []adminapi.TopicPartitions) {
		for _, name := range names {
			all = append(all, adminapi.TopicPartitions{Topic: name, Partitions: []int32{0}})
		}
		return all
	}
	findings := []adminapi.Finding{
		{Kind: adminapi.KindLeaderless, Shard: 3, Problem: "shard 3 has no leader", Topics: topics("orders", "secret"), Groups: []string{"billing", "secret-group"}},
		{Kind: adminapi.KindStalledGroup, Subject: "billing on orders-0", Problem: "billing stalls in orders-0", Topics: topics("orders"), Groups: []string{"billing"}},
		{Kind: adminapi.KindStalledGroup, Subject: "billing on secret-0", Topics: topics("secret"), Groups: []string{"billing"}},
		{Kind: adminapi.KindStalledGroup, Subject: "secret-group", Groups: []string{"secret-group"}},
		{Kind: adminapi.KindHangingTxn, Subject: "secret-txn", Topics: topics("orders")},
		{Kind: adminapi.KindHangingTxn, Subject: "producer 1", Advice: "abort --topic secret", Topics: topics("secret")},
		{Kind: adminapi.KindStuckActor, Subject: "partition/secret/0@1.1", Topics: topics("secret")},
	}
	cluster := &adminapi.Cluster{Moves: []adminapi.Move{{Topic: "secret", Problem: "secret-0 is corrupt"}, {Topic: "orders"}}}
	overview := &adminapi.Overview{Cluster: cluster, Findings: findings, Load: adminapi.Load{
		Topics: []adminapi.TopicLoad{{Topic: "secret"}, {Topic: "orders"}},
		Groups: []adminapi.GroupLag{{Group: "secret-group", Topic: "orders"}, {Group: "billing", Topic: "secret"}, {Group: "billing", Topic: "orders"}},
	}}
	lag := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "lag"}, []string{"group", "topic"})
	for _, g := range append(overview.Groups, adminapi.GroupLag{Group: `"secret\xff"`, Topic: "orders"}) {
		lag.WithLabelValues(g.Group, g.Topic).Set(1)
	}
	size := prometheus.NewGauge(prometheus.GaugeOpts{Name: "size", ConstLabels: prometheus.Labels{"topic": "secret"}})
	registry := prometheus.NewRegistry()
	registry.MustRegister(lag, size)
	problems := func() []string {
		return []string{"partition secret-2-0: corrupt", `1 actors stuck: ["partition/secret/0@1.1"]`}
	}
	facts := func(context.Context, string) (*why.Facts, error) {
		owned := []groupfsm.TopicPartition{{Topic: "orders"}, {Topic: "secret"}}
		f := &why.Facts{Group: groupfsm.Inspection{Type: "classic", History: []groupfsm.Change{{Owned: owned, Detail: "lost secret-0"}}}}
		for i, tp := range owned {
			f.Partitions = append(f.Partitions, why.Partition{TopicPartition: tp, ID: uint64(i), Log: &why.Log{End: 9, Unread: true}})
		}
		return f, nil
	}
	return Options{
		Group: facts, GroupFacts: facts,
		Ready: problems, Serving: problems, Degraded: problems, Health: problems, Gatherer: registry, Policies: fixedPolicy{},
		Cluster: func(context.Context) (*adminapi.Cluster, error) { return cluster, nil },
		CanStop: func(context.Context, adminapi.StopQuery) (*adminapi.StopCheck, error) {
			return &adminapi.StopCheck{}, nil
		},
		Chaos:     func() (Chaos, error) { return faultyNode{}, nil },
		Rotation:  func(context.Context) (*adminapi.Rotation, error) { return &adminapi.Rotation{}, nil },
		Diagnosis: func() (*adminapi.Diagnosis, error) { return &adminapi.Diagnosis{Findings: findings}, nil },
		Overview:  func(context.Context) (*adminapi.Overview, error) { return overview, nil },
		Topics: func(context.Context) ([]adminapi.Topic, error) {
			return []adminapi.Topic{{Name: "secret"}, {Name: "orders"}}, nil
		},
		Compare: func(_ context.Context, q adminapi.CompareQuery) (*adminapi.Comparison, error) {
			return &adminapi.Comparison{Topic: q.Topic}, nil
		},
	}
}

// Goal: no route below ALTER shows a hidden name, and hiding takes nothing from other users.
func TestNoRouteShowsHiddenNames(t *testing.T) {
	t.Parallel()
	access := namedUsers()
	access.Hidden = func(user string, _ *http.Request) httpapi.Hidden {
		if user == "operator" {
			return nil
		}
		return func(_ kmsg.ACLResourceType, name string) bool { return strings.HasPrefix(name, "secret") }
	}
	access.Permissions = func(user string, _ *http.Request) httpapi.Permissions {
		return func(_ kmsg.ACLOperation, _ kmsg.ACLResourceType, name string) bool {
			return user == "operator" || !strings.HasPrefix(name, "secret")
		}
	}
	routes := Routes(namesEverywhere())
	h, unsecured := httpapi.NewHandler(routes, access, nil), httpapi.NewHandler(routes, &httpapi.Access{}, nil)
	for _, rt := range routes {
		if rt.Permission == httpapi.Alter {
			continue
		}
		path := rt.Path + "?topic=orders&partition=0"
		all := call(t, unsecured, "", rt.Method, path, "")
		seen := call(t, h, "viewer", rt.Method, path, "")
		require.Equal(t, all.Code, seen.Code, path)
		require.NotContains(t, seen.Body.String(), "secret", path)
		require.Equal(t, strings.Contains(all.Body.String(), "orders"), strings.Contains(seen.Body.String(), "orders"), path)
		if rt.Permission == httpapi.Describe {
			require.Equal(t, all.Body.String(), call(t, h, "operator", rt.Method, path, "").Body.String(), path)
		}
	}
	findings := call(t, h, "viewer", http.MethodGet, "/api/v1/doctor", "").Body.String()
	require.Equal(t, 7, strings.Count(findings, `"kind"`), "no finding is dropped")
	require.Contains(t, findings, "shard 3 has no leader")
	require.Contains(t, findings, "billing stalls in orders-0")
	require.Contains(t, call(t, h, "", http.MethodGet, "/ready", "").Body.String(), "partition (hidden)-0: corrupt")
	require.Equal(t, http.StatusForbidden, call(t, h, "viewer", http.MethodGet, "/api/v1/compare?topic=secret&partition=0", "").Code)
}
