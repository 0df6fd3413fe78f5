package conn

import "chronik/actors/runtime"

// shortBytes is the longest request that waits in its connection's read buffer until all
// of it is there.
const shortBytes = readBufferBytes

// Budget bounds the memory that the clients of a node make it use for requests. It has
// parts, so that nobody waits for what somebody else's client does or leaves undone.
type Budget struct {
	// short is for requests of up to shortBytes. Each connection may have that much under
	// way, whatever others do: there is always enough of it.
	short *runtime.Credits
	// records is for longer requests that bring records, from their first bytes to their
	// answer, others for all other longer ones, and huge for those of both that take more
	// than a hugeShare of either. Those of one kind wait for each other, in the order in
	// which they came.
	records, others, huge *runtime.Credits
	// tokens is for the long frames of unauthenticated clients; see [Conn.ExpectToken].
	tokens *runtime.Credits
	// parts is for what has arrived of requests that do not go on.
	parts *runtime.Credits
	// waiting is for requests that wait until something happens; see [Request.Park].
	waiting *runtime.Credits
	// unread is for answers that clients do not take.
	unread unread
}

// partsShare is the part of a budget's bytes that there are in addition for requests that
// do not go on.
const partsShare = 4

// hugeShare is the part of the budget beyond which a request keeps no smaller ones waiting.
const hugeShare = 8

// NewBudget returns a budget of so many bytes for long requests of each kind, the longest of
// which may take all of them, and as many for those that wait, on a node with at most so many
// connections.
func NewBudget(bytes int64, conns int) *Budget {
	return &Budget{
		short:   runtime.NewCredits("requests", int64(conns)*shortBytes),
		records: runtime.NewCredits("requests", bytes),
		others:  runtime.NewCredits("requests", bytes),
		huge:    runtime.NewCredits("requests", bytes),
		tokens:  runtime.NewCredits("requests", tokensBytes),
		parts:   runtime.NewCredits("requests", bytes/partsShare),
		waiting: runtime.NewCredits("requests", bytes),
		unread:  unread{limit: unreadShare * bytes},
	}
}

// Credits returns the credits that a request needs to be read.
func (b *Budget) Credits() []*runtime.Credits {
	return []*runtime.Credits{b.short, b.records, b.others, b.huge}
}

// InUse returns the bytes of all requests that the node holds.
func (b *Budget) InUse() int64 {
	used := b.parts.InUse() + b.waiting.InUse() + b.tokens.InUse()
	for _, c := range b.Credits() {
		used += c.InUse()
	}
	return used
}

// Unread returns the bytes of all answers that clients have not taken.
func (b *Budget) Unread() int64 { return b.unread.bytes.Load() }

// Fullest returns the bytes of long requests of the kind that has most under way.
func (b *Budget) Fullest() int64 { return max(b.records.InUse(), b.others.InUse(), b.huge.InUse()) }

// Capacity returns how many bytes those of one kind may have; others of it wait then.
func (b *Budget) Capacity() int64 { return b.records.Capacity() }

// claim is a part of the budget that a request holds.
type claim struct {
	from  *runtime.Credits
	bytes int64
}

func (c *claim) release() {
	if c.from != nil {
		c.from.Release(c.bytes)
	}
	*c = claim{}
}
