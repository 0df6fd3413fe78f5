package wal

import (
	"errors"

	"chronik/wal/vfs"
)

// EntryFiles are the log's files as seen by one replica's state machine, which may
// keep them: a file with a second name (vfs.FS.Link) is never written again, whatever
// the log does. So what a state machine needs of its entries for long need not be
// written a second time.
type EntryFiles struct {
	s                  *LogStore
	shardID, replicaID uint64
}

// EntryFiles returns the files with the entries of a replica.
func (s *LogStore) EntryFiles(shardID, replicaID uint64) EntryFiles {
	return EntryFiles{s: s, shardID: shardID, replicaID: replicaID}
}

// Complete has the log go on in the next file. All entries that were saved before the
// call then lie in complete files. What is left of the file in use stays empty, so
// call it rarely. It waits for the disk. Any error is final. Goroutine-safe.
func (f EntryFiles) Complete() error {
	r := newRequest()
	_, _, oldest := f.s.files.usage()
	r.addControl(kindRelease, control{oldest: oldest})
	r.nextFile = true
	return f.s.writer.submit(r)
}

// Locate returns the path of the complete file with the entry at index, how many bytes of
// it hold records, and where in it the entry's command ends. It returns false if there is
// no such entry, or if its file is still being written. The file may be released at any
// time unless the entry lies above the replica's last checkpoint; its path is never used
// again. Goroutine-safe.
func (f EntryFiles) Locate(index uint64) (path string, used, end int64, ok bool) {
	rep := f.s.find(f.shardID, f.replicaID)
	if rep == nil {
		return "", 0, 0, false
	}
	rep.mu.RLock()
	var at position
	if ok = !rep.log.empty() && index >= rep.log.first && index <= rep.log.last(); ok {
		at = rep.log.pos[index-rep.log.first]
	}
	rep.mu.RUnlock()
	if !ok {
		return "", 0, 0, false
	}
	path, used, ok = f.s.files.complete(at.file)
	return path, used, int64(at.off) + int64(at.size), ok
}

// Recycle takes a file back that the caller has kept and nobody reads any more: the log
// may use it again. It returns false if the file has a further name or the log has
// enough files; the caller then removes it. Goroutine-safe.
func (f EntryFiles) Recycle(path string) bool {
	return f.s.spares.takeBack(path)
}

// complete returns the path of a file that is not written any more, and how many bytes of it
// were.
func (t *fileTable) complete(id uint32) (path string, used int64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	file := t.byID[id]
	if file == nil || file == t.live[len(t.live)-1] {
		return "", 0, false
	}
	if file.used == 0 {
		return file.path, file.capacity, true // of an earlier run
	}
	return file.path, file.used, true
}

// takeBack moves a file that had left the log into its directory, under a sequence that no
// file has had, and has it wait for its next use.
func (p *spares) takeBack(path string) bool {
	info, err := p.opts.FS.Stat(path)
	if err != nil || info.Links != 1 || info.Size != p.opts.FileBytes {
		return false
	}
	seq, ok := p.recycleSeq()
	if !ok {
		return false
	}
	f := &walFile{seq: seq, path: filePath(p.opts.Dir, seq), capacity: info.Size}
	if file, err := p.opts.FS.Open(path); err == nil { // its readers have left it in memory
		vfs.Forget(file)
		file.Close()
	}
	if err := p.opts.FS.Rename(path, f.path); err != nil {
		return false
	}
	p.recycle([]*walFile{f})
	return true
}

// recycleSeq returns a new sequence if one more file may wait for its next use.
func (p *spares) recycleSeq() (seq uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.copyOnWrite || len(p.old) >= p.keep() {
		return 0, false
	}
	return p.newSeq(), true
}

// errKept tells that somebody has kept a file that the log has released.
var errKept = errors.New("wal: released file has another hard link")
