package handlers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
)

// checkTopic authorizes an operation on a topic that a request names by id or by name, and
// returns nil if it is allowed. ACLs match names and an id never changes its name, so the decision
// holds for later images too. An id that the image lacks cannot be authorized. It is rejected
// here, because the next lookup might find it.
func (a *permissions) checkTopic(image *metafsm.Image, op kmsg.ACLOperation, byID bool, name string, id metafsm.TopicID) *kerr.Error {
	if a.unrestricted {
		return nil
	}
	if byID {
		t := image.TopicByID(id)
		if t == nil {
			return kerr.UnknownTopicID
		}
		name = t.Name
	}
	if !a.may(op, aTopic, name) {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}

// topicChecker authorizes the topics of one request to a group coordinator.
type topicChecker struct {
	metadata  Metadata
	a         *permissions
	op        kmsg.ACLOperation
	byID      bool
	image     *metafsm.Image
	confirmed bool
}

func (h *Handler) newTopicChecker(a *permissions, op kmsg.ACLOperation, byID bool) *topicChecker {
	return &topicChecker{metadata: h.opts.Metadata, a: a, op: op, byID: byID, image: h.opts.Metadata.Image()}
}

// catchUpLimit bounds the wait for current metadata. It delays the connection's next requests.
const catchUpLimit = time.Second

// check is checkTopic. At the first unknown id it lets this node's metadata catch up, as the
// coordinator would: the client may have the id of a new topic from another node.
func (c *topicChecker) check(name string, id metafsm.TopicID) *kerr.Error {
	if c.byID && !c.confirmed && c.image.TopicByID(id) == nil {
		c.confirmed = true
		ctx, cancel := context.WithTimeout(c.a.conn.Context(), catchUpLimit)
		defer cancel()
		if c.metadata.Confirm(ctx) == nil { // else the id stays unknown, which clients retry
			c.image = c.metadata.Image()
		}
	}
	return c.a.checkTopic(c.image, c.op, c.byID, name, id)
}

// Versions from which requests name topics by id.
const (
	commitByIDFrom    = 10
	txnCommitByIDFrom = 6
	offsetsByIDFrom   = 10
)
