package handlers

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/actors/shards/partition"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
	"chronik/protocol"
	"chronik/protocol/batch"
)

func createSecret(n *testNode) { n.create(secretName, secretID) }

func deleteSecret(n *testNode) { n.must(&metafsm.DeleteTopic{ID: secretID}) }

func deleteRequest(topics ...kmsg.DeleteTopicsRequestTopic) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{Version: 6, Topics: topics}
}

var (
	deleteByName = kmsg.DeleteTopicsRequestTopic{Topic: new(secretName)}
	deleteByID   = kmsg.DeleteTopicsRequestTopic{TopicID: secretID}
)

// Goal: DESCRIBE does not delete a topic that is created during the request.
func TestDeleteTopicsSparesATopicCreatedMeanwhile(t *testing.T) {
	t.Parallel()
	setup := func() *testNode { return newTestNode(t, allow(toDescribe, aTopic, "*")) }
	for _, q := range []kmsg.Request{deleteRequest(deleteByName), deleteRequest(deleteByID), filledRequest(protocol.DeleteTopics, 5, secretID)} {
		atEveryAccess(t, setup, createSecret, q, func(n *testNode, resp kmsg.Response) {
			require.NotEmpty(t, codesIn(resp))
			require.Empty(t, n.proposed)
		})
	}
}

// Goal: DeleteTopics deletes the topic that it resolved, never a successor of the same name.
func TestDeleteTopicsSparesASuccessor(t *testing.T) {
	t.Parallel()
	setup := func() *testNode {
		n := newTestNode(t, allow(toDelete, aTopic, secretName))
		createSecret(n)
		return n
	}
	recreate := func(n *testNode) { deleteSecret(n); n.create(secretName, metafsm.TopicID{2}) }
	spared := false
	atEveryAccess(t, setup, recreate, deleteRequest(deleteByName), func(n *testNode, resp kmsg.Response) {
		if spared = n.machine.Image().Topic(secretName) != nil; spared {
			require.Equal(t, []int16{kerr.UnknownTopicOrPartition.Code}, codesIn(resp))
		} else {
			require.Empty(t, codesIn(resp))
		}
	})
	require.True(t, spared, "the last change comes right before the proposal")
}

// Goal: a node whose metadata is behind deletes a new topic, or fails. It does not report the
// topic as unknown.
func TestDeleteTopicsCatchesUp(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, allow(toDelete, aTopic, secretName))
	n.onConfirm = func() error { return context.DeadlineExceeded }
	require.Equal(t, []int16{kerr.RequestTimedOut.Code}, codesIn(n.exchange(deleteRequest(deleteByName))))
	n.onConfirm = func() error { createSecret(n); return nil }
	require.Empty(t, codesIn(n.exchange(deleteRequest(deleteByName))))
	require.Nil(t, n.machine.Image().Topic(secretName))
}

// Goal: the name of an allowed topic does not authorize the id of another.
func TestAllowedNameDoesNotAuthorizeAnotherID(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, allow(toDelete, aTopic, "mine"))
	createSecret(n)
	n.create("mine", metafsm.TopicID{2})
	for _, q := range []kmsg.Request{
		deleteRequest(kmsg.DeleteTopicsRequestTopic{Topic: new("mine"), TopicID: secretID}),
		deleteRequest(deleteByID, deleteByID),
		&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("mine"), TopicID: secretID}}},
	} {
		resp := n.exchange(q)
		require.NotEmpty(t, codesIn(resp))
		require.NotContains(t, string(resp.AppendTo(nil)), secretName)
	}
	require.Empty(t, n.proposed)
}

// Goal: Metadata does not describe a hidden topic whose id becomes known during the request.
func TestMetadataHidesATopicCreatedMeanwhile(t *testing.T) {
	t.Parallel()
	q := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{TopicID: secretID}}}
	atEveryAccess(t, func() *testNode { return newTestNode(t) }, createSecret, q, func(_ *testNode, resp kmsg.Response) {
		require.NotEmpty(t, codesIn(resp))
		require.NotContains(t, string(resp.AppendTo(nil)), secretName)
	})
}

// Goal: DESCRIBE does not auto-create a topic that is deleted during the request.
func TestMetadataDoesNotRecreateATopicDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	setup := func() *testNode {
		n := newTestNode(t, allow(toDescribe, aTopic, secretName))
		createSecret(n)
		return n
	}
	q := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new(secretName)}}}
	atEveryAccess(t, setup, deleteSecret, q, func(n *testNode, _ kmsg.Response) { require.Empty(t, n.proposed) })

	n := newTestNode(t, allow(toDescribe, aTopic, secretName), allow(toCreate, aTopic, secretName))
	n.exchange(q)
	require.NotEmpty(t, n.proposed, "with CREATE the same request creates the topic")
}

// Goal: a coordinator never receives a topic id that was not authorized. It would resolve the id
// on newer metadata, and then commit or return offsets of a hidden topic.
func TestCoordinatorsReceiveOnlyAuthorizedIDs(t *testing.T) {
	t.Parallel()
	setup := func() *testNode {
		return newTestNode(t, allow(toRead, aGroup, secretName), allow(toWrite, aTransaction, secretName))
	}
	for key, version := range map[protocol.APIKey]int16{protocol.OffsetCommit: 10, protocol.OffsetFetch: 10, protocol.TxnOffsetCommit: 6} {
		atEveryAccess(t, setup, createSecret, filledRequest(key, version, secretID), func(n *testNode, resp kmsg.Response) {
			require.Len(t, codesIn(resp), 1, key)
			require.Subset(t, []int16{kerr.UnknownTopicID.Code, kerr.TopicAuthorizationFailed.Code}, codesIn(resp), key)
			for _, req := range n.forwarded {
				require.NotContains(t, string(req.AppendTo(nil)), string(secretID[:]), key)
			}
		})
	}
}

// Goal: a client with valid ACLs commits to a new topic on a node whose metadata is behind.
func TestCommitByIDCatchesUp(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, allow(toRead, aGroup, secretName), allow(toRead, aTopic, secretName))
	n.onConfirm = func() error { createSecret(n); return nil }
	require.Empty(t, codesIn(n.exchange(filledRequest(protocol.OffsetCommit, 10, secretID))))
	require.Len(t, n.forwarded, 1)
}

// Goal: OffsetFetch hides topics however often and in whichever order it names a group, and
// reports each denied topic once.
func TestOffsetFetchOfARepeatedGroup(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, allow(toDescribe, aGroup, "g"), allow(toDescribe, aTopic, "mine"))
	createSecret(n)
	n.create("mine", metafsm.TopicID{2})
	n.coordinator = func(req kmsg.Request) kmsg.Response {
		resp := groupfsm.ErrorResponse(req, 0).(*kmsg.OffsetFetchResponse)
		for i, g := range req.(*kmsg.OffsetFetchRequest).Groups {
			if g.Topics == nil {
				resp.Groups[i].Topics = []kmsg.OffsetFetchResponseGroupTopic{{Topic: secretName, TopicID: secretID}, {Topic: "mine", TopicID: metafsm.TopicID{2}}}
			}
		}
		return resp
	}
	all := kmsg.OffsetFetchRequestGroup{Group: "g"}
	one := kmsg.OffsetFetchRequestGroup{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: secretName, TopicID: secretID, Partitions: []int32{0}}}}
	for version := int16(groupsFrom); version <= offsetsByIDFrom; version++ {
		for _, groups := range [][]kmsg.OffsetFetchRequestGroup{{all, one}, {one, all}} {
			var seen []string
			for _, g := range n.exchange(&kmsg.OffsetFetchRequest{Version: version, Groups: groups}).(*kmsg.OffsetFetchResponse).Groups {
				for _, topic := range g.Topics {
					seen = append(seen, fmt.Sprint(topic.Topic == "mine" || topic.TopicID == metafsm.TopicID{2}, len(topic.Partitions)))
				}
			}
			require.ElementsMatch(t, []string{"true 0", "false 1"}, seen, "v%d: the visible topic and one denial", version)
		}
	}
}

// Goal: denied topics are in the response also if the rest of the request fails or times out.
func TestDeniedTopicsAreInErrorResponses(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, allow(toRead, aGroup, secretName), allow(toWrite, aTransaction, secretName), allow(toRead, aTopic, "mine"))
	txn := filledRequest(protocol.TxnOffsetCommit, 3, secretID).(*kmsg.TxnOffsetCommitRequest)
	txn.Topics = append(txn.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: "mine", Partitions: txn.Topics[0].Partitions})
	require.Equal(t, []int16{kerr.NotCoordinator.Code, kerr.TopicAuthorizationFailed.Code}, codesIn(n.exchange(txn)))

	n.intercept = func(r *conn.Request) error {
		req, err := protocol.DecodeRequest(r.Header.Key, r.Header.Version, r.Body)
		if err == nil {
			api := rows[r.Header.Key]
			(&coordinated{n.h, api, req, n.h.authorize(r, api, req)}).RespondTimeout(r)
		}
		return err
	}
	commit := filledRequest(protocol.OffsetCommit, 8, secretID).(*kmsg.OffsetCommitRequest)
	commit.Topics = append(commit.Topics, kmsg.OffsetCommitRequestTopic{Topic: "mine", Partitions: commit.Topics[0].Partitions})
	require.Equal(t, []int16{kerr.CoordinatorNotAvailable.Code, kerr.TopicAuthorizationFailed.Code}, codesIn(n.exchange(commit)))
}

// verifier is a transaction coordinator that records the question and has no answer to it.
type verifier struct {
	Transactions

	asked chan *kmsg.AddPartitionsToTxnRequest
}

func (verifier) Producer(*partition.Handle, int64) (shardfsm.ProducerInfo, bool) {
	return shardfsm.ProducerInfo{TxnFirstOffset: -1}, true
}

func (v verifier) Ask(_ context.Context, _ string, req kmsg.Request) (kmsg.Response, error) {
	v.asked <- req.(*kmsg.AddPartitionsToTxnRequest)
	return req.ResponseKind(), nil
}

// Goal: Produce verifies the partition that it resolved, even if the topic is deleted meanwhile,
// and does not take a response without a result for the coordinator's approval.
func TestProduceVerifiesThePartitionThatItResolved(t *testing.T) {
	t.Parallel()
	n := newTestNode(t)
	createSecret(n)
	resolvedOn := n.machine.Image()
	deleteSecret(n)
	v := verifier{asked: make(chan *kmsg.AddPartitionsToTxnRequest, 1)}
	n.h.opts.Transactions = v
	codes := make(chan int16, 1)
	n.intercept = func(r *conn.Request) error {
		c := &produceCall{h: n.h, r: r}
		c.req.Topics = []protocol.ProduceTopic{{Name: []byte(secretName), Partitions: make([]protocol.ProducePartition, 1)}}
		c.prepare()
		p := &c.parts[0]
		p.handle, p.Batch = new(partition.Handle), make([]byte, batch.HeaderSize)
		p.Batch[22] = 0x10 // the attribute "transactional"
		c.verify(resolvedOn)
		codes <- p.resp.ErrorCode
		return io.EOF
	}
	n.exchange(kmsg.NewPtrApiVersionsRequest())
	require.Equal(t, kerr.UnknownServerError.Code, <-codes)
	topics := (<-v.asked).Transactions[0].Topics
	require.Len(t, topics, 1)
	require.Equal(t, secretName, topics[0].Topic)
}
