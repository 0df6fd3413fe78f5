package groupfsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxTombstones bounds the records of one append when a group is deleted or
// its offsets expire, so that the batch stays far below max.message.bytes.
const maxTombstones = 2048

// groupOperations are all operations that Kafka defines for a group. This package checks no ACLs.
const groupOperations = 1<<kmsg.ACLOperationRead | 1<<kmsg.ACLOperationDelete | 1<<kmsg.ACLOperationDescribe |
	1<<kmsg.ACLOperationDescribeConfigs | 1<<kmsg.ACLOperationAlterConfigs

// describeGroups handles DescribeGroups v0-v6.
func (c *Coordinator) describeGroups(call Call, r *kmsg.DescribeGroupsRequest) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Version = r.Version
	for _, id := range r.Groups {
		g := c.describe(id, r.Version, call.NowMs)
		if r.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = groupOperations
		}
		resp.Groups = append(resp.Groups, g)
	}
	c.reply(call.Token, resp)
}

// describe reports members' metadata and assignments only for a stable group:
// before, they belong to no generation.
func (c *Coordinator) describe(id string, version int16, nowMs int64) kmsg.DescribeGroupsResponseGroup {
	out := kmsg.NewDescribeGroupsResponseGroup()
	out.Group = id
	out.AuthorizedOperations = authorizedOperationsNotAsked
	g := c.lookup(id, nowMs)
	if g == nil || c.state.consumerGroup(id) != nil {
		out.State = Dead.String()
		if version >= 6 {
			out.ErrorCode = codeGroupIDNotFound
			out.ErrorMessage = new(fmt.Sprintf("Group %s not found.", id))
			if g != nil {
				out.ErrorMessage = new(fmt.Sprintf("Group %s is not a classic group.", id))
			}
		}
		return out
	}
	out.State = g.state.String()
	out.ProtocolType = g.protocolType
	stable := g.state == Stable
	if stable {
		out.Protocol = g.protocol
	}
	for _, m := range g.members {
		rm := kmsg.NewDescribeGroupsResponseGroupMember()
		rm.MemberID, rm.InstanceID, rm.ClientID, rm.ClientHost = m.id, m.instanceID, m.clientID, m.clientHost
		if stable {
			rm.ProtocolMetadata, rm.MemberAssignment = m.metadata(g.protocol), m.assignment
		}
		out.Members = append(out.Members, rm)
	}
	return out
}

// listGroups handles ListGroups v0-v5: filters are case-insensitive, an empty
// filter passes everything.
func (c *Coordinator) listGroups(call Call, r *kmsg.ListGroupsRequest) {
	resp := kmsg.NewPtrListGroupsResponse()
	resp.Version = r.Version
	for _, id := range c.Groups() {
		g := c.lookup(id, call.NowMs)
		if g == nil {
			continue
		}
		rg := kmsg.NewListGroupsResponseGroup()
		rg.Group, rg.ProtocolType = id, g.protocolType
		rg.GroupState, rg.GroupType = g.state.String(), groupTypeClassic
		if logged := c.state.consumerGroup(id); logged != nil {
			rg.ProtocolType, rg.GroupState, rg.GroupType = consumerProtocolType, logged.phase().String(), groupTypeConsumer
		}
		if (r.Version < 4 || passes(r.StatesFilter, rg.GroupState)) && (r.Version < 5 || passes(r.TypesFilter, rg.GroupType)) {
			resp.Groups = append(resp.Groups, rg)
		}
	}
	c.reply(call.Token, resp)
}

func passes(filter []string, have string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, have) })
}

// Groups returns the ids of all groups, live or only in the log, sorted.
func (c *Coordinator) Groups() []string {
	ids := c.state.Groups()
	for id := range c.groups {
		if !c.state.has(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// deleteGroups handles DeleteGroups v0-v3 for a request of one group; see
// [Split] for more.
func (c *Coordinator) deleteGroups(call Call, r *kmsg.DeleteGroupsRequest) {
	if len(r.Groups) != 1 {
		c.reply(call.Token, ErrorResponse(r, codeUnknownServerError))
		return
	}
	send := func(code int16) { c.reply(call.Token, ErrorResponse(r, code)) }
	g := c.lookup(r.Groups[0], call.NowMs)
	switch {
	case g == nil:
		send(codeGroupIDNotFound)
	case g.state != Empty:
		send(codeNonEmptyGroup)
	default:
		c.deleteStep(g, send)
	}
}

// deleteStep writes tombstones for a group's offsets, a bounded number per append, and finally for
// the group itself.
func (c *Coordinator) deleteStep(g *group, done completion) {
	var records []Record
	offsets := c.state.Offsets(g.id)
	last := len(offsets) <= maxTombstones
	for _, tp := range offsets[:min(len(offsets), maxTombstones)] {
		records = append(records, offsetTombstone(g.id, tp))
	}
	if last {
		for _, tp := range c.state.pendingOffsets(g.id) {
			records = append(records, offsetTombstone(g.id, tp))
		}
		records = append(records, c.groupTombstones(g)...)
	}
	if len(records) == 0 { // never written: nothing to delete but the name
		g.deleted()
		done.run(codeNone)
		return
	}
	c.append(g, &write{
		applied: func(int64) {
			if !last {
				c.deleteStep(g, done)
				return
			}
			g.deleted()
			done.run(codeNone)
		},
		failed: func(code int16, _ int64) { done.run(groupWriteError(code)) },
	}, records...)
}

// groupTombstones deletes the records of an empty group other than its offsets.
func (c *Coordinator) groupTombstones(g *group) []Record {
	switch {
	case g.consumer != nil:
		return g.consumer.tombstones(g.id)
	case c.state.Metadata(g.id) != nil:
		return []Record{groupTombstone(g.id)}
	default:
		return nil
	}
}

// offsetDelete handles OffsetDelete v0 (KIP-496): offsets of topics that the
// group does not read any more. The tombstone also removes offsets that are pending in a
// transaction, so that its commit does not bring them back.
func (c *Coordinator) offsetDelete(call Call, r *kmsg.OffsetDeleteRequest) {
	resp := kmsg.NewPtrOffsetDeleteResponse()
	resp.Version = r.Version
	g := c.lookup(r.Group, call.NowMs)
	switch {
	case r.Group == "":
		resp.ErrorCode = codeInvalidGroupID
	case g == nil:
		resp.ErrorCode = codeGroupIDNotFound
	case g.state != Empty && g.protocolType != consumerProtocolType:
		resp.ErrorCode = codeNonEmptyGroup
	}
	if resp.ErrorCode != codeNone {
		c.reply(call.Token, resp)
		return
	}
	var records []Record
	for i := range r.Topics {
		t := &r.Topics[i]
		rt := kmsg.NewOffsetDeleteResponseTopic()
		rt.Topic = t.Topic
		topic, code := c.resolve(t.Topic, [16]byte{}, false)
		if code == codeNone && g.state != Empty && g.subscribes(t.Topic) {
			code = codeGroupSubscribedToTopic
		}
		for j := range t.Partitions {
			rp := kmsg.NewOffsetDeleteResponseTopicPartition()
			rp.Partition = t.Partitions[j].Partition
			rp.ErrorCode = c.checkCommit(topic, code, rp.Partition, nil)
			tp := TopicPartition{t.Topic, rp.Partition}
			_, committed := c.state.Offset(g.id, tp)
			if rp.ErrorCode == codeNone && (committed || c.state.Unstable(g.id, tp)) {
				records = append(records, offsetTombstone(g.id, tp))
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if len(records) == 0 {
		c.reply(call.Token, resp)
		return
	}
	c.append(g, &write{
		applied: func(int64) { c.reply(call.Token, resp) },
		failed: func(code int16, _ int64) {
			resp.ErrorCode, resp.Topics = groupWriteError(code), nil
			c.reply(call.Token, resp)
		},
	}, records...)
}
