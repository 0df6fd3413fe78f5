package conn

import "chronik/actors/runtime"

// shortBytes is the size limit of a short request, which fits its connection's read buffer.
const shortBytes = readBufferBytes

// Budget bounds the memory that client requests take on a node. It has separate pools, so that a
// slow or stalled client does not block the others.
type Budget struct {
	// short is for requests of up to shortBytes. It is sized so that every connection can always
	// have that much in flight.
	short *runtime.Credits
	// records is for long requests that carry records, others for all other long requests, and huge
	// for any that exceeds 1/hugeShare of a pool. A request holds its claim from its first bytes
	// until its response. Each pool is first come, first served.
	records, others, huge *runtime.Credits
	// tokens is for the long frames of unauthenticated clients; see [Conn.ExpectToken].
	tokens *runtime.Credits
	// parts is for the received part of stalled requests.
	parts *runtime.Credits
	// waiting is for parked requests; see [Request.Park].
	waiting *runtime.Credits
	// unread is for responses that clients have not read.
	unread unread
}

// partsShare sizes the pool for stalled requests as a fraction of the budget.
const partsShare = 4

// hugeShare is the fraction of the budget above which a request uses its own pool, so that it does
// not block smaller ones.
const hugeShare = 8

// NewBudget returns a budget for at most conns connections. Each pool of long requests, and the
// pool of parked ones, has the given bytes. One request may take a whole pool.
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

// Unread returns the bytes of all responses that clients have not read.
func (b *Budget) Unread() int64 { return b.unread.bytes.Load() }

// Fullest returns the bytes in use in the fullest pool of long requests.
func (b *Budget) Fullest() int64 { return max(b.records.InUse(), b.others.InUse(), b.huge.InUse()) }

// Capacity returns the size of each pool of long requests.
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
