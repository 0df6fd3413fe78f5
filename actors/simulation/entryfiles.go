package simulation

import (
	"errors"
	"fmt"
	"path"
)

// logFileBytes is the size at which the next file of a log begins.
const logFileBytes = 2 << 10

// entryFiles provides the log files in which partitions may keep their records. The log model has
// no files, so they are written when a flush needs them.
type entryFiles struct {
	n         *node
	shard, id uint64
	files     []*entryFile
	places    map[uint64]entryPlace // by index
}

type entryFile struct {
	name    string
	content []byte
}

type entryPlace struct {
	file *entryFile
	end  int64
}

// Complete implements partlog.EntryLog.
func (e *entryFiles) Complete() error {
	var errs []error
	for _, f := range e.files {
		errs = append(errs, e.n.mem.Remove(f.name))
	}
	e.files, e.places = nil, make(map[uint64]entryPlace)
	p := e.n.peer(e.shard)
	if p == nil || p.id != e.id {
		return errors.Join(errs...)
	}
	var f *entryFile
	for i := max(p.disk.base, p.disk.checkpoint) + 1; i <= min(p.applied, p.disk.last()); i++ {
		if f == nil || len(f.content) >= logFileBytes {
			f = &entryFile{name: path.Join(path.Dir(logFile), fmt.Sprint(e.n.w.counts["log file"]))}
			e.n.w.counts["log file"]++
			e.files = append(e.files, f)
		}
		f.content = append(f.content, p.disk.entries[i-p.disk.base-1].cmd...)
		e.places[i] = entryPlace{f, int64(len(f.content))}
	}
	for _, f := range e.files {
		errs = append(errs, createDurably(e.n.mem, f.name, f.content))
	}
	return errors.Join(errs...)
}

// Locate implements partlog.EntryLog.
func (e *entryFiles) Locate(index uint64) (name string, used, end int64, ok bool) {
	at, ok := e.places[index]
	if !ok {
		return "", 0, 0, false
	}
	return at.file.name, int64(len(at.file.content)), at.end, true
}

// Recycle implements partlog.EntryLog: the model has no use for old files.
func (*entryFiles) Recycle(string) bool { return false }
