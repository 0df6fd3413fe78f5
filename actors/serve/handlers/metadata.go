package handlers

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// metadata serves Metadata.
//
// Version notes: an empty topic list means all topics in v0 and none from v1. v4 can forbid
// auto-creation, v5 adds offline replicas, v10 topic ids, v12 lookup by topic id, v13 a top-level
// error code.
func (h *Handler) metadata(r *conn.Request, req kmsg.Request) {
	q := req.(*kmsg.MetadataRequest)
	if q.Topics != nil {
		q.Topics = dedupe(q.Topics, askedTopic)
	}
	if q.Version == 0 && len(q.Topics) == 0 {
		q.Topics = nil
	}
	a := h.permissionsOf(r)
	hidden, missing := h.authorizeMetadata(&a, q)
	if len(missing) > 0 {
		h.autoCreate(r, missing)
	}
	unsettled := func() bool { return h.unsettled(h.topicsOf(&a, q)) }
	h.settled(r, unsettled, func() {
		var t turn
		defer t.end()
		if h.isWide(&a, q) && t.take(r.Conn.Context(), h.turns) != nil {
			r.RespondNothing() // the client has disconnected
			return
		}
		h.respond(r, h.metadataResponse(r, &a, q, hidden))
	})
}

func mayCreate(q *kmsg.MetadataRequest) bool { return q.Version < 4 || q.AllowAutoTopicCreation }

// authorizeMetadata resolves the topics of a request on one image and removes those that the
// client may not describe, or would auto-create without permission. It returns their responses,
// which do not reveal whether a name exists, and the only names that may be auto-created.
//
// An unknown id cannot be authorized, so it is removed too: a later image might have it.
func (h *Handler) authorizeMetadata(a *permissions, q *kmsg.MetadataRequest) (hidden []kmsg.MetadataResponseTopic, missing []string) {
	image := h.opts.Metadata.Image()
	creates := image.Defaults().AutoCreateTopics.Or(h.opts.Config.AutoCreateTopics) && mayCreate(q)
	q.Topics, _ = splitIf(q.Topics, func(t *kmsg.MetadataRequestTopic) bool {
		name := orElse(t.Topic, "")
		byID := t.TopicID != (metafsm.TopicID{})
		e := a.checkTopic(image, toDescribe, byID, name, t.TopicID)
		if e == nil && creates && !byID && t.Topic != nil && image.Topic(name) == nil {
			if a.sees(toCreate, theCluster, authz.ClusterName) || a.may(toCreate, aTopic, name) {
				missing = append(missing, name)
			} else {
				e = kerr.TopicAuthorizationFailed
			}
		}
		if e != nil {
			hidden = append(hidden, errorTopic(t, h.count(e)))
		}
		return e == nil
	})
	return hidden, missing
}

// isWide reports whether a request covers at least wideFrom partitions.
func (h *Handler) isWide(a *permissions, q *kmsg.MetadataRequest) bool {
	n := 0
	for t := range h.topicsOf(a, q) {
		if n += len(t.Partitions); n >= wideFrom {
			return true
		}
	}
	return false
}

// topicKey identifies a topic in a request.
type topicKey struct {
	name string
	id   metafsm.TopicID
}

func askedTopic(t *kmsg.MetadataRequestTopic) topicKey {
	return topicKey{orElse(t.Topic, ""), t.TopicID}
}

// topicsOf returns the requested topics that exist. A null list means all topics that the client
// may describe.
func (h *Handler) topicsOf(a *permissions, q *kmsg.MetadataRequest) func(yield func(*metafsm.Topic) bool) {
	image := h.opts.Metadata.Image()
	if q.Topics == nil {
		return func(yield func(*metafsm.Topic) bool) {
			for t := range image.Topics() {
				if a.sees(toDescribe, aTopic, t.Name) && !yield(t) {
					return
				}
			}
		}
	}
	return func(yield func(*metafsm.Topic) bool) {
		for i := range q.Topics {
			t := image.TopicByID(q.Topics[i].TopicID)
			if q.Topics[i].Topic != nil && q.Topics[i].TopicID == (metafsm.TopicID{}) {
				t = image.Topic(*q.Topics[i].Topic)
			}
			if t != nil && !yield(t) {
				return
			}
		}
	}
}

func (h *Handler) metadataResponse(r *conn.Request, a *permissions, q *kmsg.MetadataRequest, hidden []kmsg.MetadataResponseTopic) kmsg.Response {
	resp := q.ResponseKind().(*kmsg.MetadataResponse)
	resp.AuthorizedOperations = a.authorized(q.IncludeClusterAuthorizedOperations, theCluster, authz.ClusterName)
	image := h.opts.Metadata.Image()
	d := h.newDescriber(image)
	if q.Topics == nil {
		for t := range h.topicsOf(a, q) {
			resp.Topics = append(resp.Topics, d.topic(t))
		}
	} else {
		for i := range q.Topics {
			resp.Topics = append(resp.Topics, d.topicOrError(&q.Topics[i]))
		}
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.ErrorCode == 0 {
			t.AuthorizedOperations = a.authorized(q.IncludeTopicAuthorizedOperations, aTopic, *t.Topic)
		}
	}
	resp.Topics = append(resp.Topics, hidden...)
	h.describeBrokers(image, r.Conn.Listener(), resp)
	return resp
}

// autoCreateTimeout bounds the wait for auto-created topics, which also delays the connection's
// later requests.
const autoCreateTimeout = 5 * time.Second

// autoCreate creates topics that the client is authorized to create, and waits until they can be
// used. A topic whose creation fails is reported as unknown, and the client retries.
func (h *Handler) autoCreate(r *conn.Request, names []string) {
	ctx, cancel := within(r, int32(autoCreateTimeout.Milliseconds()))
	defer cancel()
	image := h.opts.Metadata.Image()
	for _, name := range names {
		if ctx.Err() != nil {
			return
		}
		if image.Topic(name) != nil || metafsm.CheckTopicName(name) != "" || h.isInternal(name) {
			continue
		}
		spec := topicSpec{name: name, partitions: -1, factor: -1}
		res := h.mutate(r, name, 0, false, func() itemResult { return h.createTopic(ctx, &spec, false) })
		h.opts.Audit.AutoCreated(r, name, res.err)
		if res.err == nil {
			r.Conn.Logger().Info().Str("topic", name).Msg("topic auto-created")
		}
	}
}

func (d *describer) topicOrError(q *kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	h, image := d.h, d.image
	if q.TopicID != (metafsm.TopicID{}) {
		if t := image.TopicByID(q.TopicID); t != nil {
			return d.topic(t)
		}
		return errorTopic(q, h.count(kerr.UnknownTopicID))
	}
	name := orElse(q.Topic, "")
	if t := image.Topic(name); t != nil {
		return d.topic(t)
	}
	if metafsm.CheckTopicName(name) != "" {
		return errorTopic(q, h.count(kerr.InvalidTopicException))
	}
	return errorTopic(q, h.count(kerr.UnknownTopicOrPartition))
}

func errorTopic(q *kmsg.MetadataRequestTopic, code int16) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode, t.Topic, t.TopicID = code, q.Topic, q.TopicID
	t.AuthorizedOperations = noAuthorizedOperations
	return t
}

func (d *describer) topic(t *metafsm.Topic) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = new(t.Name), t.ID, t.Internal
	out.Partitions = make([]kmsg.MetadataResponseTopicPartition, 0, len(t.Partitions))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		mp := kmsg.NewMetadataResponseTopicPartition()
		mp.Partition = p.Index
		leader, epoch := d.h.leaderOf(d.image, p)
		mp.Leader, mp.LeaderEpoch = leader, epoch
		if leader < 0 {
			mp.ErrorCode = kerr.LeaderNotAvailable.Code
		}
		s := d.shard(p.Shard)
		mp.Replicas, mp.ISR, mp.OfflineReplicas = d.replicasOf(s, p)
		out.Partitions = append(out.Partitions, mp)
	}
	return out
}

// describeBrokers lists the brokers on a listener that are not fenced, plus fenced ones that lead a
// partition in the response. A broker that only this node cannot reach stays listed: this node may
// be the one that is cut off, and clients contact only listed brokers.
func (h *Handler) describeBrokers(image *metafsm.Image, listener string, resp *kmsg.MetadataResponse) {
	leads := make(map[int32]bool)
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			leads[resp.Topics[i].Partitions[j].Leader] = true
		}
	}
	resp.ClusterID = new(image.ClusterID())
	resp.ControllerID = h.controller()
	for _, b := range image.Brokers() {
		host, port, ok := listenerOf(b, listener)
		if b.Fenced && !leads[b.ID] || !ok {
			continue
		}
		mb := kmsg.NewMetadataResponseBroker()
		mb.NodeID, mb.Host, mb.Port = b.ID, host, port
		if b.Rack != "" {
			mb.Rack = new(b.Rack)
		}
		resp.Brokers = append(resp.Brokers, mb)
	}
}

// controller returns the broker id to report as the controller. Any node can forward changes, so
// this node names itself if it knows no other. Clients wait for a controller even before they only
// read.
func (h *Handler) controller() int32 {
	if id := h.opts.Controller(); id >= 0 {
		return id
	}
	return h.opts.Config.BrokerID
}

// listenerOf returns a broker's address on the named listener; b may be nil.
func listenerOf(b *metafsm.Broker, name string) (host string, port int32, ok bool) {
	if b == nil {
		return "", 0, false
	}
	for _, l := range b.Listeners {
		if l.Name == name {
			return l.Host, int32(l.Port), true
		}
	}
	return "", 0, false
}
