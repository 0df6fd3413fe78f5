package groups

import "sync/atomic"

// Kafka error codes.
const (
	codeNone                    int16 = 0
	codeCoordinatorNotAvailable int16 = 15
	codeGroupMaxSizeReached     int16 = 81
)

// smallMember is the most metadata, in bytes, with which a member can still join when the budget
// for larger members is used up.
const smallMember = 16 << 10

// Memory limits the member metadata of all groups that a node coordinates. That metadata is kept
// until the session expires, which may be long after the client has disconnected. All methods are
// goroutine-safe.
type Memory struct {
	limit int64
	used  atomic.Int64
}

// NewMemory returns a budget of limit bytes.
func NewMemory(limit int64) *Memory { return &Memory{limit: limit} }

// Used returns the bytes that members hold.
func (m *Memory) Used() int64 { return m.used.Load() }

// refuses returns the error code for a join that would exceed the budget, or 0. Half of the budget
// is reserved for small members.
func (m *Memory) refuses(bytes int64) int16 {
	switch {
	case m == nil || bytes <= 0:
		return codeNone
	case bytes > m.limit/2:
		return codeGroupMaxSizeReached // it can never fit
	case bytes > smallMember && m.used.Load()+bytes > m.limit/2, m.used.Load()+bytes > m.limit:
		return codeCoordinatorNotAvailable // the client retries
	}
	return codeNone
}

// account updates this partition's share of the budget.
func (c *coordinator) account() {
	now := int64(0)
	if c.groups != nil {
		now = c.groups.Size()
	}
	if c.opts.Memory != nil && now != c.held {
		c.opts.Memory.used.Add(now - c.held)
		c.held = now
	}
}
