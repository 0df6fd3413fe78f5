package simulation

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"chronik/protocol/batch"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// damage describes injected corruption that is not repaired yet.
type damage struct {
	hit []span // ranges that may be unreadable; all others must stay readable
	bad string // a file whose reads fail
	// help is how many more record requests the peers answer; negative for all.
	help int
	// source is the only node that answers them; nil for any.
	source *node
}

// span is an offset range of a partition, [from, to).
type span struct {
	partition uint64
	from, to  int64
}

// excuses reports whether a read may fail. d may be nil. Reads next to the bad file may also get
// the I/O error until the node has marked the file as corrupt.
func (d *damage) excuses(partition uint64, offset int64, err error) bool {
	return d != nil && slices.ContainsFunc(d.hit, func(s span) bool {
		return s.partition == partition && (s.from <= offset && offset < s.to || errors.Is(err, syscall.EIO))
	})
}

// rebuilds reports whether a read failed because the node is replacing all of a corrupt, compacted
// partition. Until that completes, the partition has parts of two compactions and must not be read.
func (n *node) rebuilds(partition uint64, err error) bool {
	corrupt, ok := errors.AsType[*partlog.CorruptionError](err)
	if !ok || n.rotten == nil || !slices.ContainsFunc(n.rotten.hit, func(s span) bool { return s.partition == partition }) {
		return false
	}
	_, err = n.mem.Stat(path.Join(corrupt.Path, "rebuilding"))
	return err == nil
}

// helped counts a request for records, and reports whether a peer answers it. d may be nil.
func (d *damage) helped(by *node) bool {
	if d != nil && d.source != nil && d.source != by {
		return false
	}
	if d == nil || d.help < 0 {
		return true
	}
	answered := d.help > 0
	d.help = max(d.help-1, 0)
	return answered
}

// rot flips a bit in a record file, deletes the file or makes it unreadable. The node must be
// stopped.
func (n *node) rot() {
	kinds := [][]string{{".spill"}, {".log", ".kept", ".wal"}}[n.w.rng.IntN(2)]
	n.rotOneOf(func(file string) bool { return slices.Contains(kinds, path.Ext(file)) })
}

// rotOneOf corrupts one of the matching files.
func (n *node) rotOneOf(matches func(file string) bool) {
	w := n.w
	files := slices.DeleteFunc(n.filesBelow(path.Join(dataDir, "replicas")), func(f string) bool {
		return !matches(f) || slices.Contains(n.scarred, f)
	})
	if len(files) == 0 {
		return
	}
	name := files[w.rng.IntN(len(files))]
	content, err := vfs.ReadFile(n.mem, name)
	if err != nil {
		panic(err)
	}
	switch dice := w.rng.IntN(4); {
	case dice == 0 || len(content) == 0:
		w.happens("file lost", n, name)
		n.rotten = &damage{hit: n.spansOf(name, content, -1), help: -1}
		n.lose(name)
	case dice == 1:
		w.happens("file unreadable", n, name)
		n.rotten = &damage{hit: n.spansOf(name, content, -1), bad: name, help: -1}
	default:
		at := w.rng.IntN(len(content))
		w.happens("bit flipped", n, fmt.Sprint(name, " at ", at))
		n.rotten = &damage{hit: n.spansOf(name, content, int64(at)), help: -1}
		n.scarred = append(n.scarred, name)
		n.overwrite(name, int64(at), content[at]^1<<w.rng.IntN(8))
	}
}

func (n *node) overwrite(name string, at int64, b byte) {
	f, err := n.mem.OpenReadWrite(name)
	if err != nil {
		panic(err)
	}
	defer f.Close()
	_, err = f.WriteAt([]byte{b}, at)
	if err := errors.Join(err, f.Sync()); err != nil {
		panic(err)
	}
}

// spansOf returns the records that depend on one byte of a file, or on any byte if at is negative.
// It parses the formats independently of the product's code.
func (n *node) spansOf(name string, content []byte, at int64) (hit []span) {
	switch path.Ext(name) {
	case ".spill":
		hit = extentsOf(content, at)
	case ".wal": // other partitions may hold hard links to it
		for _, f := range n.filesBelow(path.Dir(path.Dir(name))) {
			if path.Ext(f) == ".kept" {
				hit = append(hit, n.segmentOf(f))
			}
		}
	default:
		hit = []span{n.segmentOf(name)}
	}
	for i := range hit {
		hit[i].from = n.gapBefore(path.Join(path.Dir(path.Dir(name)), fmt.Sprint("p", hit[i].partition)), hit[i].from)
	}
	return hit
}

// gapBefore returns the start of the compaction gap that ends at offset. A read in the gap
// continues to offset.
func (n *node) gapBefore(dir string, offset int64) int64 {
	for _, f := range slices.Backward(n.filesBelow(dir)) {
		if own := numbersOf(f); path.Ext(f) == ".log" && len(own) > 1 && own[1] == offset {
			offset = own[0]
			_ = partlog.DumpSegment(n.mem, f, func(_ int64, b batch.Batch) error { // up to the first corrupt batch
				offset = b.NextOffset()
				return nil
			})
		}
	}
	return offset
}

// numbersOf returns the numbers in a segment's name: its base offset and, if it was rewritten, its
// end offset and more.
func numbersOf(name string) (out []int64) {
	for s := range strings.SplitSeq(strings.TrimSuffix(path.Base(name), path.Ext(name)), "-") {
		x, _ := strconv.ParseInt(s, 10, 64) // the names are the node's
		out = append(out, x)
	}
	return out
}

// extentsOf is spansOf for a spill file. A flipped bit in its directory affects no records.
func extentsOf(file []byte, at int64) (hit []span) {
	const footer, entry = 40, 48
	if len(file) < footer || !strings.HasSuffix(string(file), "CHRSPILL") {
		return nil // no checkpoint references it
	}
	field := func(b []byte, i int) int64 { return int64(binary.BigEndian.Uint64(b[8*i:])) }
	end := len(file) - footer
	for e := range slices.Chunk(file[min(field(file[end:], 1), int64(end)):end], entry) {
		if len(e) == entry && (at < 0 || field(e, 3) <= at && at < field(e, 3)+field(e, 4)) {
			hit = append(hit, span{uint64(field(e, 0)), field(e, 1), field(e, 2)})
		}
	}
	return hit
}

// segmentOf returns the offsets that a segment may have: up to the end in its name, or to the next one.
func (n *node) segmentOf(name string) span {
	partition, _ := strconv.ParseUint(path.Base(path.Dir(name))[1:], 10, 64)
	own := numbersOf(name)
	if len(own) > 1 {
		return span{partition, own[0], own[1]}
	}
	s := span{partition, own[0], math.MaxInt64}
	for _, f := range n.filesBelow(path.Dir(name)) {
		if base := numbersOf(f)[0]; base > s.from && (path.Ext(f) == ".log" || path.Ext(f) == ".kept") {
			s.to = min(s.to, base)
		}
	}
	return s
}

func (n *node) filesBelow(name string) (files []string) {
	names, err := n.mem.List(name)
	if err != nil {
		return []string{name} // not a directory
	}
	for _, each := range names {
		files = append(files, n.filesBelow(path.Join(name, each))...)
	}
	return files
}

// refuseReads makes reads of the bad file fail in a starting process.
func (n *node) refuseReads() {
	if n.rotten != nil && n.rotten.bad != "" {
		n.unread = n.fs.Inject(vfs.Rule{Ops: vfs.OpRead, Path: n.rotten.bad, Err: syscall.EIO})
	}
}

// goWithoutHelp makes the peers stop serving records to a corrupt node, possibly in the middle of a
// repair. The node may hold the only replica left, so it must not lose more data meanwhile.
func (n *node) goWithoutHelp() {
	w := n.w
	n.rotten.help = max(0, w.rng.IntN(6)-1)
	w.happens("help ends", n, fmt.Sprint("after ", n.rotten.help, " answers"))
	for range 15 {
		if w.sleep(100 * time.Millisecond); !n.serves() {
			continue
		}
		for _, d := range n.Shards.AllData() {
			if n.stored(d.ShardID(), d.ReplicaID()).image == nil {
				n.readAll(d, "")
			}
		}
	}
	n.rotten.help = -1
}

// mended ends the period in which the node's records may be unreadable.
func (n *node) mended() {
	if n.rotten = nil; n.up {
		if n.unread != nil {
			n.unread.Remove()
		}
		for _, d := range n.Shards.AllData() {
			n.audit(d.ShardID())
		}
	}
}

// unreadable handles a failed client read. Only injected corruption justifies one.
func (n *node) unreadable(p place, offset int64, err error) {
	if n.rotten == nil {
		n.w.failf("%s: %v cannot be read at %d: %v", n.name, p, offset, err)
	}
}
