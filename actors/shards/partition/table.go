package partition

import (
	"context"
	"sync"
	"sync/atomic"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/wal/partlog"
)

// Handle gives the rest of the node access to a hosted partition. It is valid while the node hosts
// the partition. All fields except the log are immutable.
type Handle struct {
	ID    uint64
	Shard uint64
	// EpochBase added to the shard's term is the leader epoch (R2).
	EpochBase int32
	Ref       *runtime.Ref // the partition's actor
	Queue     *runtime.Ref // the shard's commit queue
	Role      *commit.RoleCell
	// FindLog returns the partition's log once it is open, else nil.
	FindLog func(id uint64) *partlog.Log
	// Traffic counts what clients write and read here.
	Traffic Traffic
	// Diverged reports whether the local replica's state differs from the majority's, in which case
	// it must not serve (R5). nil means never.
	Diverged func() bool

	log    atomic.Pointer[partlog.Log]
	opened chan struct{}
	once   sync.Once
}

// Traffic counts a partition's client traffic since the counters were last collected.
type Traffic struct {
	RecordsIn, BytesIn, RecordsOut, BytesOut atomic.Int64
}

// MarkOpen wakes the callers that wait for the partition to become writable. The handle's owner
// calls it when the shard has opened the partition.
func (h *Handle) MarkOpen() { h.once.Do(func() { close(h.opened) }) }

// Log returns the partition's log, or nil while the replica has none. Until [Handle.IsOpen], a move
// may still be importing into it, and it lacks the state of transactions. Goroutine-safe.
func (h *Handle) Log() *partlog.Log {
	if l := h.log.Load(); l != nil && !l.View().Dropped() {
		return l
	}
	l := h.FindLog(h.ID)
	if l != nil {
		h.log.Store(l)
	}
	return l
}

// Offline reports whether this node must not serve the partition.
func (h *Handle) Offline() bool { return h.Diverged != nil && h.Diverged() }

// LeaderEpoch returns the partition's leader epoch under a role of its shard.
func (h *Handle) LeaderEpoch(r *commit.Role) int32 { return h.EpochBase + int32(r.Term) }

// Term returns the term of a leader epoch.
func (h *Handle) Term(epoch int32) uint64 { return uint64(epoch - h.EpochBase) }

const (
	tableChunkBits = 10
	tableChunk     = 1 << tableChunkBits
)

// Table maps partition IDs to the handles of hosted partitions. IDs are assigned densely, so the
// table is an array of chunks: a lookup takes two loads, no lock and no allocation. The caller
// serializes writes.
type Table struct {
	chunks atomic.Pointer[[]*tableBlock]
	grow   sync.Mutex    // guards replacing chunks, and added
	added  chan struct{} // closed by the next Put; nil without waiters
}

type tableBlock [tableChunk]atomic.Pointer[Handle]

// Get returns the handle of a partition, or nil if it is not hosted here.
func (t *Table) Get(id uint64) *Handle {
	chunks := t.chunks.Load()
	if chunks == nil || id>>tableChunkBits >= uint64(len(*chunks)) {
		return nil
	}
	b := (*chunks)[id>>tableChunkBits]
	if b == nil {
		return nil
	}
	return b[id&(tableChunk-1)].Load()
}

// Put adds h to the table.
func (t *Table) Put(h *Handle) {
	t.grow.Lock()
	defer t.grow.Unlock()
	h.opened = make(chan struct{})
	if t.added != nil {
		close(t.added)
		t.added = nil
	}
	at := int(h.ID >> tableChunkBits)
	var old []*tableBlock
	if p := t.chunks.Load(); p != nil {
		old = *p
	}
	if at >= len(old) || old[at] == nil {
		next := make([]*tableBlock, max(len(old), at+1))
		copy(next, old)
		next[at] = new(tableBlock)
		t.chunks.Store(&next)
		old = next
	}
	old[at][h.ID&(tableChunk-1)].Store(h)
}

// Remove removes a partition from the table.
func (t *Table) Remove(id uint64) {
	t.grow.Lock()
	defer t.grow.Unlock()
	chunks := t.chunks.Load()
	if chunks == nil || id>>tableChunkBits >= uint64(len(*chunks)) {
		return
	}
	if b := (*chunks)[id>>tableChunkBits]; b != nil {
		b[id&(tableChunk-1)].Store(nil)
	}
}

// WaitOpen waits until the partition is hosted here and open. It returns false
// if ctx ends first.
func (t *Table) WaitOpen(ctx context.Context, id uint64) bool {
	for {
		t.grow.Lock()
		if t.added == nil {
			t.added = make(chan struct{})
		}
		added := t.added
		t.grow.Unlock()
		var opened <-chan struct{}
		if h := t.Get(id); h != nil {
			opened = h.opened
			if h.IsOpen() {
				return true
			}
		}
		select {
		case <-opened:
		case <-added: // the handle may have been added or replaced
		case <-ctx.Done():
			return false
		}
	}
}

// IsOpen reports whether the shard has opened the partition.
func (h *Handle) IsOpen() bool {
	select {
	case <-h.opened:
		return true
	default:
		return false
	}
}
