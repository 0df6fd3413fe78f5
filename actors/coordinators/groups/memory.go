package groups

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// smallMember is the most that a member may bring along and still get into a group when
// larger ones find no room any more.
const smallMember = 16 << 10

// Memory bounds what the members of all groups bring along that a node coordinates: it is
// kept until their sessions end, which may be long after they have gone. All methods are
// goroutine-safe.
type Memory struct {
	limit int64
	used  atomic.Int64
}

// NewMemory returns room for so many bytes.
func NewMemory(limit int64) *Memory { return &Memory{limit: limit} }

// Used returns how many bytes members have brought.
func (m *Memory) Used() int64 { return m.used.Load() }

// refuses returns the error for a member that brings more bytes than there is room for, 0 if
// it may join. Half of the room is for small members alone.
func (m *Memory) refuses(bytes int64) int16 {
	switch {
	case m == nil || bytes <= 0:
		return codeNone
	case bytes > m.limit/2:
		return codeGroupMaxSizeReached // there will never be room
	case bytes > smallMember && m.used.Load()+bytes > m.limit/2, m.used.Load()+bytes > m.limit:
		return codeCoordinatorNotAvailable // it tries again
	}
	return codeNone
}

// refuse answers a request to join for which there is no memory.
func (c *coordinator) refuse(r *Request) bool {
	j, ok := r.Body.(*kmsg.JoinGroupRequest)
	if !ok {
		return false
	}
	code := c.opts.Memory.refuses(c.lead.groups.Growth(j))
	if code != codeNone {
		r.fail(code)
	}
	return code != codeNone
}

// account tells how much the members of this partition's groups hold.
func (c *coordinator) account() {
	now := int64(0)
	if c.lead != nil && c.lead.groups != nil {
		now = c.lead.groups.Size()
	}
	if c.opts.Memory != nil && now != c.held {
		c.opts.Memory.used.Add(now - c.held)
		c.held = now
	}
}
