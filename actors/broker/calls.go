package broker

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/vmihailenco/msgpack/v5"

	"chronik/actors/core"
)

const callTimeout = core.CallTimeout

// onCall answers another node. It runs on a goroutine of the link's.
func (b *Broker) onCall(ctx context.Context, peer, method string, raw []byte) ([]byte, error) {
	if core.Unclustered(method) {
		return b.node.AnswerNew(ctx, peer, method, raw)
	}
	switch method { // also while this node starts: the other one may wait for it
	case methodClock:
		return msgpack.Marshal(&clockResponse{NowMs: b.machineTime().UnixMilli()})
	case methodRecall:
		return core.Reply(raw, func(req *recallRequest) (*recallResponse, error) { return b.answerRecall(peer, req) })
	case methodSpare:
		return core.Reply(raw, func(req *spareRequest) (*spareResponse, error) { return b.spare(ctx, peer, req) })
	}
	return b.onMemberCall(ctx, method, raw)
}

// onMemberCall answers what only members of the cluster ask: links let nobody
// else through.
func (b *Broker) onMemberCall(ctx context.Context, method string, raw []byte) ([]byte, error) {
	if !b.ready.Load() {
		return nil, errors.New("it is starting or stopping")
	}
	switch method {
	case methodProgress:
		return msgpack.Marshal(b.ownProgress())
	case methodSizes:
		return msgpack.Marshal(&sizesResponse{Sizes: b.ownSizes()})
	case methodTransfer:
		var req transferRequest
		if err := msgpack.Unmarshal(raw, &req); err != nil {
			return nil, err
		}
		return nil, b.answerTransfer(ctx, &req)
	case methodRemoved:
		var req removedRequest
		if err := msgpack.Unmarshal(raw, &req); err != nil {
			return nil, err
		}
		superseded := req.MetaReplica != 0 && b.node.Image.Load().Shard(MetaShard).Forgotten(req.MetaReplica)
		return msgpack.Marshal(&removedResponse{Removed: b.isRemoved(req.NodeID), Superseded: superseded})
	case methodOutlook:
		return core.Reply(raw, func(*struct{}) ([]byte, error) {
			o, err := b.outlook()
			if err != nil {
				return nil, err
			}
			return json.Marshal(o)
		})
	case methodTails:
		return core.Reply(raw, b.ownTails)
	case methodRelease:
		return core.Reply(raw, b.release)
	case methodLeave:
		b.stop(ErrRemoved)
		return nil, nil
	}
	return b.onReplicaCall(ctx, method, raw)
}

// onReplicaCall answers what one replica of a shard asks another.
func (b *Broker) onReplicaCall(ctx context.Context, method string, raw []byte) ([]byte, error) {
	switch method {
	case methodRecords:
		return core.Reply(raw, b.records)
	case methodSums:
		return core.Reply(raw, b.sums)
	case methodDigests:
		return core.Reply(raw, b.ownDigests)
	case methodDiverged:
		return core.Reply(raw, func(req *divergedRequest) (struct{}, error) { return struct{}{}, b.accused(req) })
	}
	return b.node.Answer(ctx, method, raw)
}
