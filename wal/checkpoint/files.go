package checkpoint

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"chronik/wal/vfs"
)

const (
	fullSuffix      = ".full"
	deltaSuffix     = ".delta"
	temporarySuffix = ".tmp"

	sequenceDigits = 20
)

// chainFile is a published file.
type chainFile struct {
	sequence uint64
	kind     uint8
	path     string
}

func newChainFile(dir string, sequence uint64, kind uint8) chainFile {
	suffix := deltaSuffix
	if kind == kindFull {
		suffix = fullSuffix
	}
	name := fmt.Sprintf("%0*d%s", sequenceDigits, sequence, suffix)
	return chainFile{sequence: sequence, kind: kind, path: filepath.Join(dir, name)}
}

// parseName returns false for names that newChainFile does not give.
func parseName(dir, name string) (chainFile, bool) {
	kind := uint8(kindDelta)
	digits, found := strings.CutSuffix(name, deltaSuffix)
	if !found {
		kind = kindFull
		digits, found = strings.CutSuffix(name, fullSuffix)
	}
	sequence, err := strconv.ParseUint(digits, 10, 64)
	if !found || err != nil || len(digits) != sequenceDigits || sequence == 0 {
		return chainFile{}, false
	}
	return newChainFile(dir, sequence, kind), true
}

// contents is what a checkpoint directory holds. Files with other names are
// not ours and are left alone.
type contents struct {
	chain     []chainFile // the newest full file and the deltas after it
	obsolete  []string    // published files before that
	temporary []string    // files that were not published
}

// scan classifies the names in dir. It opens no file.
func scan(fsys vfs.FS, dir string) (contents, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return contents{}, fmt.Errorf("open checkpoints in %s: %w", dir, err)
	}
	var found contents
	for _, name := range names {
		published, isTemporary := strings.CutSuffix(name, temporarySuffix)
		file, ok := parseName(dir, published)
		switch {
		case !ok:
		case isTemporary:
			found.temporary = append(found.temporary, file.path+temporarySuffix)
		default:
			found.chain = append(found.chain, file)
		}
	}
	slices.SortFunc(found.chain, func(a, b chainFile) int {
		return cmp.Or(cmp.Compare(a.sequence, b.sequence), cmp.Compare(a.kind, b.kind))
	})
	return found, found.cut()
}

// cut moves the files before the newest full one from the chain to the obsolete list, and checks
// that the rest has no gaps.
func (c *contents) cut() error {
	if len(c.chain) == 0 {
		return nil
	}
	newest := len(c.chain) - 1
	for newest >= 0 && c.chain[newest].kind != kindFull {
		newest--
	}
	if newest < 0 {
		return &CorruptionError{Path: c.chain[0].path, Err: errNoFull}
	}
	for _, file := range c.chain[:newest] {
		c.obsolete = append(c.obsolete, file.path)
	}
	c.chain = c.chain[newest:]
	for i, file := range c.chain {
		if file.sequence != c.chain[0].sequence+uint64(i) {
			return &CorruptionError{Path: file.path, Err: errGap}
		}
	}
	return nil
}
