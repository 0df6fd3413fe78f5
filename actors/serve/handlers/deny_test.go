package handlers

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/txnfsm"
	"chronik/protocol"
)

const secretName = "payroll"

var secretID = metafsm.TopicID{1}

// filledRequest returns a request with one item in each list, in which every string is
// secretName and every id is id.
func filledRequest(key protocol.APIKey, version int16, id metafsm.TopicID) kmsg.Request {
	req := kmsg.RequestForKey(int16(key))
	fill(reflect.ValueOf(req).Elem(), id)
	req.SetVersion(version)
	if q, ok := req.(*kmsg.ProduceRequest); ok {
		q.Acks = -1 // 0 has no response
	}
	return req
}

func fill(v reflect.Value, id metafsm.TopicID) {
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[kmsg.Tags]():
	case v.Type() == reflect.TypeFor[kmsg.ConfigResourceType]():
		v.SetInt(int64(kmsg.ConfigResourceTypeTopic))
	case v.Type() == reflect.TypeFor[[16]byte]():
		v.Set(reflect.ValueOf([16]byte(id)))
	case kind == reflect.String:
		v.SetString(secretName)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), id)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), id)
	case kind == reflect.Struct:
		if d, ok := reflect.TypeAssert[interface{ Default() }](v.Addr()); ok {
			d.Default()
		}
		for _, field := range v.Fields() {
			fill(field, id)
		}
	}
}

// kafkasDenial returns Kafka's errors for a principal without ACLs. An API that is not listed
// must be denied with CLUSTER_AUTHORIZATION_FAILED.
func kafkasDenial(key protocol.APIKey, version int16) []int16 {
	in := func(keys ...protocol.APIKey) bool { return slices.Contains(keys, key) }
	switch {
	case in(protocol.ListGroups, protocol.ListTransactions), in(protocol.DescribeLogDirs) && version < 3:
		return nil // an empty list
	case in(protocol.Produce, protocol.Fetch, protocol.ListOffsets, protocol.Metadata, protocol.CreateTopics, protocol.DeleteTopics,
		protocol.DeleteRecords, protocol.CreatePartitions, protocol.OffsetForLeaderEpoch, protocol.DescribeProducers,
		protocol.DescribeTopicPartitions, protocol.DescribeConfigs, protocol.AlterConfigs, protocol.IncrementalAlterConfigs):
		return []int16{kerr.TopicAuthorizationFailed.Code}
	case in(protocol.OffsetCommit, protocol.OffsetFetch, protocol.OffsetDelete, protocol.FindCoordinator, protocol.JoinGroup,
		protocol.SyncGroup, protocol.Heartbeat, protocol.LeaveGroup, protocol.DescribeGroups, protocol.DeleteGroups,
		protocol.ConsumerGroupHeartbeat, protocol.ConsumerGroupDescribe):
		return []int16{kerr.GroupAuthorizationFailed.Code}
	case in(protocol.InitProducerId, protocol.AddOffsetsToTxn, protocol.EndTxn, protocol.TxnOffsetCommit, protocol.DescribeTransactions),
		in(protocol.AddPartitionsToTxn) && version < brokersVersion:
		return []int16{kerr.TransactionalIDAuthorizationFailed.Code}
	}
	return []int16{kerr.ClusterAuthorizationFailed.Code}
}

// listSecret is a coordinator that has one group and one transaction.
func listSecret(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	if key := protocol.APIKey(req.Key()); key == protocol.ListGroups || key == protocol.ListTransactions {
		fill(reflect.ValueOf(resp).Elem(), secretID)
	}
	if list, ok := resp.(*kmsg.ListTransactionsResponse); ok {
		list.UnknownStateFilters = nil // an echo of the request
	}
	return resp
}

// Goal: at every version of every API, a principal without ACLs gets Kafka's error, changes
// nothing and learns nothing. Requests are generated from the table, so a new API is covered.
func TestEveryAPIDeniesAPrincipalWithoutACLs(t *testing.T) {
	t.Parallel()
	full, empty := newTestNode(t), newTestNode(t)
	full.create(secretName, secretID)
	full.coordinator = listSecret
	var public []protocol.APIKey
	for _, api := range Table() {
		require.NoError(t, api.validate())
		if api.Public {
			public = append(public, api.Key)
			continue
		}
		for _, need := range api.Needs {
			require.True(t, !api.Whole || need.Type == theCluster, "%v: only the cluster authorizes a whole request", api.Key)
		}
		for version := api.Min; version <= api.Max; version++ {
			at := fmt.Sprintf("%v v%d", api.Key, version)
			resp := full.exchange(filledRequest(api.Key, version, secretID))
			require.NotNil(t, resp, at)
			require.Equal(t, kafkasDenial(api.Key, version), codesIn(resp), at)

			// Without ids, whose existence Kafka reveals too, both nodes respond alike.
			byName := filledRequest(api.Key, version, metafsm.TopicID{})
			require.Equal(t, empty.exchange(byName), full.exchange(byName), at)
			// So they do if the request names nothing, which often means everything.
			if all := kmsg.RequestForKey(int16(api.Key)); api.Key != protocol.Produce {
				all.SetVersion(version)
				require.Equal(t, empty.exchange(all), full.exchange(all), at)
			}
		}
	}
	require.Equal(t, []protocol.APIKey{protocol.SaslHandshake, protocol.ApiVersions, protocol.SaslAuthenticate, protocol.DescribeCluster}, public)
	for _, n := range []*testNode{full, empty} {
		require.Empty(t, n.proposed)
		for _, req := range n.forwarded {
			require.True(t, onlyLists(req), "a coordinator received %+v", req)
		}
	}
}

// onlyLists reports whether a request is a filtered list or names nothing.
func onlyLists(req kmsg.Request) bool {
	switch q := req.(type) {
	case *kmsg.ListGroupsRequest, *kmsg.ListTransactionsRequest:
		return true
	case *kmsg.OffsetFetchRequest:
		return q.Version >= groupsFrom && len(q.Groups) == 0
	case *kmsg.DescribeGroupsRequest:
		return len(q.Groups) == 0
	case *kmsg.ConsumerGroupDescribeRequest:
		return len(q.Groups) == 0
	case *kmsg.DeleteGroupsRequest:
		return len(q.Groups) == 0
	case *kmsg.DescribeTransactionsRequest:
		return len(q.TransactionalIDs) == 0
	}
	return false
}

// Goal: an API that is added to the table without its authorization closes the connection. It is
// neither served nor reported as a success.
func TestUndeclaredRequestsAreRejected(t *testing.T) {
	t.Parallel()
	serve := func(_ *Handler, _ *conn.Request, req kmsg.Request) kmsg.Response { return req.ResponseKind() }
	allow := func(*Handler, *permissions, kmsg.Request) restricted { return restricted{} }
	needs := []Permission{{toAlter, theCluster}}
	for name, api := range map[string]API{
		"no permission":                 {sync: serve},
		"empty list":                    {sync: serve, Needs: []Permission{}},
		"public with permissions":       {sync: serve, Needs: needs, Public: true},
		"no field for the error":        {sync: serve, Needs: needs, Whole: true, fail: failTopLevel},
		"unknown group request":         {forward: (*coordinated).toGroups, Needs: needs, fail: groupfsm.ErrorResponse},
		"unknown transaction request":   {forward: (*coordinated).toTransactions, Needs: needs, fail: txnfsm.ErrorResponse},
		"timeout of an unknown request": {forward: (*coordinated).RespondTimeout, Needs: needs, authorize: allow, fail: groupfsm.ErrorResponse},
	} {
		n := newTestNode(t)
		n.coordinator = listSecret
		api.Key, api.Max, api.weight, api.audit, api.onTimeout = protocol.DeleteRecords, 2, weightDefault, auditDenials, handlerReports
		if api.forward != nil {
			api.onTimeout = failResponse
		}
		n.h.register(&api)
		require.Nil(t, n.exchange(filledRequest(protocol.DeleteRecords, 2, secretID)), name)
		require.Empty(t, n.forwarded, name)
	}
}

// Goal: a coordinator type that has no permission of its own is denied, as Kafka's share
// coordinator is.
func TestOtherCoordinatorTypesNeedClusterAction(t *testing.T) {
	t.Parallel()
	q := &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: 2, CoordinatorKeys: []string{"k"}}
	require.Equal(t, []int16{kerr.ClusterAuthorizationFailed.Code}, codesIn(newTestNode(t).exchange(q)))
	n := newTestNode(t, allow(toActForCluster, theCluster, "kafka-cluster"))
	require.Equal(t, []int16{kerr.InvalidRequest.Code}, codesIn(n.exchange(q)))
}

// Goal: permissions that were never initialized allow nothing.
func TestZeroRightsDenyEverything(t *testing.T) {
	t.Parallel()
	var a permissions
	require.False(t, a.sees(toDescribe, aTopic, secretName))
	require.False(t, a.may(toRead, aTopic, secretName))
	require.False(t, a.mayToCluster(toAlter))
	require.Zero(t, a.authorized(true, aTopic, secretName))
	require.Equal(t, kerr.ClusterAuthorizationFailed, a.mayProduce(nil))
	allowed, _ := split(&a, toRead, aGroup, []string{secretName}, itself)
	require.Empty(t, allowed)
	h := new(Handler)
	require.NotNil(t, h.authorizeHeartbeat(&a, kmsg.NewPtrHeartbeatRequest()).answer)
	require.NotNil(t, h.authorizeEndTxn(&a, kmsg.NewPtrEndTxnRequest()).answer)
	require.NotNil(t, h.authorizeTxnOffsetCommit(&a, kmsg.NewPtrTxnOffsetCommitRequest()).answer)
}
