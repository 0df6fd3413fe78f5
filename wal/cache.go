package wal

import (
	"sync"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// entryCache holds the last entries of one replica, without gaps, so that reads near the end of the
// log do not touch the disk. Commands are referenced, not copied: Raft never modifies them. The
// replica's mu guards the cache.
type entryCache struct {
	entries []pb.Entry
}

// first returns the index of the oldest cached entry. The cache must not be empty.
func (c *entryCache) first() uint64 { return c.entries[0].Index }

func (c *entryCache) covers(index uint64) bool {
	return len(c.entries) > 0 && index >= c.first() && index <= c.entries[len(c.entries)-1].Index
}

func (c *entryCache) reset() { c.entries = nil }

// add appends entries, replacing cached ones from the first index on.
func (c *entryCache) add(entries []pb.Entry) {
	c.truncate(entries[0].Index)
	if n := len(c.entries); n > 0 && c.entries[n-1].Index+1 != entries[0].Index {
		c.reset()
	}
	c.entries = append(c.entries, entries...)
}

func (c *entryCache) truncate(index uint64) {
	for n := len(c.entries); n > 0 && c.entries[n-1].Index >= index; n-- {
		c.entries[n-1] = pb.Entry{}
		c.entries = c.entries[:n-1]
	}
}

// evict drops the entries below index.
func (c *entryCache) evict(index uint64) {
	n := 0
	for n < len(c.entries) && c.entries[n].Index < index {
		c.entries[n] = pb.Entry{} // the array stays reachable: release the command
		n++
	}
	c.entries = c.entries[n:]
	if len(c.entries) == 0 {
		c.reset()
	}
}

func cachedBytes(e *pb.Entry) int64 { return int64(len(e.Cmd)) + 96 }

// cacheBudget bounds the total size of all caches. Entries are evicted in the order in which they
// were saved.
type cacheBudget struct {
	limit int64

	mu    sync.Mutex
	queue []cachedRun
	bytes int64 // sum of the queue, truncated entries included
}

// cachedRun is the entries one update put into a replica's cache.
type cachedRun struct {
	rep   *replica
	next  uint64 // index after the last entry
	bytes int64
}

// add accounts for a run and returns the runs that must be evicted. The caller evicts them after
// releasing all replica locks.
func (b *cacheBudget) add(run cachedRun, evict []cachedRun) []cachedRun {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, run)
	b.bytes += run.bytes
	n := 0
	for n < len(b.queue) && b.bytes > b.limit {
		b.bytes -= b.queue[n].bytes
		evict = append(evict, b.queue[n])
		b.queue[n] = cachedRun{}
		n++
	}
	b.queue = b.queue[n:]
	return evict
}

func (b *cacheBudget) used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes
}
