package groupfsm

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Size returns the bytes of protocol metadata and subscriptions that all members hold. A member's
// metadata is kept for as long as it is a member.
func (c *Coordinator) Size() int64 { return c.size }

// Growth returns how much Size would grow if the request were accepted.
func (c *Coordinator) Growth(req kmsg.Request) int64 {
	switch r := req.(type) {
	case *kmsg.JoinGroupRequest:
		return c.joinGrowth(r)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		if r.MemberEpoch >= epochJoin {
			old := c.loggedAs(r.Group, r.MemberID, deref(r.InstanceID))
			return new(updatedMember(old, Call{ClientID: old.ClientID, ClientHost: old.ClientHost}, r)).size(r.MemberID) - old.size(r.MemberID)
		}
	}
	return 0
}

// loggedAs returns the metadata of a consumer group's member or of the instance that it replaces, or
// noMember.
func (c *Coordinator) loggedAs(group, id, instance string) *memberValue {
	if g := c.groups[group]; g != nil && g.consumer != nil {
		if m := cmp.Or(g.consumer.members[id], g.consumer.static[instance]); m != nil {
			return m.meta
		}
	}
	return noMember
}

// consumerBytes estimates the memory of a consumer group's member apart from its strings.
const consumerBytes = 512

func (v *memberValue) size(id string) int64 {
	if v == noMember {
		return 0
	}
	n := consumerBytes + len(id) + len(v.InstanceID) + len(v.RackID) + len(v.ClientID) + len(v.Regex)
	return int64(n) + stringsSize(v.Topics) + v.Classic.size()
}

// size is 0 for nil.
func (v *classicValue) size() (n int64) {
	for i := 0; v != nil && i < len(v.Protocols); i++ {
		n += int64(len(v.Protocols[i].Name) + len(v.Protocols[i].Metadata))
	}
	return n
}

// stringsSize counts each string with its header.
func stringsSize(all []string) (n int64) {
	for _, s := range all {
		n += int64(len(s)) + 16
	}
	return n
}

func (c *Coordinator) joinGrowth(r *kmsg.JoinGroupRequest) int64 {
	n := int64(0)
	for i := range r.Protocols {
		n += int64(len(r.Protocols[i].Name) + len(r.Protocols[i].Metadata))
	}
	if g := c.groups[r.Group]; g != nil {
		id := r.MemberID
		if r.InstanceID != nil && id == "" {
			id = g.static[*r.InstanceID]
		}
		if m := g.member(id); m != nil {
			n -= sizeOf(m.protocols)
		}
	}
	return n - c.loggedAs(r.Group, r.MemberID, deref(r.InstanceID)).Classic.size()
}

func sizeOf(ps []protocol) int64 {
	n := 0
	for i := range ps {
		n += len(ps[i].name) + len(ps[i].metadata)
	}
	return int64(n)
}

// measure recomputes the size of a group whose members have changed.
func (c *Coordinator) measure(g *group) {
	if !g.resized {
		return
	}
	c.size -= g.size
	g.size, g.resized = 0, false
	for _, m := range g.members {
		g.size += sizeOf(m.protocols)
	}
	if g.consumer != nil {
		g.size += g.consumer.bytes
	}
	c.size += g.size
}
