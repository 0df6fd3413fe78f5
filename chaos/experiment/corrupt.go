package experiment

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
)

// flippedByte is a byte of a segment that the run has corrupted.
type flippedByte struct {
	node int
	path string
	file fs.FileInfo
}

// gone reports whether the file was repaired, compacted or deleted. All of these replace or remove it.
func (b flippedByte) gone() bool {
	now, err := os.Stat(b.path)
	return err != nil || !os.SameFile(b.file, now)
}

// corrupt flips a byte in a sealed segment of a running node. All corrupt files are on one node, so
// that an intact replica remains even if another node loses its disk.
func (r *runner) corrupt(h *activeEvent) error {
	r.flipped = slices.DeleteFunc(r.flipped, flippedByte.gone)
	if len(r.flipped) > 0 {
		h.nodes = []int{r.flipped[0].node}
	}
	node := h.nodes[0]
	segments := sealedSegments(r.cluster.Dir(node))
	if len(segments) == 0 {
		return skipped{fmt.Errorf("%s has no sealed segment", r.name(node))}
	}
	rng := rand.New(rand.NewPCG(h.Draw, 5))
	path := oneOf(rng, segments...)
	file, err := flip(path, rng)
	if err != nil {
		return skipped{err} // the node may have replaced the file meanwhile
	}
	r.flipped = append(r.flipped, flippedByte{node, path, file})
	return nil
}

// sealedSegments returns all segment files in a data directory except the newest of each partition.
func sealedSegments(dir string) (sealed []string) {
	previous := ""
	filepath.WalkDir(filepath.Join(dir, "replicas"), func(path string, _ fs.DirEntry, _ error) error { //nolint:errcheck // files come and go
		if filepath.Ext(path) == ".log" {
			if filepath.Dir(path) == filepath.Dir(previous) {
				sealed = append(sealed, previous)
			}
			previous = path
		}
		return nil
	})
	return sealed
}

func flip(path string, rng *rand.Rand) (fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() == 0 {
		return nil, errors.New("the segment is empty")
	}
	b, at := make([]byte, 1), rng.Int64N(info.Size())
	if _, err := f.ReadAt(b, at); err != nil {
		return nil, err
	}
	b[0] ^= 0xff
	_, err = f.WriteAt(b, at)
	return info, err
}
