package wal

import (
	"errors"
	"fmt"
	"path/filepath"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal/vfs"
)

// Values of DumpRecord.Kind that do not describe a record.
const (
	// DumpEnd marks where the records of a file end.
	DumpEnd = "end"
	// DumpUnused marks a file without records: prepared ahead, or recycled.
	DumpUnused = "unused"
)

// DumpRecord describes one record of the log, or the end of a file's records, for diagnostic
// output.
type DumpRecord struct {
	File       string        `json:"file"`
	Offset     int64         `json:"offset"`           // of the record in its file, bytes
	Bytes      int64         `json:"bytes"`            // with header and padding; 0 for the end
	LSN        uint64        `json:"lsn"`              // number of the record in the log
	Synced     uint64        `json:"synced,omitempty"` // highest LSN known durable when it was written (R12)
	Kind       string        `json:"kind"`
	ShardID    uint64        `json:"shard,omitempty"`
	ReplicaID  uint64        `json:"replica,omitempty"`
	Term       uint64        `json:"term,omitempty"` // hard state, if the record has one
	Vote       uint64        `json:"vote,omitempty"`
	Commit     uint64        `json:"commit,omitempty"`
	Snapshot   *pb.Snapshot  `json:"snapshot,omitempty"`
	Bootstrap  *pb.Bootstrap `json:"bootstrap,omitempty"`
	FirstIndex uint64        `json:"first_index,omitempty"` // of the entries
	LastIndex  uint64        `json:"last_index,omitempty"`  // of the entries; of the replica's log in a base record
	Entries    []DumpEntry   `json:"entries,omitempty"`
	Link       *DumpLink     `json:"link,omitempty"`   // in file-start and release records
	Damage     string        `json:"damage,omitempty"` // for an end: why there is no valid record here; empty if nothing was written
}

// DumpEntry is one Raft entry of a record.
type DumpEntry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Bytes int64  `json:"bytes"` // header and command
	// Command is the input of the shard's state machine, or nil for Raft's internal entries. This
	// package does not interpret it.
	Command []byte `json:"-"`
	Error   string `json:"error,omitempty"` // why there is no command
}

// DumpLink describes how a file is chained to the others.
type DumpLink struct {
	PrevFile   uint64 `json:"prev_file,omitempty"` // file before this one
	PrevEnd    uint64 `json:"prev_end,omitempty"`  // its records above this LSN are ignored
	OldestFile uint64 `json:"oldest_file"`         // oldest file that is needed
}

// Dump calls fn for every record in the log files of dir, in file order, and for the end of each
// file. It stops at fn's first error and returns it. Dump takes no lock and writes nothing, so it
// also works on a copy or next to a running node, where the last record may appear corrupt. It
// includes records that recovery ignores (truncated tails, released files). It fails on file system
// errors, with *VersionError for a newer format, and if dir contains no log files.
func Dump(fsys vfs.FS, dir string, fn func(DumpRecord) error) error {
	names, err := fsys.List(dir)
	if err != nil {
		return fmt.Errorf("dump: %w", err)
	}
	found := false
	for _, name := range names { // sorted; sequences have a fixed width
		seq, ok := parseFileName(name)
		if !ok {
			continue
		}
		found = true
		if err := dumpFile(fsys, filePath(dir, seq), seq, fn); err != nil {
			return err
		}
	}
	if !found {
		return fmt.Errorf("%s contains no write-ahead log", dir)
	}
	return nil
}

func dumpFile(fsys vfs.FS, path string, seq uint64, fn func(DumpRecord) error) error {
	f, err := fsys.Open(path)
	if err != nil {
		return fmt.Errorf("dump: %w", err)
	}
	defer f.Close()
	name := filepath.Base(path)
	b := make([]byte, fileHeaderBytes)
	var h fileHeader
	if err = readFull(f, b, 0); err == nil {
		h, err = decodeFileHeader(b)
	}
	if version, ok := errors.AsType[*VersionError](err); ok {
		version.Path = path
		return version
	}
	if err != nil || h.seq != seq {
		unused := DumpRecord{File: name, Kind: DumpUnused}
		if !isZero(b) && err != nil {
			unused.Damage = err.Error()
		}
		return fn(unused)
	}
	sc, err := newScanner(f, path, h.storeID, seq)
	if err != nil {
		return err
	}
	sc.verifyAll = true
	return dumpRecords(sc, name, fn)
}

func dumpRecords(sc *scanner, name string, fn func(DumpRecord) error) error {
	var rec scanned
	for off := int64(recordsOffset); ; off += rec.size {
		err := sc.record(off, &rec)
		if err == nil {
			d := dumped(name, &rec)
			if err := sc.dumpEntries(&d, &rec); err != nil {
				return err
			}
			if err := fn(d); err != nil {
				return err
			}
			continue
		}
		if !isDamage(err) {
			return err
		}
		end := DumpRecord{File: name, Offset: off, Kind: DumpEnd}
		if off == recordsOffset {
			end.Kind = DumpUnused
		}
		if !errors.Is(err, errNoRecord) {
			end.Damage = err.Error() // in a recycled file, this may be old content
		}
		return fn(end)
	}
}

func dumped(file string, rec *scanned) DumpRecord {
	d := DumpRecord{
		File: file, Offset: rec.off, Bytes: rec.size, LSN: rec.lsn, Synced: rec.synced, Kind: rec.kind.String(),
		ShardID: rec.small.shard, ReplicaID: rec.small.replica, LastIndex: rec.small.last,
		Term: rec.small.state.Term, Vote: rec.small.state.Vote, Commit: rec.small.state.Commit,
	}
	if rec.small.flags&flagSnapshot != 0 {
		if ss, err := decodeSnapshot(rec.small.snapshot); err == nil {
			d.Snapshot = &ss
		}
	}
	if rec.small.flags&flagBootstrap != 0 {
		var bs pb.Bootstrap
		if bs.Unmarshal(rec.small.bootstrap) == nil {
			d.Bootstrap = &bs
		}
	}
	if n := len(rec.entries); n > 0 {
		d.FirstIndex, d.LastIndex = rec.entries[0].index, rec.entries[n-1].index
	}
	if rec.kind == kindFileStart || rec.kind == kindRelease {
		d.Link = &DumpLink{PrevFile: rec.control.prevSeq, PrevEnd: rec.control.prevEnd, OldestFile: rec.control.oldest}
	}
	return d
}

// dumpEntries adds the entries of a record that is intact.
func (s *scanner) dumpEntries(d *DumpRecord, rec *scanned) error {
	for _, e := range rec.entries {
		b := make([]byte, e.size)
		if err := readFull(s.f, b, e.off); err != nil {
			return fmt.Errorf("dump: %w", err)
		}
		entry, err := decodeEntry(b)
		if err != nil {
			return fmt.Errorf("dump entry %d: %w", e.index, err)
		}
		shown := DumpEntry{Index: e.index, Term: e.term, Bytes: e.size}
		if shown.Command, err = Command(entry); err != nil {
			shown.Error = err.Error()
		}
		d.Entries = append(d.Entries, shown)
	}
	return nil
}
