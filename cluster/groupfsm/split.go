package groupfsm

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// GroupOf returns the group a request is about, and false if it is about
// none (ListGroups) or more than one; then see [Split].
func GroupOf(req kmsg.Request) (groupID string, ok bool) {
	switch r := req.(type) {
	case *kmsg.HeartbeatRequest:
		return r.Group, true
	case *kmsg.OffsetFetchRequest:
		if r.Version < 8 {
			return r.Group, true
		}
		if len(r.Groups) == 1 {
			return r.Groups[0].Group, true
		}
	case *kmsg.DescribeGroupsRequest:
		if len(r.Groups) == 1 {
			return r.Groups[0], true
		}
	case *kmsg.ConsumerGroupDescribeRequest:
		if len(r.Groups) == 1 {
			return r.Groups[0], true
		}
	default:
		return Turn(req)
	}
	return "", false
}

// Split divides a request into one request per group, in order, because each group has its own
// coordinator and queue. A repeated group is dropped if the request asks for all of its data, which
// may be a million times the size of its name. Other requests are returned unchanged. [Merge]
// combines the responses.
func Split(req kmsg.Request) []kmsg.Request {
	switch r := req.(type) {
	case *kmsg.OffsetFetchRequest:
		if r.Version >= 8 && len(r.Groups) != 1 {
			whole := func(g *kmsg.OffsetFetchRequestGroup) (string, bool) { return g.Group, g.Topics == nil }
			return split(r.Groups, whole, func(one []kmsg.OffsetFetchRequestGroup) kmsg.Request {
				part := *r
				part.Groups = one
				return &part
			})
		}
	case *kmsg.DescribeGroupsRequest:
		if len(r.Groups) != 1 {
			return split(r.Groups, wholeGroup, func(one []string) kmsg.Request {
				part := *r
				part.Groups = one
				return &part
			})
		}
	case *kmsg.ConsumerGroupDescribeRequest:
		if len(r.Groups) != 1 {
			return split(r.Groups, wholeGroup, func(one []string) kmsg.Request {
				part := *r
				part.Groups = one
				return &part
			})
		}
	case *kmsg.DeleteGroupsRequest:
		if len(r.Groups) != 1 {
			return split(r.Groups, wholeGroup, func(one []string) kmsg.Request {
				part := *r
				part.Groups = one
				return &part
			})
		}
	}
	return []kmsg.Request{req}
}

func wholeGroup(id *string) (string, bool) { return *id, true }

// split builds one request per group. whole returns a group's ID and whether the request asks for
// all of its data.
func split[G any](groups []G, whole func(*G) (string, bool), request func(one []G) kmsg.Request) []kmsg.Request {
	parts := make([]kmsg.Request, 0, len(groups))
	seen := make(map[string]struct{}, len(groups))
	for i := range groups {
		if id, all := whole(&groups[i]); all {
			if _, again := seen[id]; again {
				continue
			}
			seen[id] = struct{}{}
		}
		parts = append(parts, request(groups[i:i+1:i+1]))
	}
	return parts
}

// Merge combines the responses to the parts of a request, given in order. It also combines the
// ListGroups responses of several coordinators. The first error wins, because Kafka's clients
// expect a list to be either complete or retried.
func Merge(req kmsg.Request, parts []kmsg.Response) kmsg.Response {
	switch r := req.(type) {
	case *kmsg.OffsetFetchRequest:
		if r.Version < 8 {
			break
		}
		out := r.ResponseKind().(*kmsg.OffsetFetchResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.OffsetFetchResponse); ok {
				out.Groups = append(out.Groups, p.Groups...)
			}
		}
		return out
	case *kmsg.DescribeGroupsRequest:
		out := r.ResponseKind().(*kmsg.DescribeGroupsResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.DescribeGroupsResponse); ok {
				out.Groups = append(out.Groups, p.Groups...)
			}
		}
		return out
	case *kmsg.ConsumerGroupDescribeRequest:
		out := r.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.ConsumerGroupDescribeResponse); ok {
				out.Groups = append(out.Groups, p.Groups...)
			}
		}
		return out
	case *kmsg.DeleteGroupsRequest:
		out := r.ResponseKind().(*kmsg.DeleteGroupsResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.DeleteGroupsResponse); ok {
				out.Groups = append(out.Groups, p.Groups...)
			}
		}
		return out
	case *kmsg.ListGroupsRequest:
		out := r.ResponseKind().(*kmsg.ListGroupsResponse)
		for _, p := range parts {
			if p, ok := p.(*kmsg.ListGroupsResponse); ok {
				out.Groups = append(out.Groups, p.Groups...)
				out.ErrorCode = cmp.Or(out.ErrorCode, p.ErrorCode)
			}
		}
		return out
	}
	if len(parts) == 0 {
		return req.ResponseKind()
	}
	return parts[0]
}
