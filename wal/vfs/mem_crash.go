package vfs

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Crash loses everything that was not synced, releases all locks and makes every open handle return
// [ErrCrashed]. The file system is usable immediately, as after a reboot.
func (m *Mem) Crash() {
	defer m.endLife()()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.crash(nil)
}

// CrashTorn is Crash on a disk that had written some of the unsynced
// changes, chosen by the seed: sectors of 512 bytes of some writes, lengths
// with or without their data, and a prefix of each directory's changes.
func (m *Mem) CrashTorn() {
	defer m.endLife()()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.crash(rand.New(m.src))
}

// Kill simulates the death of only the process, as by SIGKILL. Handles and locks are lost as in a
// crash, but no data is: unsynced data stays visible and is still not durable.
func (m *Mem) Kill() {
	defer m.endLife()()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.endProcess()
	m.closeAll(m.root, make(map[*memNode]bool))
}

// endProcess invalidates the process's handles and locks. The caller must then walk the tree to
// recount the used space, because unlinked files are gone.
func (m *Mem) endProcess() {
	m.generation++
	m.locks = make(map[string]*memLock)
	m.usedPages = 0
}

func (m *Mem) closeAll(node *memNode, seen map[*memNode]bool) {
	if seen[node] {
		return
	}
	seen[node] = true
	node.open = 0
	if node.dir == nil {
		m.usedPages += int64(len(node.current.table))
		return
	}
	for _, child := range node.dir.current {
		m.closeAll(child, seen)
	}
}

func (m *Mem) crash(rng *rand.Rand) {
	m.endProcess()
	seen := make(map[*memNode]bool)
	m.restart(m.root, rng, seen)
}

// restart makes the durable state of node, and of all below it, the current
// one. A node that a half durable rename left under two names is restarted
// once and has two links.
func (m *Mem) restart(node *memNode, rng *rand.Rand, seen map[*memNode]bool) {
	if seen[node] {
		node.links++
		return
	}
	seen[node] = true
	node.links, node.open = 1, 0
	if rng != nil {
		node.keepSome(rng)
	}
	if node.dir == nil {
		node.pending = nil
		node.current = node.durable.clone()
		m.usedPages += int64(len(node.current.table))
		return
	}
	node.dir.pending = nil
	node.dir.current = maps.Clone(node.dir.durable)
	for _, child := range node.dir.children() {
		m.restart(child, rng, seen)
	}
}

// Clone returns an independent copy of the disk, with its durable and unsynced state and the same
// future random choices. Handles and locks stay with the original; the clone has not crashed.
// Content is shared until it is changed.
func (m *Mem) Clone() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	src := *m.src
	c := &Mem{
		locks:     make(map[string]*memLock),
		usedPages: m.usedPages,
		capacity:  m.capacity,
		cow:       m.cow,
		src:       &src,
		clock:     m.clock,
	}
	copies := make(map[*memNode]*memNode)
	c.root = cloneNode(m.root, copies)
	c.usedPages = 0
	for _, node := range copies {
		node.open = 0
		if node.dir == nil && node.links > 0 {
			c.usedPages += int64(len(node.current.table))
		}
	}
	return c
}

// cloneNode copies node and everything that its current, durable or pending
// entries reach; copies remembers what was copied.
func cloneNode(node *memNode, copies map[*memNode]*memNode) *memNode {
	if node == nil {
		return nil
	}
	if c := copies[node]; c != nil {
		return c
	}
	c := &memNode{links: node.links, modified: node.modified}
	copies[node] = c
	if node.dir == nil {
		c.current, c.durable = node.current.clone(), node.durable.clone()
		for _, op := range node.pending {
			op.data = slices.Clone(op.data)
			c.pending = append(c.pending, op)
		}
		return c
	}
	c.dir = &memDir{
		current: cloneEntries(node.dir.current, copies),
		durable: cloneEntries(node.dir.durable, copies),
	}
	for _, op := range node.dir.pending {
		c.dir.pending = append(c.dir.pending, dirOp{from: op.from, to: op.to, node: cloneNode(op.node, copies)})
	}
	return c
}

func cloneEntries(entries map[string]*memNode, copies map[*memNode]*memNode) map[string]*memNode {
	c := make(map[string]*memNode, len(entries))
	for name, node := range entries {
		c[name] = cloneNode(node, copies)
	}
	return c
}
