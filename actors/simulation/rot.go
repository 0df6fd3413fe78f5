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

// damage is what has happened to records on a disk and has yet to be mended.
type damage struct {
	hit []span // what it may cost; all else has to stay readable
	bad string // a file that the disk does not give
	// help is how many more questions for records the other nodes answer; negative for all.
	help int
	// source is the only node that answers them; nil for any.
	source *node
}

// span is offsets of a partition, [from, to).
type span struct {
	partition uint64
	from, to  int64
}

// excuses tells if a read may fail. d may be nil. The disk's own error may also meet those who read
// beside the bad file, until the node has taken it for damage.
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

// rot has a bit flip in a file with records, or the file be gone, or unreadable. The node does not run.
func (n *node) rot() {
	kinds := [][]string{{".spill"}, {".log", ".kept", ".wal"}}[n.w.rng.IntN(2)]
	n.rotOneOf(func(file string) bool { return slices.Contains(kinds, path.Ext(file)) })
}

// rotOneOf does that to one of the files that match.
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

// spansOf returns the records that depend on a byte of a file, or on any if at is negative. It goes
// by the formats, not by what the product makes of them.
func (n *node) spansOf(name string, content []byte, at int64) (hit []span) {
	switch path.Ext(name) {
	case ".spill":
		hit = extentsOf(content, at)
	case ".wal": // other partitions may have it by other names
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

// gapBefore returns from where on compaction has left nothing below an offset: who reads there goes on to it.
func (n *node) gapBefore(dir string, offset int64) int64 {
	for _, f := range slices.Backward(n.filesBelow(dir)) {
		if own := numbersOf(f); path.Ext(f) == ".log" && len(own) > 1 && own[1] == offset {
			offset = own[0]
			_ = partlog.DumpSegment(n.mem, f, func(_ int64, b batch.Batch) error { // as far as it is sound
				offset = b.NextOffset()
				return nil
			})
		}
	}
	return offset
}

// numbersOf returns those in the name of a segment: its base offset, and its end and more if it was rewritten.
func numbersOf(name string) (out []int64) {
	for s := range strings.SplitSeq(strings.TrimSuffix(path.Base(name), path.Ext(name)), "-") {
		x, _ := strconv.ParseInt(s, 10, 64) // the names are the node's
		out = append(out, x)
	}
	return out
}

// extentsOf does that for a spill file. A wrong bit in its directory costs nothing.
func extentsOf(file []byte, at int64) (hit []span) {
	const footer, entry = 40, 48
	if len(file) < footer || !strings.HasSuffix(string(file), "CHRSPILL") {
		return nil // no checkpoint counts on it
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
		return []string{name} // it is no directory
	}
	for _, each := range names {
		files = append(files, n.filesBelow(path.Join(name, each))...)
	}
	return files
}

// refuseReads has the disk of a process that begins not give the file that is bad.
func (n *node) refuseReads() {
	if n.rotten != nil && n.rotten.bad != "" {
		n.unread = n.fs.Inject(vfs.Rule{Ops: vfs.OpRead, Path: n.rotten.bad, Err: syscall.EIO})
	}
}

// goWithoutHelp has the other nodes stop answering a node with damage, perhaps in the middle of a
// repair. It may be the only one left: whatever it does meanwhile must cost it nothing more.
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

// mended ends the time in which records of a node may be unreadable.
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

// unreadable takes that a client cannot read records, for which only rot is a reason.
func (n *node) unreadable(p place, offset int64, err error) {
	if n.rotten == nil {
		n.w.failf("%s: %v cannot be read at %d: %v", n.name, p, offset, err)
	}
}
