package handlers

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// prepareJoinGroup releases the request's frame, because members wait for each other.
func (*Handler) prepareJoinGroup(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.JoinGroupRequest)
	for i := range q.Protocols {
		q.Protocols[i].Metadata = bytes.Clone(q.Protocols[i].Metadata)
	}
	r.DropFrame()
	return nil
}

func (*Handler) authorizeJoinGroup(a *permissions, q *kmsg.JoinGroupRequest) restricted {
	return a.requireMember(q.Group, q)
}

// joinTimeLimit allows for the wait for the other members.
func joinTimeLimit(req kmsg.Request) time.Duration {
	q := req.(*kmsg.JoinGroupRequest)
	return requestTimeout + time.Duration(max(q.SessionTimeoutMillis, q.RebalanceTimeoutMillis, 0))*time.Millisecond
}
