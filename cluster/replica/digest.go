package replica

import (
	"errors"
	"io/fs"
	"path/filepath"

	"chronik/wal/vfs"
)

// Digest is a hash over everything that a shard's state machine did for the
// entries below a Raft index (R5).
type Digest struct {
	Index uint64 `msgpack:"index"`
	Value uint64 `msgpack:"value"`
}

const (
	// digestEvery is the index interval between stored digests. The indexes are multiples of it, so
	// all replicas store the same ones.
	digestEvery = 64
	// digestsKept bounds how far apart two replicas can be and still be compared.
	digestsKept = 256
)

// digests is a ring of the most recent digests.
type digests [digestsKept]Digest

// passed records the digest before the entry at index is applied. last is the index of the previous
// command; the entries between the two are not commands on any replica.
func (d *digests) passed(last, index, value uint64) {
	if at := index / digestEvery; at > last/digestEvery {
		d[at%digestsKept] = Digest{Index: at * digestEvery, Value: value}
	}
}

// Digests returns the digests that are kept, in no order. Goroutine-safe.
func (d *Data) Digests() []Digest {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]Digest, 0, digestsKept)
	for _, x := range d.digests {
		if x.Index > 0 {
			out = append(out, x)
		}
	}
	return out
}

// divergedMark is a directory inside the replica's directory, because mkdir is a single step.
const divergedMark = "diverged"

// SetDiverged durably records that the replica's state differs from the majority's. The replica
// must not serve anything afterwards, even after a restart. It blocks on the disk. Goroutine-safe.
func (d *Data) SetDiverged() error {
	d.diverged.Store(true)
	return vfs.MkdirAllDurable(d.opts.FS, filepath.Join(d.dir, divergedMark))
}

// Diverged reports whether the replica's state differs from the majority's. Goroutine-safe.
func (d *Data) Diverged() bool { return d.diverged.Load() }

// loadDiverged reads the mark.
func (d *Data) loadDiverged() error {
	_, err := d.opts.FS.Stat(filepath.Join(d.dir, divergedMark))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	d.diverged.Store(err == nil)
	return err
}
