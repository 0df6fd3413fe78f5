package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
)

// createPartitions serves CreatePartitions.
func (h *Handler) createPartitions(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.CreatePartitionsRequest)
	resp := q.ResponseKind().(*kmsg.CreatePartitionsResponse)
	ctx, cancel := within(r, q.TimeoutMillis)
	defer cancel()
	name := func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic }
	named := countByKey(q.Topics, name)
	q.Topics = dedupe(q.Topics, name)
	a := h.permissionsOf(r)
	for i := range q.Topics {
		t := &q.Topics[i]
		var manual [][]int32
		if t.Assignment != nil {
			manual = [][]int32{} // an empty assignment differs from a null one
		}
		for j := range t.Assignment {
			manual = append(manual, t.Assignment[j].Replicas)
		}
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic = t.Topic
		res := rejection(kerr.InvalidRequest, "Duplicate topic name.")
		switch {
		case named[t.Topic] > 1:
		case !a.may(toAlter, aTopic, t.Topic):
			res = rejection(kerr.TopicAuthorizationFailed, topicDenied)
		default:
			res = h.mutate(r, t.Topic, createPartitionsThrottledFrom, q.ValidateOnly, func() itemResult {
				return h.growTopic(ctx, t.Topic, t.Count, manual, q.ValidateOnly)
			})
		}
		out.ErrorCode, out.ErrorMessage = h.report(res)
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// growTopic adds partitions until the topic has count of them.
func (h *Handler) growTopic(ctx context.Context, name string, count int32, manual [][]int32, validateOnly bool) itemResult {
	return h.change(ctx, validateOnly, func(image *metafsm.Image) (metafsm.Command, []metafsm.CreateShard, itemResult) {
		t := image.Topic(name)
		switch {
		case t == nil:
			return nil, nil, rejection(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", name)
		case t.Internal:
			return nil, nil, rejection(kerr.InvalidPartitions, "The partition count of internal topics cannot be changed.")
		}
		plan, err := placement.NewPlanner(image, h.opts.Config.Placement).Grow(t, int(count), manual)
		if err != nil {
			return nil, nil, placementError(err)
		}
		return &metafsm.CreatePartitions{
			Topic: name, Count: count, Shards: plan.Shards, Terms: metafsm.TermsOf(image, h.opts.Leaders.Terms()),
		}, plan.NewShards, itemResult{}
	})
}

func auditCreatePartitions(d *audit.Details, q *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	d.ValidateOnly = q.ValidateOnly
	for _, t := range resp.Topics {
		d.SetResult(audit.Target{Name: t.Topic}, t.ErrorCode)
	}
	for _, t := range q.Topics {
		d.Add(d.Code(audit.Target{Name: t.Topic}), "%s to %d partitions", t.Topic, t.Count)
	}
}
