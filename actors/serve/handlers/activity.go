package handlers

import (
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/health/why"
	"chronik/actors/serve/notes"
	"chronik/cluster/authz"
	"chronik/cluster/quota"
	"chronik/protocol"
	"chronik/wal/partlog"
)

// activity is what the handlers note for "chronik why".
type activity struct {
	fetches notes.Fetches
	denials notes.Accesses
	// lookups are the allowed requests for a group's coordinator. They link a client to a group that
	// it fails to join.
	lookups notes.Accesses
}

// Activity returns what the clients of a group may have done on this node.
func (h *Handler) Activity(q *why.Query) (out why.Activity) {
	now := time.Now()
	h.activity.fetches.Report(q, now, &out)
	for _, l := range h.activity.lookups.Recent(now) {
		if l.Name == q.Group {
			out.Seekers = append(out.Seekers, l.Client)
		}
	}
	out.Throttles = h.throttles(q)
	authorizer, rules := h.authorizer(), h.opts.Metadata.Image().ACLs()
	for _, d := range h.activity.denials.Recent(now) {
		client := authz.Client{User: d.User}
		client.Host, _ = netip.ParseAddr(d.Client.Host)
		if (d.Type == aTopic || d.Name == q.Group) && !authorizer.Allowed(rules, client, d.Type, d.Name).Has(d.Operation) {
			d.ByDenyACL = authorizer.Denies(rules, client, d.Operation, d.Type, d.Name)
			out.Denials = append(out.Denials, d)
		}
	}
	return out
}

// throttles returns the throttling of a query's clients by the quotas that slow a consumer.
func (h *Handler) throttles(q *why.Query) (out []why.Throttle) {
	if h.opts.Quotas == nil {
		return nil
	}
	ids := make(map[string]bool)
	for _, c := range q.Clients {
		ids[c.ID] = true
	}
	for _, t := range h.opts.Quotas.Throttled() {
		id := why.ClientOf(t.ClientID, "").ID
		if (t.Key == quota.ConsumerByteRate || t.Key == quota.RequestPercentage) && (len(ids) == 0 || ids[id]) {
			out = append(out, why.Throttle{ClientID: id, User: t.User, Key: t.Key.String(), Entity: t.Entity.String(), Limit: t.Limit, Share: t.Share})
		}
	}
	return out
}

// noteDenial notes a denial that a consumer can receive. Requests that only inspect are left out.
func (a *permissions) noteDenial(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	switch a.api.Key {
	case protocol.DescribeGroups, protocol.ConsumerGroupDescribe, protocol.DescribeProducers, protocol.DescribeTopicPartitions, protocol.OffsetDelete:
	default:
		if (op == toRead || op == toDescribe) && (kind == aTopic || kind == aGroup) {
			a.note(&a.h.activity.denials, op, kind, name)
		}
	}
}

func (a *permissions) note(ring *notes.Accesses, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	client := why.ClientOf(a.clientID, a.client.Host.String())
	ring.Add(why.Access{Client: client, User: a.client.User, Operation: op, Type: kind, Name: name}, a.api.Key.String(), time.Now())
}

// note notes the outcome of a partition that delivered records, is blocked by a transaction or has
// lost the requested offset. Idle partitions cost nothing.
func (c *fetchCall) note(p *sessionPartition, out *protocol.FetchPartitionResponse, read *partlog.Read, now time.Time) {
	switch committed := c.req.IsolationLevel == readCommitted; {
	case read.Bytes > 0:
		c.reader().Read(p.handle.ID, p.offset, read.Next, committed, now)
	case out.ErrorCode == kerr.OffsetOutOfRange.Code:
		if p.handle == nil || p.offset < 0 {
			return
		}
		if l := p.handle.Log(); l != nil && p.offset < l.View().LogStart() {
			c.reader().Overtaken(p.handle.ID, p.offset, l.View().LogStart(), now)
		}
	case committed && out.LastStableOffset < out.HighWatermark && p.offset >= out.LastStableOffset:
		c.reader().Read(p.handle.ID, p.offset, p.offset, true, now)
	}
}

func (c *fetchCall) reader() *notes.Reader {
	l := localOf(c.r.Conn)
	if l.reader == nil {
		client := clientOf(c.r)
		l.reader = c.h.activity.fetches.Open(c.r.Conn.Context(), why.ClientOf(client.ID, client.Host), c.r.Conn.User())
	}
	return l.reader
}
