package archive

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"path/filepath"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Writer writes a file with records of one partition.
type Writer struct {
	a    *Archive
	f    vfs.File
	sum  hash.Hash
	file File
}

// Create starts a file in the named backup for a partition's records from an offset on.
func (a *Archive) Create(name, topic string, partition int32, from int64) (*Writer, error) {
	dir := filepath.Join(name, topic)
	if err := vfs.MkdirAllDurable(a.fs, filepath.Join(a.dir, dir)); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, fmt.Sprintf("%d-%020d.log", partition, from))
	f, err := a.fs.Create(filepath.Join(a.dir, path))
	if err != nil {
		return nil, err
	}
	return &Writer{a: a, f: f, sum: sha256.New(), file: File{Path: path, From: from, To: from}}, nil
}

// Append writes a batch whose offsets are higher than those before.
func (w *Writer) Append(b batch.Batch) error {
	if _, err := w.f.WriteAt(b, w.file.Bytes); err != nil {
		return err
	}
	w.sum.Write(b)
	w.file.Bytes += int64(len(b))
	w.file.Last, w.file.To = b.BaseOffset(), b.NextOffset()
	w.file.Largest = max(w.file.Largest, int64(len(b)))
	return nil
}

// Size returns how many bytes were written.
func (w *Writer) Size() int64 { return w.file.Bytes }

// Finish makes the file durable. If the file is empty, Finish removes it and ok is false.
func (w *Writer) Finish() (file File, ok bool, err error) {
	defer w.f.Close()
	path := filepath.Join(w.a.dir, w.file.Path)
	if w.file.Bytes == 0 {
		return File{}, false, w.a.fs.Remove(path)
	}
	if err := w.f.Sync(); err != nil {
		return File{}, false, err
	}
	w.file.SHA256 = hex.EncodeToString(w.sum.Sum(nil))
	return w.file, true, w.a.fs.SyncDir(filepath.Dir(path))
}

// Abandon closes and removes the file, for example when the disk is full.
func (w *Writer) Abandon() error {
	w.f.Close()
	return w.a.fs.Remove(filepath.Join(w.a.dir, w.file.Path))
}

// Verify reads a file and compares it with its checksum.
func (a *Archive) Verify(file File) error {
	f, err := a.fs.Open(filepath.Join(a.dir, file.Path))
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size != file.Bytes {
		return fmt.Errorf("%s is corrupt: it has %d bytes, not %d", file.Path, size, file.Bytes)
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size)); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != file.SHA256 {
		return fmt.Errorf("%s is corrupt: checksum mismatch", file.Path)
	}
	return nil
}

// Scan is [Archive.Verify] and [Archive.Read] in one pass. The batches are intact only if it
// returns nil.
func (a *Archive) Scan(file File, visit func(batch.Batch)) error {
	sum := sha256.New()
	err := a.Read(file, func(b batch.Batch) error {
		sum.Write(b)
		visit(b)
		return nil
	})
	if err == nil && hex.EncodeToString(sum.Sum(nil)) == file.SHA256 {
		return nil
	}
	return cmp.Or(a.Verify(file), err, fmt.Errorf("%s changed while it was read", file.Path))
}

// Has reports whether all files exist and have the expected size.
func (a *Archive) Has(files []File) bool {
	for _, f := range files {
		if info, err := a.fs.Stat(filepath.Join(a.dir, f.Path)); err != nil || info.Size != f.Bytes {
			return false
		}
	}
	return true
}

// EndsWith reports whether b is the last batch of a file. It ignores the leader epoch, which can
// differ between brokers.
func (a *Archive) EndsWith(file File, b batch.Batch) (bool, error) {
	const same = 16 // skips base offset, length and leader epoch
	f, err := a.fs.Open(filepath.Join(a.dir, file.Path))
	if err != nil {
		return false, err
	}
	defer f.Close()
	if size, err := f.Size(); err != nil || size != file.Bytes || size < int64(len(b)) {
		return false, err
	}
	end := make([]byte, len(b))
	if _, err := f.ReadAt(end, file.Bytes-int64(len(b))); err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	return batch.Batch(end).BaseOffset() == b.BaseOffset() && string(end[same:]) == string(b[same:]), nil
}

// Read calls visit for each batch of a file, in order. A batch is valid until visit returns.
func (a *Archive) Read(file File, visit func(batch.Batch) error) error {
	f, err := a.fs.Open(filepath.Join(a.dir, file.Path))
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if err := read(f, size, visit); err != nil {
		return fmt.Errorf("%s: %w", file.Path, err)
	}
	return nil
}

func read(f io.ReaderAt, size int64, visit func(batch.Batch) error) error {
	var buf []byte
	for at := int64(0); at < size; {
		var head [batch.HeaderSize]byte
		if _, err := f.ReadAt(head[:min(batch.HeaderSize, size-at)], at); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		n := int64(batch.Batch(head[:]).Size())
		if n < batch.HeaderSize || n > size-at {
			return fmt.Errorf("corrupt at byte %d: no record batch", at)
		}
		if int64(cap(buf)) < n {
			buf = make([]byte, n)
		}
		buf = buf[:n]
		if _, err := f.ReadAt(buf, at); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		b, _, err := batch.Next(buf)
		if err == nil && !b.VerifyCRC() {
			err = errChecksum
		}
		if err != nil {
			return fmt.Errorf("corrupt at byte %d: %w", at, err)
		}
		if err := visit(b); err != nil {
			return err
		}
		at += n
	}
	return nil
}
