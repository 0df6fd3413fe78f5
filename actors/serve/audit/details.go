package audit

import (
	"cmp"
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
	"chronik/protocol/scram"
)

// item is one part of a request, with its error code.
type item struct {
	text string
	code int16
}

func (i item) tookEffect() bool { return i.code == 0 }

// wholeRequest is the item of a request whose parts are not known.
const wholeRequest = "the whole request"

// details pairs the items of a request with their results in the response.
type details struct {
	topicName func(id [16]byte) string

	changes, others allowance

	items   []item
	trial   bool // the request only validates
	routine bool // producers and consumers send it in normal operation

	whole   int16 // the error code of the whole response
	results map[target][]int16
}

// target identifies an item in a request and in its response.
type target struct {
	name  string
	index int32 // a partition or a resource type
	id    int64 // a producer
}

// allowance counts the memory of items, and those that exceeded its limit. Items repeat the names
// of their topic and group, so they can be far larger than their request.
type allowance struct{ bytes, dropped int }

// add adds an item, unless the log could not hold it anyway.
func (d *details) add(code int16, format string, args ...any) {
	const perItem = 16
	used, limit := &d.changes, queueBytes
	if _, outcome := outcomeOf(code); d.trial || kindOfChange(outcome) != KindChange {
		used, limit = &d.others, tableBytes
	}
	if used.bytes >= limit {
		used.dropped++
		return
	}
	text := fmt.Sprintf(format, args...)
	d.items, used.bytes = append(d.items, item{text, code}), used.bytes+perItem+len(text)
}

// result stores an error code of the response.
func (d *details) result(t target, code int16) {
	if d.results == nil {
		d.results = make(map[target][]int16)
	}
	d.results[t] = append(d.results[t], code)
}

// code returns the error code of an item. A target that is named repeatedly gets its results in
// order, and the outcome of one that the response omits is unknown.
func (d *details) code(t target) int16 {
	codes := d.results[t]
	if len(codes) == 0 {
		return cmp.Or(d.whole, kerr.UnknownServerError.Code)
	}
	if len(codes) > 1 {
		d.results[t] = codes[1:]
	}
	return cmp.Or(codes[0], d.whole)
}

// topic returns the name of a topic that is given by name or by id.
func (d *details) topic(name string, id [16]byte) string {
	if name == "" && d.topicName != nil {
		name = d.topicName(id)
	}
	if name == "" && id != [16]byte{} {
		return "id " + base64.RawURLEncoding.EncodeToString(id[:])
	}
	return name
}

func orElse(s *string, otherwise string) string {
	if s == nil {
		return otherwise
	}
	return *s
}

// describe collects the items, and reports whether it knows the API.
func (d *details) describe(req kmsg.Request, resp kmsg.Response) bool {
	known := d.describeTopics(req, resp) || d.describeConfigs(req, resp) || d.describeSecurity(req, resp) ||
		d.describeGroups(req, resp) || d.describeTransactions(req, resp) || d.describeCluster(req, resp)
	if len(d.items) == 0 && d.whole != 0 {
		d.add(d.whole, wholeRequest)
	}
	return known
}

func (d *details) describeTopics(req kmsg.Request, resp kmsg.Response) bool {
	switch q := req.(type) {
	case *kmsg.CreateTopicsRequest:
		d.trial = q.ValidateOnly
		for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
			d.result(target{name: t.Topic}, t.ErrorCode)
		}
		for _, t := range q.Topics {
			code := d.code(target{name: t.Topic})
			d.add(code, "%s", t.Topic)
			for _, c := range t.Configs {
				d.setting(code, kmsg.ConfigResourceTypeTopic, t.Topic, "set", c.Name, c.Value)
			}
		}
	case *kmsg.DeleteTopicsRequest:
		for _, t := range resp.(*kmsg.DeleteTopicsResponse).Topics {
			d.add(t.ErrorCode, "%s", d.topic(orElse(t.Topic, ""), t.TopicID))
		}
	case *kmsg.CreatePartitionsRequest:
		d.trial = q.ValidateOnly
		for _, t := range resp.(*kmsg.CreatePartitionsResponse).Topics {
			d.result(target{name: t.Topic}, t.ErrorCode)
		}
		for _, t := range q.Topics {
			d.add(d.code(target{name: t.Topic}), "%s to %d partitions", t.Topic, t.Count)
		}
	case *kmsg.DeleteRecordsRequest:
		for _, t := range resp.(*kmsg.DeleteRecordsResponse).Topics {
			for _, p := range t.Partitions {
				d.result(target{name: t.Topic, index: p.Partition}, p.ErrorCode)
			}
		}
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				d.add(d.code(target{name: t.Topic, index: p.Partition}), "%s/%d below %d", cut(t.Topic, textMax), p.Partition, p.Offset)
			}
		}
	default:
		return false
	}
	return true
}

var alterations = map[kmsg.IncrementalAlterConfigOp]string{0: "set", 1: "reset", 2: "append", 3: "subtract"}

func (d *details) describeConfigs(req kmsg.Request, resp kmsg.Response) bool {
	switch q := req.(type) {
	case *kmsg.AlterConfigsRequest:
		d.trial = q.ValidateOnly
		for _, r := range resp.(*kmsg.AlterConfigsResponse).Resources {
			d.result(target{name: r.ResourceName, index: int32(r.ResourceType)}, r.ErrorCode)
		}
		for _, r := range q.Resources {
			code := d.code(target{name: r.ResourceName, index: int32(r.ResourceType)})
			d.setting(code, r.ResourceType, r.ResourceName, "reset", "all", nil)
			for _, c := range r.Configs {
				d.setting(code, r.ResourceType, r.ResourceName, "set", c.Name, c.Value)
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		d.trial = q.ValidateOnly
		for _, r := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			d.result(target{name: r.ResourceName, index: int32(r.ResourceType)}, r.ErrorCode)
		}
		for _, r := range q.Resources {
			code := d.code(target{name: r.ResourceName, index: int32(r.ResourceType)})
			if len(r.Configs) == 0 && code != 0 {
				d.setting(code, r.ResourceType, r.ResourceName, "set", "nothing", nil)
			}
			for _, c := range r.Configs {
				d.setting(code, r.ResourceType, r.ResourceName, alterations[c.Op], c.Name, c.Value)
			}
		}
	default:
		return false
	}
	return true
}

// setting adds a configuration change. It omits values for brokers and invalid configurations,
// which may be passwords.
func (d *details) setting(code int16, kind kmsg.ConfigResourceType, of, how, key string, value *string) {
	switch of = cut(of, textMax); {
	case kind != kmsg.ConfigResourceTypeTopic:
		d.add(code, "broker %s: %s %s", of, how, key)
	case value == nil || code == kerr.InvalidConfig.Code:
		d.add(code, "%s: %s %s", of, how, key)
	default:
		d.add(code, "%s: %s %s=%s", of, how, key, *value)
	}
}

func (d *details) describeSecurity(req kmsg.Request, resp kmsg.Response) bool {
	switch q := req.(type) {
	case *kmsg.CreateACLsRequest:
		for _, r := range resp.(*kmsg.CreateACLsResponse).Results {
			d.result(target{}, r.ErrorCode)
		}
		for _, c := range q.Creations {
			d.acl(d.code(target{}), &authz.ACL{
				Type: c.ResourceType, Pattern: c.ResourcePatternType, Name: c.ResourceName, Principal: c.Principal, Host: c.Host,
				Operation: c.Operation, Permission: c.PermissionType,
			})
		}
	case *kmsg.DeleteACLsRequest:
		d.deletedACLs(q, resp.(*kmsg.DeleteACLsResponse))
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		for _, r := range resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results {
			d.result(target{name: r.User}, r.ErrorCode)
		}
		for _, u := range q.Deletions {
			d.add(d.code(target{name: u.Name}), "delete %s for %v", u.Name, scram.Mechanism(u.Mechanism))
		}
		for _, u := range q.Upsertions {
			d.add(d.code(target{name: u.Name}), "set %s for %v", u.Name, scram.Mechanism(u.Mechanism))
		}
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		// A backup receives the users' sealed keys in a tagged field.
		if r := resp.(*kmsg.DescribeUserSCRAMCredentialsResponse); r.UnknownTags.Len() > 0 {
			for _, u := range r.Results {
				d.add(cmp.Or(u.ErrorCode, r.ErrorCode), "%s", u.User)
			}
		}
	default:
		return false
	}
	return true
}

func (d *details) acl(code int16, a *authz.ACL) { d.add(code, "%s", a.Text()) }

// deletedACLs adds the ACLs that were deleted, and the filters that failed or matched nothing.
func (d *details) deletedACLs(q *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse) {
	for i, r := range resp.Results[:min(len(resp.Results), len(q.Filters))] {
		for _, c := range r.MatchingACLs {
			d.acl(cmp.Or(c.ErrorCode, r.ErrorCode), &authz.ACL{
				Type: c.ResourceType, Pattern: c.ResourcePatternType, Name: c.ResourceName, Principal: c.Principal, Host: c.Host,
				Operation: c.Operation, Permission: c.PermissionType,
			})
		}
		if f := &q.Filters[i]; len(r.MatchingACLs) == 0 {
			note := ""
			if r.ErrorCode == 0 {
				note = " matched nothing"
			}
			d.add(r.ErrorCode, "filter permission=%v principal=%s operation=%v type=%v pattern=%v name=%s host=%s%s", f.PermissionType,
				orElse(f.Principal, "ANY"), f.Operation, f.ResourceType, f.ResourcePatternType, orElse(f.ResourceName, "ANY"), orElse(f.Host, "ANY"), note)
		}
	}
}

// toOffset precedes the offset in the item of a commit.
const toOffset = " to offset "

func (d *details) describeGroups(req kmsg.Request, resp kmsg.Response) bool {
	switch q := req.(type) {
	case *kmsg.DeleteGroupsRequest:
		for _, g := range resp.(*kmsg.DeleteGroupsResponse).Groups {
			d.add(g.ErrorCode, "%s", g.Group)
		}
	case *kmsg.OffsetDeleteRequest:
		r := resp.(*kmsg.OffsetDeleteResponse)
		d.whole = r.ErrorCode
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				d.result(target{name: t.Topic, index: p.Partition}, p.ErrorCode)
			}
		}
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				d.add(d.code(target{name: t.Topic, index: p.Partition}), "%s: %s/%d", cut(q.Group, textMax), cut(t.Topic, textMax), p.Partition)
			}
		}
	case *kmsg.OffsetCommitRequest:
		d.commit(q, resp.(*kmsg.OffsetCommitResponse))
	case *kmsg.LeaveGroupRequest: // operators remove members with it, too
		r, group := resp.(*kmsg.LeaveGroupResponse), cut(q.Group, textMax)
		d.routine = true
		if len(r.Members) == 0 {
			d.add(r.ErrorCode, "%s: remove member %s", group, q.MemberID)
		}
		for _, m := range r.Members {
			d.add(cmp.Or(m.ErrorCode, r.ErrorCode), "%s: remove member %s", group, orElse(m.InstanceID, m.MemberID))
		}
	default:
		return false
	}
	return true
}

func (d *details) commit(q *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	const byIDFrom = 10
	key := func(name string, id [16]byte) string {
		if q.Version >= byIDFrom {
			return string(id[:])
		}
		return name
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			d.result(target{name: key(t.Topic, t.TopicID), index: p.Partition}, p.ErrorCode)
		}
	}
	group := cut(q.Group, textMax)
	for _, t := range q.Topics {
		topic := cut(d.topic(t.Topic, t.TopicID), textMax)
		for _, p := range t.Partitions {
			d.add(d.code(target{name: key(t.Topic, t.TopicID), index: p.Partition}), "%s: %s/%d%s%d", group, topic, p.Partition, toOffset, p.Offset)
		}
	}
}

func (d *details) describeTransactions(req kmsg.Request, resp kmsg.Response) bool {
	switch q := req.(type) {
	case *kmsg.InitProducerIDRequest:
		// Operators abort a transaction by taking its id over. The coordinator then responds with
		// CONCURRENT_TRANSACTIONS, as it does if the transaction was already ending.
		switch code := resp.(*kmsg.InitProducerIDResponse).ErrorCode; {
		case q.TransactionalID == nil:
		case code == kerr.ConcurrentTransactions.Code:
			d.add(code, "abort transaction of %s", *q.TransactionalID)
		default:
			d.routine = true
			d.add(code, "fence producers of %s", *q.TransactionalID)
		}
	case *kmsg.EndTxnRequest:
		if d.routine = true; !q.Commit {
			d.add(resp.(*kmsg.EndTxnResponse).ErrorCode, "abort transaction of %s", q.TransactionalID)
		}
	case *kmsg.WriteTxnMarkersRequest:
		for _, m := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					d.result(target{t.Topic, p.Partition, m.ProducerID}, p.ErrorCode)
				}
			}
		}
		for _, m := range q.Markers {
			verb := "abort"
			if m.Committed {
				verb = "commit"
			}
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					d.add(d.code(target{t.Topic, p, m.ProducerID}), "%s/%d: %s transaction of producer %d", cut(t.Topic, textMax), p, verb, m.ProducerID)
				}
			}
		}
	default:
		return false
	}
	return true
}

func (d *details) describeCluster(req kmsg.Request, resp kmsg.Response) bool {
	switch q := req.(type) {
	case *kmsg.UnregisterBrokerRequest:
		d.add(resp.(*kmsg.UnregisterBrokerResponse).ErrorCode, "node %d", q.BrokerID)
	case *kmsg.ElectLeadersRequest:
		r := resp.(*kmsg.ElectLeadersResponse)
		d.whole = r.ErrorCode
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				d.add(cmp.Or(p.ErrorCode, d.whole), "%s/%d", cut(t.Topic, textMax), p.Partition)
			}
		}
	case *kmsg.AlterPartitionAssignmentsRequest:
		r := resp.(*kmsg.AlterPartitionAssignmentsResponse)
		d.whole = r.ErrorCode
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				d.result(target{name: t.Topic, index: p.Partition}, p.ErrorCode)
			}
		}
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				how := fmt.Sprint("move to nodes ", p.Replicas)
				if p.Replicas == nil {
					how = "cancel the move"
				}
				d.add(d.code(target{name: t.Topic, index: p.Partition}), "%s/%d: %s", cut(t.Topic, textMax), p.Partition, how)
			}
		}
	default:
		return false
	}
	return true
}
