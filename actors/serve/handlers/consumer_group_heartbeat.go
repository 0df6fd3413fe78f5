package handlers

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
)

// authorizeConsumerGroupHeartbeat denies the whole request if it names a topic that the client may not
// describe. The coordinator omits such topics from the matches of a regular expression.
func (*Handler) authorizeConsumerGroupHeartbeat(a *permissions, q *kmsg.ConsumerGroupHeartbeatRequest) restricted {
	rest := a.requireMember(q.Group, q)
	for i := 0; rest.answer == nil && i < len(q.SubscribedTopicNames); i++ {
		if !a.may(toDescribe, aTopic, q.SubscribedTopicNames[i]) {
			rest.answer = groupfsm.ErrorResponse(q, kerr.TopicAuthorizationFailed.Code)
		}
	}
	return rest
}

// requireMember is requireGroup for a request through which the coordinator may assign topics.
func (a *permissions) requireMember(group string, req kmsg.Request) restricted {
	rest := a.requireGroup(toRead, group, req)
	rest.mayDescribe = func(topic string) bool { return a.sees(toDescribe, aTopic, topic) }
	return rest
}

// failConsumerProtocol is groupfsm.ErrorResponse with an explanation for a feature level that is too low.
func failConsumerProtocol(req kmsg.Request, code int16) kmsg.Response {
	resp := groupfsm.ErrorResponse(req, code)
	if code != kerr.UnsupportedVersion.Code {
		return resp
	}
	message := fmt.Sprintf("The consumer group protocol requires feature level %d. Run chronik cluster features upgrade, or use group.protocol=classic.",
		metafsm.ConsumerProtocolLevel)
	switch r := resp.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		r.ErrorMessage = &message
	case *kmsg.ConsumerGroupDescribeResponse:
		for i := range r.Groups {
			r.Groups[i].ErrorMessage = &message
		}
	}
	return resp
}
