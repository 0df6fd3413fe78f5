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

// deletion is one item of a DeleteTopics request.
type deletion struct {
	kmsg.DeleteTopicsRequestTopic

	// topic is what the item resolved to, nil if there is no such topic. Only this topic is
	// authorized and deleted.
	topic *metafsm.Topic
}

// deleteTopics serves DeleteTopics.
//
// Behavior: each item is resolved once, on a confirmed image, and deleted by id. A topic that is
// created or recreated during the request is not deleted. Neither is a topic that the request
// names twice, even if once by name and once by id.
//
// Version notes: v5 adds error messages, v6 deletes by id as well.
func (h *Handler) deleteTopics(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DeleteTopicsRequest)
	resp := q.ResponseKind().(*kmsg.DeleteTopicsResponse)
	ctx, cancel := within(r, q.TimeoutMillis)
	defer cancel()
	unconfirmed := h.opts.Metadata.Confirm(ctx)
	image := h.opts.Metadata.Image()
	a := h.permissionsOf(r)
	allowed, denied := splitIf(resolveDeletions(image, q), a.mayDelete)
	for i := range denied {
		resp.Topics = append(resp.Topics, h.deniedDeletion(&a, &denied[i]))
	}
	named := countByKey(allowed, (*deletion).key)
	for _, d := range dedupe(allowed, (*deletion).key) {
		out := kmsg.NewDeleteTopicsResponseTopic()
		out.Topic, out.TopicID = d.Topic, d.TopicID
		res := rejection(kerr.InvalidRequest, "Duplicate topic name or id.")
		if named[d.key()] == 1 {
			res = h.mutate(r, "", deleteTopicsThrottledFrom, false, func() itemResult { return h.deleteTopic(ctx, &d, unconfirmed) })
		}
		out.ErrorCode, out.ErrorMessage = h.report(res)
		if res.topic != nil {
			out.Topic, out.TopicID = new(res.topic.Name), res.topic.ID
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// resolveDeletions looks up the items of a request: by name if there is one, else by id.
func resolveDeletions(image *metafsm.Image, q *kmsg.DeleteTopicsRequest) []deletion {
	items := q.Topics
	for i := range q.TopicNames {
		items = append(items, kmsg.DeleteTopicsRequestTopic{Topic: &q.TopicNames[i]})
	}
	out := make([]deletion, len(items))
	for i, item := range items {
		if item.Topic != nil {
			out[i] = deletion{item, image.Topic(*item.Topic)}
		} else {
			out[i] = deletion{item, image.TopicByID(item.TopicID)}
		}
	}
	return out
}

// key identifies the topic that an item refers to: by id if it exists.
func (d *deletion) key() topicKey {
	switch {
	case d.topic != nil:
		return topicKey{id: d.topic.ID}
	case d.Topic != nil:
		return topicKey{name: *d.Topic}
	}
	return topicKey{id: d.TopicID}
}

// mayDelete reports whether the client may delete the resolved topic or, if there is none, may
// learn that. As in Kafka, this takes DESCRIBE for a name and no permission for an id.
func (a *permissions) mayDelete(d *deletion) bool {
	if a.sees(toDelete, theCluster, authz.ClusterName) {
		return true
	}
	if d.Topic != nil && !a.may(toDescribe, aTopic, *d.Topic) {
		return false
	}
	return d.topic == nil || a.may(toDelete, aTopic, d.topic.Name)
}

// deniedDeletion is the response to a denied item. The name of an id requires DESCRIBE.
func (h *Handler) deniedDeletion(a *permissions, d *deletion) kmsg.DeleteTopicsResponseTopic {
	out := kmsg.NewDeleteTopicsResponseTopic()
	out.Topic, out.TopicID = d.Topic, d.TopicID
	if d.Topic == nil && a.sees(toDescribe, aTopic, d.topic.Name) {
		out.Topic = new(d.topic.Name)
	}
	out.ErrorCode, out.ErrorMessage = h.count(kerr.TopicAuthorizationFailed), new(topicDenied)
	return out
}

// deleteTopic deletes an authorized item. unconfirmed is the error of confirming the image that
// it was resolved on.
func (h *Handler) deleteTopic(ctx context.Context, d *deletion, unconfirmed error) itemResult {
	byName, byID := d.Topic != nil, d.TopicID != (metafsm.TopicID{})
	switch {
	case byName && byID:
		return rejection(kerr.InvalidRequest, "You may not specify both topic name and topic id.")
	case !byName && !byID:
		return rejection(kerr.InvalidRequest, "Neither topic name nor id were specified.")
	case byName && h.isInternal(*d.Topic), d.topic != nil && h.isInternal(d.topic.Name):
		res := rejection(kerr.InvalidTopicException, "Internal topics cannot be deleted.")
		res.topic = d.byID()
		return res
	case unconfirmed != nil:
		return itemResult{err: codeOf(unconfirmed), message: unconfirmed.Error(), topic: d.byID()}
	case d.topic == nil:
		return d.unknown()
	}
	cmd := &metafsm.DeleteTopic{ID: d.topic.ID, Terms: metafsm.TermsOf(h.opts.Metadata.Image(), h.opts.Leaders.Terms())}
	out, err := h.opts.Metadata.Propose(ctx, cmd)
	switch {
	case err != nil:
		return itemResult{err: codeOf(err), message: err.Error(), topic: d.byID()}
	case out.Code == kerr.UnknownTopicID.Code: // another request deleted it first
		return d.unknown()
	}
	return fromResult(&out)
}

// byID returns the topic if the item has its id. Error responses then include its name.
func (d *deletion) byID() *metafsm.Topic {
	if d.Topic != nil {
		return nil
	}
	return d.topic
}

// unknown is the result for a topic that does not exist.
func (d *deletion) unknown() itemResult {
	if d.Topic != nil {
		return rejection(kerr.UnknownTopicOrPartition, "The topic '%.300s' does not exist.", *d.Topic)
	}
	return rejection(kerr.UnknownTopicID, "No topic has this id.")
}

func auditDeleteTopics(d *audit.Details, _ *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
	for _, t := range resp.Topics {
		d.Add(t.ErrorCode, "%s", d.Topic(orElse(t.Topic, ""), t.TopicID))
	}
}
