package handlers

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// alterPartitionReassignments serves AlterPartitionReassignments (KIP-455, KIP-860).
//
// A partition changes its replicas by moving online to a shard that has them (R17). The response
// follows once the move is committed to the metadata. A move in progress is redirected, and null
// replicas cancel it.
//
// Version notes: v1 can forbid a change of the replication factor.
func (h *Handler) alterPartitionReassignments(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.AlterPartitionAssignmentsRequest)
	resp := q.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.AllowReplicationFactorChange = q.AllowReplicationFactorChange
	ctx, cancel := within(r, q.TimeoutMillis)
	defer cancel()
	if err := h.opts.Metadata.Confirm(ctx); err != nil { // this node's metadata may be stale
		resp.ErrorCode, resp.ErrorMessage = h.report(fromError(err))
		return resp
	}
	for i := range q.Topics {
		out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		out.Topic = q.Topics[i].Topic
		for _, p := range q.Topics[i].Partitions {
			po := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			po.Partition = p.Partition
			a := reassign{h: h, topic: out.Topic, index: p.Partition, replicas: p.Replicas, keepFactor: q.Version >= 1 && !q.AllowReplicationFactorChange}
			po.ErrorCode, po.ErrorMessage = h.report(a.run(ctx))
			out.Partitions = append(out.Partitions, po)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// reassign is one partition's part of a request.
type reassign struct {
	h          *Handler
	topic      string
	index      int32
	replicas   []int32 // nil cancels the move
	keepFactor bool
}

// run plans and proposes the move, and retries if the metadata changed meanwhile. The plan is valid
// on its own image, so any rejection means that the image is stale. For example, a completed move
// changes the partition's id.
func (a *reassign) run(ctx context.Context) itemResult {
	for range planAttempts {
		image := a.h.opts.Metadata.Image()
		cmds, res := a.plan(image)
		if res.err != nil || len(cmds) == 0 {
			return res
		}
		last := len(cmds) - 1
		if d := metafsm.Decide(image, cmds[last], cmds[:last]...); d.Code != 0 {
			return fromResult(&d)
		}
		done := true
		for i := 0; i < len(cmds) && done; i++ {
			out, err := a.h.opts.Metadata.Propose(ctx, cmds[i])
			if err != nil {
				return fromError(err)
			}
			done = out.Code == 0
		}
		if done {
			return itemResult{}
		}
	}
	return rejection(kerr.RequestTimedOut, "The cluster metadata changed repeatedly during the request. Retry.")
}

// plan returns the commands that move the partition to the requested replicas.
func (a *reassign) plan(image *metafsm.Image) ([]metafsm.Command, itemResult) {
	t := image.Topic(a.topic)
	if t == nil || a.index < 0 || int(a.index) >= len(t.Partitions) {
		return nil, rejection(kerr.UnknownTopicOrPartition, "Partition %d of topic '%s' does not exist.", a.index, a.topic)
	}
	p := t.Partitions[a.index]
	m := image.Move(p.ID)
	if a.replicas == nil {
		if m == nil {
			return nil, rejection(kerr.NoReassignmentInProgress, "Partition %d of topic '%s' is not being reassigned.", a.index, a.topic)
		}
		return []metafsm.Command{&metafsm.CancelMove{Partition: p.ID, NewID: m.NewID}}, itemResult{}
	}
	if has := image.Shard(p.Shard).Voters(); a.keepFactor && len(a.replicas) != has {
		return nil, rejection(kerr.InvalidReplicationFactor, "The replication factor is changed from %d to %d.", has, len(a.replicas))
	}
	plan, err := placement.NewPlanner(image, a.h.opts.Config.Placement).Reassign(t, p, a.replicas)
	if err != nil {
		return nil, placementError(err)
	}
	cmds := commandsOf(plan.NewShards)
	to := plan.Shards[0]
	if m != nil && m.To != to {
		cmds = append(cmds, &metafsm.CancelMove{Partition: p.ID, NewID: m.NewID})
	}
	if to != p.Shard && (m == nil || m.To != to) {
		cmds = append(cmds, &metafsm.BeginMove{Partition: p.ID, To: to, EpochBase: p.EpochBase}) // raised when it is sealed
	}
	return cmds, itemResult{}
}

func failAlterPartitionAssignments(q *kmsg.AlterPartitionAssignmentsRequest, code int16) kmsg.Response {
	resp := failTopLevel(q, code).(*kmsg.AlterPartitionAssignmentsResponse)
	for _, t := range q.Topics {
		out := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: p.Partition, ErrorCode: code, ErrorMessage: messageOf(code)})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func auditAlterPartitionAssignments(d *audit.Details, q *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse) {
	d.TopLevel = resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			d.SetResult(audit.Target{Name: t.Topic, Index: p.Partition}, p.ErrorCode)
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			how := fmt.Sprint("move to nodes ", p.Replicas)
			if p.Replicas == nil {
				how = "cancel the move"
			}
			d.Add(d.Code(audit.Target{Name: t.Topic, Index: p.Partition}), "%s/%d: %s", audit.Truncate(t.Topic), p.Partition, how)
		}
	}
}
