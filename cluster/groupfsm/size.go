package groupfsm

import "github.com/twmb/franz-go/pkg/kmsg"

// Size returns the bytes of protocol metadata that all members hold. A member's metadata is kept
// for as long as it is a member.
func (c *Coordinator) Size() int64 { return c.size }

// Growth returns how much Size would grow if the request were accepted.
func (c *Coordinator) Growth(r *kmsg.JoinGroupRequest) int64 {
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
	return n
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
	c.size += g.size
}
