package handlers

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// metadata serves Metadata 0-13.
//
// Version notes: v0 has no null list, an empty one means all topics; from v1
// an empty list means none. v4 can forbid auto-creation, v5 adds replicas that
// are offline, v10 topic ids, v12 asks by topic id, v13 adds a top-level error
// code.
func (h *Handler) metadata(r *conn.Request, req kmsg.Request) {
	q := req.(*kmsg.MetadataRequest)
	if q.Topics != nil {
		q.Topics = once(q.Topics, askedTopic)
	}
	if q.Version == 0 && len(q.Topics) == 0 {
		q.Topics = nil
	}
	a := h.rightsOf(r)
	hidden, missing := h.restrictMetadata(&a, q)
	if len(missing) > 0 {
		h.autoCreate(r, missing)
	}
	unsettled := func() bool { return h.unsettled(h.topicsOf(&a, q)) }
	h.settled(r, unsettled, func() {
		var t turn
		defer t.end()
		if h.isWide(&a, q) && t.take(r.Conn.Context(), h.turns) != nil {
			r.RespondNothing() // nobody is there any more
			return
		}
		h.respond(r, h.metadataResponse(r, &a, q, hidden))
	})
}

func mayCreate(q *kmsg.MetadataRequest) bool { return q.Version < 4 || q.AllowAutoTopicCreation }

// restrictMetadata resolves the topics of a request on one image and removes those that the
// client may not describe, or would auto-create without permission. It returns their responses,
// which do not reveal whether a name exists, and the only names that may be auto-created.
//
// An unknown id cannot be authorized, so it is removed too: a later image might have it.
func (h *Handler) restrictMetadata(a *rights, q *kmsg.MetadataRequest) (hidden []kmsg.MetadataResponseTopic, missing []string) {
	image := h.opts.Metadata.Image()
	creates := h.opts.Config.AutoCreateTopics && mayCreate(q)
	q.Topics, _ = splitIf(q.Topics, func(t *kmsg.MetadataRequestTopic) bool {
		var name string
		if t.Topic != nil {
			name = *t.Topic
		}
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

// isWide tells if a request asks for many partitions.
func (h *Handler) isWide(a *rights, q *kmsg.MetadataRequest) bool {
	n := 0
	for t := range h.topicsOf(a, q) {
		if n += len(t.Partitions); n >= wideFrom {
			return true
		}
	}
	return false
}

// topicKey is what a request names a topic by.
type topicKey struct {
	name string
	id   metafsm.TopicID
}

func askedTopic(t *kmsg.MetadataRequestTopic) topicKey {
	if t.Topic == nil {
		return topicKey{id: t.TopicID}
	}
	return topicKey{*t.Topic, t.TopicID}
}

// topicsOf returns the topics that a request asks for and that exist. No list stands for all
// that the client may know.
func (h *Handler) topicsOf(a *rights, q *kmsg.MetadataRequest) func(yield func(*metafsm.Topic) bool) {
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

func (h *Handler) metadataResponse(r *conn.Request, a *rights, q *kmsg.MetadataRequest, hidden []kmsg.MetadataResponseTopic) kmsg.Response {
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

// autoCreateTimeout bounds how long a metadata request waits for topics that it makes:
// what comes behind it on the connection waits as well.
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
		if image.Topic(name) != nil || metafsm.CheckTopicName(name) != "" || isInternal(name) {
			continue
		}
		spec := topicSpec{name: name, partitions: -1, factor: -1}
		res := h.createTopic(ctx, &spec, false)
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
	name := ""
	if q.Topic != nil {
		name = *q.Topic
	}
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

// leaderOf returns the node that leads a partition and its leader epoch. The node is -1 if
// no leader is ready; then the epoch is that of the last one, so that clients do not take
// an older answer for a newer one, and -1 if none is known. A leader whose epoch has not
// started yet is no leader to clients (R7). Of a shard that is not hosted here, or whose
// replica here is cut off, the leader's announcement is told (R9). A new partition has a
// leader before the nodes have opened it: who comes too early is told to try again there.
func (h *Handler) leaderOf(image *metafsm.Image, p *metafsm.Partition) (node, epoch int32) {
	shard := image.Shard(p.Shard)
	if shard == nil {
		return -1, -1
	}
	hd := h.opts.Partitions.Get(p.ID)
	if hd == nil {
		if l, ok := h.opts.Leaders.Leader(p.Shard); ok {
			return l.NodeID, p.EpochBase + int32(l.Term)
		}
		return -1, -1
	}
	role := hd.Role.Load()
	newer := role.Term
	if role.Leader != 0 {
		newer++
	}
	if l, ok := h.opts.Leaders.Known(h.opts.Config.BrokerID, p.Shard, newer); ok {
		return l.NodeID, hd.EpochBase + int32(l.Term)
	}
	if role.Leader != 0 && (!role.Local || role.Ready) {
		for _, rep := range shard.Replicas {
			if rep.ReplicaID == role.Leader {
				return rep.NodeID, hd.LeaderEpoch(role)
			}
		}
	}
	if term := h.opts.Leaders.LastTerm(p.Shard); term != 0 {
		return -1, hd.EpochBase + int32(term)
	}
	return -1, -1
}

// describeBrokers lists the brokers that are not fenced as seen through a listener, and who
// leads though the controller may not reach it and has fenced it. Who is merely out of this
// node's reach stays: this one may be cut off, and clients ask only whom they were told of.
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

// controller returns the broker that clients shall ask as the controller. Every node passes
// changes on and tells what it knows, so this one does if no other is known: clients wait
// for a controller's name, also before they only read.
func (h *Handler) controller() int32 {
	if id := h.opts.Controller(); id >= 0 {
		return id
	}
	return h.opts.Config.BrokerID
}

// isAway tells if a broker is fenced or, while nobody leads the metadata who would do it, out
// of reach of this one.
func (h *Handler) isAway(b *metafsm.Broker) bool {
	self := h.opts.Config.BrokerID
	return b.Fenced || b.ID != self && h.opts.Controller() < 0 && !h.opts.Leaders.Reaches(self, b.ID)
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

// Types of endpoints in DescribeCluster (KIP-919).
const (
	endpointBroker     = 1
	endpointController = 2
)

// describeCluster serves DescribeCluster 0-2.
func (h *Handler) describeCluster(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.DescribeClusterRequest)
	resp := q.ResponseKind().(*kmsg.DescribeClusterResponse)
	image := h.opts.Metadata.Image()
	resp.EndpointType = endpointBroker
	if q.Version >= 1 && q.EndpointType != endpointBroker {
		// Controllers have no listener of their own: they are the brokers.
		e := kerr.UnsupportedEndpointType
		if q.EndpointType == endpointController {
			e = kerr.MismatchedEndpointType
		}
		resp.ErrorCode = h.count(e)
		resp.ErrorMessage = new("controllers have no endpoints of their own, ask for brokers")
		return resp, nil
	}
	resp.ClusterID, resp.ControllerID = image.ClusterID(), h.controller()
	a := h.rightsOf(r)
	resp.ClusterAuthorizedOperations = a.authorized(q.IncludeClusterAuthorizedOperations, theCluster, authz.ClusterName)
	for _, b := range image.Brokers() {
		host, port, ok := listenerOf(b, r.Conn.Listener())
		away := h.isAway(b)
		if !ok || b.Fenced && !q.IncludeFencedBrokers {
			continue
		}
		cb := kmsg.NewDescribeClusterResponseBroker()
		cb.NodeID, cb.Host, cb.Port, cb.IsFenced = b.ID, host, port, away
		if b.Rack != "" {
			cb.Rack = new(b.Rack)
		}
		resp.Brokers = append(resp.Brokers, cb)
	}
	return resp, nil
}

// deletedCheck is how often a wait for a partition to open looks if it still exists.
const deletedCheck = 250 * time.Millisecond

// waitOpen waits until the partitions are open as far as this node hosts them,
// are deleted again, or ctx ends.
func (h *Handler) waitOpen(ctx context.Context, partitions []metafsm.Partition) {
	image := h.opts.Metadata.Image()
	for i := range partitions {
		shard := image.Shard(partitions[i].Shard)
		if shard == nil {
			continue
		}
		if _, here := shard.Replica(h.opts.Config.BrokerID); !here {
			continue
		}
		for open := false; !open; {
			short, cancel := context.WithTimeout(ctx, deletedCheck)
			open = h.opts.Partitions.WaitOpen(short, partitions[i].ID)
			cancel()
			if _, _, exists := h.opts.Metadata.Image().Partition(partitions[i].ID); ctx.Err() != nil || !exists {
				return
			}
		}
	}
}

func hostOnly(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

func brokerName(id int32) string { return strconv.Itoa(int(id)) }
