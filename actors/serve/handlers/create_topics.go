package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// createTopics serves CreateTopics.
//
// Version notes: v4 accepts -1 for partitions and replication factor, v5 returns the topic's size
// and configuration, v7 its id.
func (h *Handler) createTopics(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.CreateTopicsRequest)
	resp := q.ResponseKind().(*kmsg.CreateTopicsResponse)
	ctx, cancel := within(r, q.TimeoutMillis)
	defer cancel()
	name := func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic }
	named := countByKey(q.Topics, name)
	q.Topics = dedupe(q.Topics, name)
	a := h.permissionsOf(r)
	anywhere := a.sees(toCreate, theCluster, authz.ClusterName)
	for i := range q.Topics {
		t := &q.Topics[i]
		out := kmsg.NewCreateTopicsResponseTopic()
		out.Topic = t.Topic
		res := rejection(kerr.InvalidRequest, "Duplicate topic name.")
		switch {
		case named[t.Topic] > 1:
		case !anywhere && !a.may(toCreate, aTopic, t.Topic):
			res = rejection(kerr.TopicAuthorizationFailed, "Authorization failed.")
		default:
			res = h.mutate(r, t.Topic, createTopicsThrottledFrom, q.ValidateOnly, func() itemResult { return h.createRequested(ctx, t, q.ValidateOnly) })
		}
		if out.ErrorCode, out.ErrorMessage = h.report(res); res.err != nil {
			out.NumPartitions, out.ReplicationFactor = -1, -1
		} else if out.TopicID = res.topic.ID; a.sees(toDescribeConfigs, aTopic, t.Topic) {
			out.NumPartitions, out.ReplicationFactor = int32(len(res.topic.Partitions)), res.topic.Factor
			out.Configs = createdConfigs(h.opts.Metadata.Image().Defaults(), res.topic)
		} else {
			out.NumPartitions, out.ReplicationFactor = -1, -1
			out.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (h *Handler) createRequested(ctx context.Context, t *kmsg.CreateTopicsRequestTopic, validateOnly bool) itemResult {
	spec := topicSpec{name: t.Topic, partitions: t.NumPartitions, factor: t.ReplicationFactor, configs: map[string]*string{}}
	if h.isInternal(t.Topic) && h.opts.Metadata.Image().Topic(t.Topic) == nil {
		return rejection(kerr.InvalidTopicException, "Topic '%s' is internal. The cluster creates it automatically.", t.Topic)
	}
	if len(t.ReplicaAssignment) > 0 {
		var res itemResult
		if spec.assignment, res = manualAssignment(t.ReplicaAssignment); res.err != nil {
			return res
		}
	}
	for i := range t.Configs {
		c := &t.Configs[i]
		if c.Value == nil {
			return rejection(kerr.InvalidConfig, "Null value not supported for topic configs: %s", c.Name)
		}
		spec.configs[c.Name] = c.Value
	}
	return h.createTopic(ctx, &spec, validateOnly)
}

func manualAssignment(in []kmsg.CreateTopicsRequestTopicReplicaAssignment) ([][]int32, itemResult) {
	out := make([][]int32, len(in))
	for _, a := range in {
		if a.Partition < 0 || int(a.Partition) >= len(in) || out[a.Partition] != nil || len(a.Replicas) == 0 {
			return nil, rejection(kerr.InvalidReplicaAssignment, "Partitions must be a consecutive 0-based integer sequence, each once and with replicas.")
		}
		out[a.Partition] = a.Replicas
	}
	for _, a := range out {
		if len(a) != len(out[0]) {
			return nil, rejection(kerr.InvalidReplicaAssignment, "All partitions should have the same number of replicas.")
		}
	}
	return out, itemResult{}
}

func createdConfigs(d *metafsm.Defaults, t *metafsm.Topic) []kmsg.CreateTopicsResponseTopicConfig {
	var out []kmsg.CreateTopicsResponseTopicConfig
	for _, row := range describeTopicConfig(d, t, nil) {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.Source = row.Name, row.Value, int8(row.Source)
		out = append(out, c)
	}
	return out
}

func auditCreateTopics(d *audit.Details, q *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	d.ValidateOnly = q.ValidateOnly
	for _, t := range resp.Topics {
		d.SetResult(audit.Target{Name: t.Topic}, t.ErrorCode)
	}
	for _, t := range q.Topics {
		code := d.Code(audit.Target{Name: t.Topic})
		d.Add(code, "%s", t.Topic)
		for _, c := range t.Configs {
			d.Setting(code, kmsg.ConfigResourceTypeTopic, t.Topic, "set", c.Name, c.Value)
		}
	}
}
