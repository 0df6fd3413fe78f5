package transactions

import (
	"bytes"
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
)

// A transaction names its partitions by topic name. If the coordinator's node has not learned yet
// that a topic was deleted and created again, it sends the marker to the deleted topic, and the
// transaction stays open in the new one. This file keeps that node's metadata current without a
// round trip to the metadata shard for each transaction.

// TopicIDs returns the concatenated IDs that an image has for the topics of an AddPartitionsToTxn
// request between brokers. A topic that the image lacks has the zero ID.
func TopicIDs(image *metafsm.Image, req kmsg.Request) (ids []byte) {
	add, ok := req.(*kmsg.AddPartitionsToTxnRequest)
	if !ok {
		return nil
	}
	for i := range add.Transactions {
		for _, topic := range add.Transactions[i].Topics {
			var id metafsm.TopicID
			if t := image.Topic(topic.Topic); t != nil {
				id = t.ID
			}
			ids = append(ids, id[:]...)
		}
	}
	return ids
}

// Metadata is the coordinating node's view of the cluster.
type Metadata struct {
	// Image returns the node's metadata.
	Image func() *metafsm.Image
	// Confirm returns once the node has applied all earlier changes of the metadata.
	Confirm func(ctx context.Context) error
}

// CatchUp updates the metadata if it disagrees with the [TopicIDs] of the partition leader that
// sent req. Leaders of earlier releases send none.
func (m Metadata) CatchUp(ctx context.Context, req kmsg.Request, ids []byte) error {
	if len(ids) == 0 || bytes.Equal(ids, TopicIDs(m.Image(), req)) {
		return nil
	}
	return m.Confirm(ctx)
}

// Takeover lets a coordinator update its metadata before the first markers of each leadership. The
// transactions that it inherits have passed [Metadata.CatchUp] on another node. It is goroutine-safe.
type Takeover struct{ done atomic.Int64 } // coordinator epoch + 1

// Once calls catchUp unless a call for this coordinator epoch has returned.
func (t *Takeover) Once(epoch int32, catchUp func()) {
	if t.done.Load() <= int64(epoch) {
		catchUp()
		t.done.Store(int64(epoch) + 1)
	}
}
