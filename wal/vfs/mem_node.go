package vfs

import (
	"math/rand/v2"
	"slices"
)

// memNode is a file or directory of [Mem]. It has a current state, which programs see, and a
// durable state. The pending operations transform the durable state into the current one.
type memNode struct {
	links int // names in the current tree
	open  int // handles

	modified int64 // time of the last write in ms, see Mem.SetClock

	current, durable *pages // file content; nil for a directory
	pending          []fileOp
	spare            []byte // of a write that is durable, for the next one's data

	dir *memDir // nil for a file
}

// fileOp is a change of a file since its last Sync.
type fileOp struct {
	kind fileOpKind
	off  int64 // write: where; truncate, preallocate: the size
	data []byte
}

type fileOpKind uint8

const (
	opWrite fileOpKind = iota
	opTruncate
	opPreallocate
)

// memDir is the content of a directory.
type memDir struct {
	current, durable map[string]*memNode
	pending          []dirOp
}

// dirOp is a change of a directory since its last SyncDir: the name from is
// removed (if not empty), then the name to set (if not empty). A rename
// within one directory is one operation, because file systems journal it
// whole; a rename between directories is one operation in each.
type dirOp struct {
	from, to string
	node     *memNode
}

func newFileNode() *memNode {
	return &memNode{current: newPages(), durable: newPages()}
}

func newDirNode() *memNode {
	return &memNode{dir: &memDir{current: make(map[string]*memNode), durable: make(map[string]*memNode)}}
}

// do applies op to the current content and remembers it as not synced.
func (n *memNode) do(op fileOp) {
	n.current.apply(op)
	n.pending = append(n.pending, op)
}

// copyOf joins bufs for a pending write.
func (n *memNode) copyOf(bufs ...[]byte) []byte {
	data := n.spare[:0]
	n.spare = nil
	for _, b := range bufs {
		data = append(data, b...)
	}
	return data
}

// sync makes the pending operations durable.
func (n *memNode) sync() {
	for _, op := range n.pending {
		n.durable.apply(op)
		if op.kind == opWrite {
			n.spare = op.data
		}
	}
	n.pending = nil
}

func (p *pages) apply(op fileOp) {
	switch op.kind {
	case opWrite:
		p.writeAt(op.data, op.off)
	case opTruncate:
		p.truncate(op.off)
	case opPreallocate:
		p.preallocate(op.off)
	}
}

func (d *memDir) do(op dirOp) {
	applyDirOp(d.current, op)
	d.pending = append(d.pending, op)
}

func (d *memDir) sync() {
	for _, op := range d.pending {
		applyDirOp(d.durable, op)
	}
	d.pending = nil
}

func applyDirOp(entries map[string]*memNode, op dirOp) {
	if op.from != "" {
		delete(entries, op.from)
	}
	if op.to != "" {
		entries[op.to] = op.node
	}
}

// keepSome makes durable what a disk might have written before a power loss. For a directory that
// is a prefix of its operations. For a file it is nothing, everything, a prefix whose last write is
// torn, or arbitrary sectors of all writes.
func (n *memNode) keepSome(rng *rand.Rand) {
	if n.dir != nil {
		n.dir.pending = n.dir.pending[:rng.IntN(len(n.dir.pending)+1)]
		n.dir.sync()
		return
	}
	if len(n.pending) == 0 {
		return
	}
	switch rng.IntN(4) {
	case 0:
		n.pending = nil
	case 1:
		n.sync()
	case 2:
		last := rng.IntN(len(n.pending))
		torn := n.pending[last]
		n.pending = n.pending[:last]
		n.sync()
		n.durable.applyTorn(torn, rng)
	case 3:
		for _, op := range n.pending {
			n.durable.applyTorn(op, rng)
		}
		n.pending = nil
	}
}

// applyTorn applies a random part of op. The size and the sectors of a write
// reach the disk independently: a file may have its new length and zeros
// where data should be.
func (p *pages) applyTorn(op fileOp, rng *rand.Rand) {
	if op.kind != opWrite {
		if rng.IntN(2) == 0 {
			p.apply(op)
		}
		return
	}
	style := rng.IntN(3) // 0: a prefix, 1: a suffix, 2: any sectors
	end := op.off + int64(len(op.data))
	cut := op.off + rng.Int64N(int64(len(op.data))+1)
	cut -= cut % sectorBytes
	for off := op.off; off < end; {
		next := min(end, off-off%sectorBytes+sectorBytes)
		keep := false
		switch style {
		case 0:
			keep = off < cut
		case 1:
			keep = off >= cut
		case 2:
			keep = rng.IntN(2) == 0
		}
		if keep {
			p.writeAt(op.data[off-op.off:next-op.off], off)
		}
		off = next
	}
	if rng.IntN(4) == 0 {
		p.size = max(p.size, end)
	}
}

// children returns the nodes of the durable entries in the order of their
// names, so that random choices depend on nothing but the seed.
func (d *memDir) children() []*memNode {
	nodes := make([]*memNode, 0, len(d.durable))
	for _, name := range sortedNames(d.durable) {
		nodes = append(nodes, d.durable[name])
	}
	return nodes
}

func sortedNames(entries map[string]*memNode) []string {
	names := make([]string, 0, len(entries))
	for name := range entries {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
