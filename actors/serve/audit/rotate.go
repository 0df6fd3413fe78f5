package audit

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"chronik/wal/vfs"
)

// A full file FILE is renamed to FILE.00000001, FILE.00000002 and so on. At the size bound the
// oldest of these is reduced to FILE.00000001.changes, which lacks the expendable records. Reduced
// files are removed only while they alone exceed half of the bound, so only changes displace changes.
const (
	numberDigits  = 8
	reducedSuffix = ".changes"
)

// rotated is a file that is no longer appended to.
type rotated struct {
	path    string
	number  uint64
	size    int64
	reduced bool
}

// rotatedFiles lists the rotated files of a log, oldest first. If a crash left a file together with
// its reduced form, only the former is listed; reducing it again replaces the latter.
func rotatedFiles(path string) ([]rotated, error) {
	dir := filepath.Dir(path)
	entries, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		return nil, err
	}
	var files []rotated
	for _, entry := range entries {
		rest, ours := strings.CutPrefix(entry.Name(), filepath.Base(path)+".")
		digits, reduced := strings.CutSuffix(rest, reducedSuffix)
		number, err := strconv.ParseUint(digits, 10, 64)
		if !ours || err != nil || len(digits) != numberDigits || len(files) > 0 && files[len(files)-1].number == number {
			continue
		}
		if info, err := entry.Info(); err == nil { // else an operator has just moved it away
			files = append(files, rotated{filepath.Join(dir, entry.Name()), number, info.Size(), reduced})
		}
	}
	return files, nil
}

// rotate syncs, renames and closes the current file.
func (o *output) rotate() error {
	if o.unsynced.IsZero() {
		o.unsynced = time.Now().UTC() // sync expendable records too, so that the file ends with a whole line
	}
	o.sync() //nolint:errcheck // it queues a gap record
	files, err := rotatedFiles(o.opts.Path)
	if err != nil {
		return err
	}
	number := uint64(1)
	if len(files) > 0 {
		number = files[len(files)-1].number + 1
	}
	err = os.Rename(o.opts.Path, fmt.Sprintf("%s.%0*d", o.opts.Path, numberDigits, number))
	if errors.Is(err, fs.ErrNotExist) {
		o.pending = slices.Insert(o.pending, 0, logEvent(Gap, gapRemoved, "another process moved or removed the previous file"))
	} else if err != nil {
		return err
	}
	o.close()
	o.pruneDue = true
	return nil
}

// prune reduces and removes rotated files until a full current file fits within the size bound.
func (o *output) prune() error {
	for {
		files, err := rotatedFiles(o.opts.Path)
		if err != nil {
			return err
		}
		var total, reduced int64
		for _, f := range files {
			if total += f.size; f.reduced {
				reduced += f.size
			}
		}
		if len(files) == 0 || total+o.opts.FileBytes <= o.opts.MaxBytes {
			return nil
		}
		full := slices.IndexFunc(files, func(f rotated) bool { return !f.reduced })
		if full >= 0 && (full == 0 || reduced <= o.opts.MaxBytes/2) {
			err = o.reduce(files[full].path)
		} else {
			err = o.remove(files[0].path)
		}
		if err != nil {
			return err
		}
	}
}

// announce makes a gap record durable, ahead of the pending records.
func (o *output) announce(gap Event) error {
	waiting := o.pending
	o.pending = []Event{gap}
	err := errors.Join(o.writeSome(), o.sync())
	// The removal does not happen after an error, so its record is not written later either.
	o.pending = append(slices.DeleteFunc(o.pending, func(e Event) bool { return e.Result == gap.Result }), waiting...)
	return err
}

func (o *output) remove(path string) error {
	if err := o.announce(logEvent(Gap, gapRemoved, "the size bound removes "+filepath.Base(path)+"; no older file is left")); err != nil {
		return err
	}
	return os.Remove(path)
}

// reduce replaces a rotated file by one without its expendable records.
func (o *output) reduce(path string) error {
	tmp := o.opts.Path + reducedSuffix + ".tmp"
	defer os.Remove(tmp) //nolint:errcheck // it is gone after the rename
	kept, err := copyChanges(path, tmp)
	if err != nil {
		return err
	}
	gap := logEvent(Gap, gapReduced, "the size bound leaves only records of changes of "+filepath.Base(path)+" and older files")
	gap.Kind = KindOmitted
	if err := o.announce(gap); err != nil {
		return err
	}
	if kept > 0 {
		if err := os.Rename(tmp, path+reducedSuffix); err != nil {
			return err
		}
		if err := vfs.OS().SyncDir(filepath.Dir(path)); err != nil {
			return err
		}
	}
	return os.Remove(path)
}

// copyChanges durably copies all lines but the expendable records, and returns their size.
func copyChanges(from, to string) (kept int, err error) {
	src, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer src.Close()
	dst, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer dst.Close()
	r, w := bufio.NewReader(src), bufio.NewWriter(dst)
	for {
		line, err := r.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if !isExpendable(line) {
			kept += len(line)
			w.Write(line) //nolint:errcheck // Flush reports it
		}
		if err != nil {
			return kept, errors.Join(w.Flush(), dst.Sync())
		}
	}
}

// isExpendable reports whether a line is a whole record of an expendable kind.
func isExpendable(line []byte) bool {
	var e struct {
		Kind Kind `json:"kind"`
	}
	return json.Unmarshal(line, &e) == nil && e.Kind.expendable()
}
