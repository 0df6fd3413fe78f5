package handlers

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
)

// Types of coordinators. There is another one for share groups.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
)

// CoordinatorTopic is the internal topic of a kind of coordinator. The first FindCoordinator
// request for that kind creates it.
type CoordinatorTopic struct {
	Name       string
	Partitions int32
}

// findCoordinator serves FindCoordinator for groups and transactions. Like Metadata, it waits for a
// leader election in progress, because clients quickly give up on a dead coordinator.
//
// Version notes: v4 batches keys (KIP-699).
func (h *Handler) findCoordinator(r *conn.Request, req kmsg.Request) {
	q := req.(*kmsg.FindCoordinatorRequest)
	keys := dedupe(q.CoordinatorKeys, itself)
	if q.Version < 4 {
		keys = []string{q.CoordinatorKey}
	}
	a := h.permissionsOf(r)
	keys, hidden := splitIf(keys, func(key *string) bool { return a.mayFind(q.CoordinatorType, *key) })
	unsettled := func() bool {
		image := h.opts.Metadata.Image()
		t := image.Topic(h.opts.Config.CoordinatorTopics[q.CoordinatorType].Name)
		return t != nil && slices.ContainsFunc(keys, func(key string) bool { return h.settling(image, coordinatorPartition(t, key)) })
	}
	h.settled(r, unsettled, func() { h.respond(r, h.coordinators(r, q, keys, hidden)) })
}

// mayFind reports whether the client may look up a coordinator. Other types than groups and
// transactions require CLUSTER_ACTION, like Kafka's share coordinator.
func (a *permissions) mayFind(kind int8, key string) bool {
	switch kind {
	case groupCoordinator:
		allowed := a.may(toDescribe, aGroup, key)
		if allowed && a.h != nil {
			a.note(&a.h.activity.lookups, toDescribe, aGroup, key)
		}
		return allowed
	case transactionCoordinator:
		return a.may(toDescribe, aTransaction, key)
	}
	return a.mayToCluster(toActForCluster)
}

// hiddenCoordinator returns the authorization error for a key.
func (h *Handler) hiddenCoordinator(kind int8, key string) kmsg.FindCoordinatorResponseCoordinator {
	e := kerr.ClusterAuthorizationFailed
	switch kind {
	case groupCoordinator:
		e = kerr.GroupAuthorizationFailed
	case transactionCoordinator:
		e = kerr.TransactionalIDAuthorizationFailed
	}
	return h.noCoordinator(key, e, "%s", e.Description)
}

// coordinatorPartition returns the partition that holds the state of a group or of a
// transactional id.
func coordinatorPartition(t *metafsm.Topic, key string) *metafsm.Partition {
	return &t.Partitions[groupfsm.PartitionFor(key, int32(len(t.Partitions)))]
}

func (h *Handler) coordinators(r *conn.Request, q *kmsg.FindCoordinatorRequest, keys, hidden []string) *kmsg.FindCoordinatorResponse {
	resp := q.ResponseKind().(*kmsg.FindCoordinatorResponse)
	ctx, cancel := context.WithTimeout(r.Conn.Context(), requestTimeout) // not always on the connection's goroutine
	defer cancel()
	for _, key := range keys {
		resp.Coordinators = append(resp.Coordinators, h.coordinatorOf(ctx, r, key, q.CoordinatorType))
	}
	for _, key := range hidden {
		resp.Coordinators = append(resp.Coordinators, h.hiddenCoordinator(q.CoordinatorType, key))
	}
	if q.Version < 4 {
		c := &resp.Coordinators[0]
		resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
		resp.Coordinators = nil
	}
	return resp
}

// coordinatorOf finds the node that coordinates a group or transactional id. It creates the
// coordinators' topic on first use.
func (h *Handler) coordinatorOf(ctx context.Context, r *conn.Request, key string, kind int8) kmsg.FindCoordinatorResponseCoordinator {
	if kind == transactionCoordinator && !h.transactional() {
		// With other codes, some clients retry indefinitely or hide the message.
		return h.noCoordinator(key, kerr.ClusterAuthorizationFailed, noTransactions)
	}
	topic, known := h.opts.Config.CoordinatorTopics[kind]
	name := topic.Name
	if !known || key == "" && kind == transactionCoordinator {
		return h.noCoordinator(key, kerr.InvalidRequest, "Coordinator type %d or key '%s' is not supported.", kind, key)
	}
	image := h.opts.Metadata.Image()
	t := image.Topic(name)
	if t == nil {
		spec := &topicSpec{
			name: name, partitions: topic.Partitions, factor: -1, internal: true,
			configs: map[string]*string{"cleanup.policy": new("compact"), "compression.type": new("producer"), "segment.bytes": new("16777216")},
		}
		res := h.createTopic(ctx, spec, false)
		h.opts.Audit.AutoCreated(r, name, res.err)
		if res.err != nil && res.err != kerr.TopicAlreadyExists {
			return h.noCoordinator(key, kerr.CoordinatorNotAvailable, "%s", res.message)
		}
		image = h.opts.Metadata.Image()
		t = image.Topic(name)
	}
	if t == nil {
		return h.noCoordinator(key, kerr.CoordinatorNotAvailable, "Topic %s is still being created.", name)
	}
	p := coordinatorPartition(t, key)
	node, _ := h.leaderOf(image, p)
	if node < 0 {
		return h.noCoordinator(key, kerr.CoordinatorNotAvailable, "Partition %d of %s has no leader.", p.Index, name)
	}
	listener := r.Conn.Listener()
	host, port, ok := listenerOf(image.Broker(node), listener)
	if !ok {
		return h.noCoordinator(key, kerr.CoordinatorNotAvailable, "The coordinator, broker %d, has no listener %s.", node, listener)
	}
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Host, c.Port = key, node, host, port
	return c
}

// noCoordinator returns the error response for a key.
func (h *Handler) noCoordinator(key string, e *kerr.Error, format string, args ...any) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port = key, -1, -1
	c.ErrorCode, c.ErrorMessage = h.report(rejection(e, format, args...))
	return c
}
