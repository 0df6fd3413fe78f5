package wal

import (
	"errors"

	"chronik/wal/vfs"
)

// EntryFiles gives one replica's state machine access to the log's files. The state machine may
// keep a file by hard-linking it (vfs.FS.Link); the log never overwrites a file that has another
// link. Data that the state machine needs long-term therefore does not have to be written twice.
type EntryFiles struct {
	s                  *LogStore
	shardID, replicaID uint64
}

// EntryFiles returns the files with the entries of a replica.
func (s *LogStore) EntryFiles(shardID, replicaID uint64) EntryFiles {
	return EntryFiles{s: s, shardID: shardID, replicaID: replicaID}
}

// Complete rolls the log to the next file, so that all entries saved before the call are in
// complete files. The rest of the active file stays unused, so call it rarely. It blocks on the
// disk. Any error is final. Goroutine-safe.
func (f EntryFiles) Complete() error {
	r := newRequest()
	_, _, oldest := f.s.files.usage()
	r.addControl(kindRelease, control{oldest: oldest})
	r.nextFile = true
	return f.s.writer.submit(r)
}

// Locate returns the path of the complete file that contains the entry at index, the number of
// bytes in that file that hold records, and the position where the entry's command ends. It returns
// false if there is no such entry or its file is still being written. The file may be released at
// any time unless the entry is above the replica's last checkpoint; its path is never reused.
// Goroutine-safe.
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

// Recycle returns a kept file that has no more readers to the log for reuse. It returns false if
// the file has another hard link or the log has enough files; the caller then removes it.
// Goroutine-safe.
func (f EntryFiles) Recycle(path string) bool {
	return f.s.spares.takeBack(path)
}

// complete returns the path of a file that is no longer written, and the number of bytes written to
// it.
func (t *fileTable) complete(id uint32) (path string, used int64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	file := t.byID[id]
	if file == nil || file == t.live[len(t.live)-1] {
		return "", 0, false
	}
	if file.used == 0 {
		return file.path, file.capacity, true // written by an earlier process
	}
	return file.path, file.used, true
}

// takeBack moves a kept file back into the log's directory under a new sequence and queues it for
// reuse.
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
	if file, err := p.opts.FS.Open(path); err == nil { // drop the pages that its readers left in the page cache
		vfs.Forget(file)
		file.Close()
	}
	if err := p.opts.FS.Rename(path, f.path); err != nil {
		return false
	}
	p.recycle([]*walFile{f})
	return true
}

// recycleSeq returns a new sequence if the queue of files for reuse can take one more.
func (p *spares) recycleSeq() (seq uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.copyOnWrite || len(p.old) >= p.keep() {
		return 0, false
	}
	return p.newSeq(), true
}

// errKept reports that a released file has another hard link and must not be reused.
var errKept = errors.New("wal: released file has another hard link")
