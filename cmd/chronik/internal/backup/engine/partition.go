package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
)

const (
	// copyFileBytes is the size at which a partition's next file begins. A backup that is killed
	// repeats at most this much.
	copyFileBytes = 256 << 20
	// copyFetchBytes is the size limit of one fetch.
	copyFetchBytes = 8 << 20
	// copyAttempts limits how often a backup starts over because compaction overtook it.
	copyAttempts = 10
)

// errOvertaken reports that compaction removed records while a partition was being read.
var errOvertaken = errors.New("compaction removed records while they were being read; " +
	"raise the topic's min.compaction.lag.ms above the duration of a backup")

// trimmedError reports that the log start has passed the position of a reader.
type trimmedError struct{ start int64 }

func (e *trimmedError) Error() string { return fmt.Sprintf("the log starts at offset %d now", e.start) }

// fetchFunc fetches from one partition. A response without batches has a log start above offset, or
// means that compaction has left no readable record from offset on.
type fetchFunc func(ctx context.Context, offset int64, maxBytes int32, isolation int8) (kmsg.FetchResponseTopicPartition, error)

// job copies one partition.
//
// Compaction may remove a tombstone after an earlier value of its key was copied, or remove a value
// in favour of one beyond the end of the backup. Two rules exclude both. A range with missing offsets
// is accepted only from the log start, and only if a second read returns the same batches. Everything
// that is appended to it later has no missing offsets.
type job struct {
	key       cli.PartitionKey
	topicID   string
	compacted bool

	fetch    fetchFunc
	store    *archive.Archive
	backup   string // name of the backup
	progress *progress
	out      io.Writer
	publish  func() // records files in the manifest

	start, next int64          // the files that are not provisional cover [start, next)
	files       []archive.File // by offset
	inherited   bool           // files come from an earlier backup and were not compared with the log yet
}

// inherit makes the job continue after the files of an earlier backup.
func (j *job) inherit(files []archive.File) {
	j.files, j.inherited = files, true
	if j.advance(0); len(j.files) > 0 {
		j.next = j.files[len(j.files)-1].To
	}
}

// manifest returns what the job has copied.
func (j *job) manifest() archive.Partition {
	p := archive.Partition{Start: j.start, End: j.next, Files: slices.Clone(j.files)}
	if n := len(p.Files); n > 0 {
		p.End = max(p.End, p.Files[n-1].To)
	}
	return p
}

// reset discards all that was copied.
func (j *job) reset() { j.files, j.next = nil, j.start }

// advance discards what lies below a log start, and the provisional files.
func (j *job) advance(start int64) {
	j.start = max(j.start, start)
	j.next = max(j.next, j.start)
	j.files = slices.DeleteFunc(slices.Clone(j.files), func(f archive.File) bool { return f.Provisional || f.To <= j.start })
}

// skipTrimmed continues at the log start if err says that it has passed the job.
func (j *job) skipTrimmed(err error) bool {
	trimmed, ok := errors.AsType[*trimmedError](err)
	if ok {
		j.advance(trimmed.start)
		fmt.Fprintf(j.out, "partition %d of topic %q: records below offset %d were deleted during the backup and are not in it\n",
			j.key.Partition, j.key.Topic, trimmed.start)
	}
	return ok
}

// copyStable copies the committed records below a last stable offset. Every later cut includes them.
func (j *job) copyStable(ctx context.Context, stable int64) error {
	if err := j.checkInherited(ctx, stable); err != nil {
		return err
	}
	for attempt := 0; attempt < copyAttempts; {
		err := j.extend(ctx, stable)
		if j.skipTrimmed(err) {
			continue
		}
		if !errors.Is(err, errOvertaken) {
			return err
		}
		j.reset()
		attempt++
	}
	return partitionError(j.key, errOvertaken)
}

// checkInherited keeps the files of an earlier backup only if the log still has their last batch.
// It does not after the cluster has lost records.
func (j *job) checkInherited(ctx context.Context, stable int64) error {
	if !j.inherited || len(j.files) == 0 {
		j.inherited = false
		return nil
	}
	last, same := j.files[len(j.files)-1], false
	if last.To <= stable && last.Last >= j.start && j.store.Has(j.files) {
		got, err := j.fetch(ctx, last.Last, 1, fetchCommitted)
		if err != nil {
			return err
		}
		if b, _, err := batch.Next(got.RecordBatches); err == nil {
			if same, err = j.store.EndsWith(last, b); err != nil {
				return err
			}
		}
	}
	if j.inherited = false; !same {
		j.reset()
	}
	return nil
}

// extend appends the committed records below stable to the files.
func (j *job) extend(ctx context.Context, stable int64) error {
	first := j.scan(j.next, stable, fetchCommitted)
	first.allowGaps = j.next == j.start
	err := j.write(ctx, first, func(batch.Batch) (verdict, error) { return keepBatch, nil })
	if err == nil && first.gaps {
		err = j.compare(ctx, stable)
	}
	if err != nil && first.gaps {
		j.reset()
	}
	j.publish()
	return err
}

// compare reads the log below stable again, and returns errOvertaken if it differs from the files.
func (j *job) compare(ctx context.Context, stable int64) error {
	sum := fnv.New128a()
	add := func(b batch.Batch) error {
		if !b.IsControl() && b.NumRecords() > 0 && b.NextOffset() > j.start {
			sum.Write(b[:batch.HeaderSize]) // It has the offset and the checksum of the records.
		}
		return nil
	}
	for {
		sum.Reset()
		again := j.scan(j.start, stable, fetchCommitted)
		again.allowGaps = true
		err := again.run(ctx, add)
		if err == nil {
			break
		}
		if !j.skipTrimmed(err) {
			return err
		}
	}
	ofLog := sum.Sum(nil)
	sum.Reset()
	for _, file := range j.files {
		if err := j.store.Read(file, add); err != nil {
			return err
		}
	}
	if !bytes.Equal(ofLog, sum.Sum(nil)) {
		return errOvertaken
	}
	return nil
}

// copyRest copies what the cut includes beyond the stable records.
func (j *job) copyRest(ctx context.Context, c *cut) error {
	for {
		end := c.ends[j.key]
		var outcomes txnOutcomes
		err := j.write(ctx, j.scan(j.next, end, fetchUncommitted), func(b batch.Batch) (v verdict, err error) {
			if !b.IsTransactional() {
				return keepBatch, nil
			}
			if outcomes == nil {
				outcomes, err = j.readOutcomes(ctx, max(b.BaseOffset(), j.start), c)
			}
			return outcomes.of(b), err
		})
		j.publish()
		if errors.Is(err, errOvertaken) {
			return &restartError{partitionError(j.key, err)}
		}
		if !j.skipTrimmed(err) {
			return err
		}
	}
}

// verdict says what a backup does with a data batch.
type verdict uint8

const (
	keepBatch  verdict = iota
	dropBatch          // its transaction is aborted
	deferBatch         // its transaction is open or beyond the cut, so a later backup may include it
)

// txnOutcomes holds the markers of each producer in a partition, in offset order.
type txnOutcomes map[int64][]txnOutcome

type txnOutcome struct {
	marker  int64
	verdict verdict
}

// of returns the verdict of a transactional batch. Calls are in offset order.
func (o txnOutcomes) of(b batch.Batch) verdict {
	for left := o[b.ProducerID()]; len(left) > 0; left = left[1:] {
		if left[0].marker > b.BaseOffset() {
			o[b.ProducerID()] = left
			return left[0].verdict
		}
	}
	return deferBatch
}

// readOutcomes reads the markers from an offset to the end of the cut.
func (j *job) readOutcomes(ctx context.Context, from int64, c *cut) (txnOutcomes, error) {
	outcomes := make(txnOutcomes)
	return outcomes, j.scan(from, c.ends[j.key], fetchUncommitted).run(ctx, func(b batch.Batch) error {
		if !b.IsControl() {
			return nil
		}
		marker, err := batch.ParseMarker(b)
		if err != nil {
			return partitionError(j.key, fmt.Errorf("marker at offset %d: %w", b.BaseOffset(), err))
		}
		v := deferBatch
		switch {
		case !marker.Commit:
			v = dropBatch
		case c.includes(j.key, b):
			v = keepBatch
		}
		outcomes[b.ProducerID()] = append(outcomes[b.ProducerID()], txnOutcome{b.BaseOffset(), v})
		return nil
	})
}

// write appends the data batches of a scan that judge keeps to the files. The files after the first
// deferred batch are provisional.
func (j *job) write(ctx context.Context, s *logScan, judge func(batch.Batch) (verdict, error)) error {
	out := fileSequence{job: j}
	counted := s.at
	err := s.run(ctx, func(b batch.Batch) error {
		j.progress.offsets.Add(b.NextOffset() - counted)
		if counted = b.NextOffset(); b.IsControl() || b.NumRecords() == 0 {
			return nil
		}
		v, err := judge(b)
		switch {
		case err != nil:
		case v == keepBatch:
			err = out.append(b)
		case v == deferBatch && !out.provisional:
			if err = out.finish(); err == nil {
				out.provisional, j.next = true, max(j.next, b.BaseOffset())
			}
		}
		if err == nil && out.w != nil && out.w.Size() >= copyFileBytes {
			if err = out.finish(); !s.gaps {
				j.publish()
			}
		}
		return err
	})
	if ferr := out.finish(); ferr != nil {
		return ferr
	}
	if err == nil && !out.provisional {
		j.next = max(j.next, s.end)
	}
	return err
}

// fileSequence writes consecutive files of a job.
type fileSequence struct {
	job         *job
	w           *archive.Writer // nil between files
	provisional bool
}

func (f *fileSequence) append(b batch.Batch) (err error) {
	j := f.job
	if f.w == nil {
		if f.w, err = j.store.Create(j.backup, j.key.Topic, j.key.Partition, max(b.BaseOffset(), j.start)); err != nil {
			return err
		}
	}
	if err := f.w.Append(b); err != nil {
		err = errors.Join(err, f.w.Abandon())
		f.w = nil
		return err
	}
	j.progress.bytes.Add(int64(len(b)))
	return nil
}

// finish makes the current file durable and adds it to the job.
func (f *fileSequence) finish() error {
	if f.w == nil {
		return nil
	}
	file, _, err := f.w.Finish()
	if f.w = nil; err != nil {
		return err
	}
	file.Provisional = f.provisional
	if f.job.files = append(f.job.files, file); !f.provisional {
		f.job.next = file.To
	}
	return nil
}

// logScan reads a range of a partition.
type logScan struct {
	job       *job
	at, end   int64
	isolation int8
	allowGaps bool // otherwise a missing offset ends the scan with errOvertaken
	gaps      bool // an offset was missing
}

func (j *job) scan(from, to int64, isolation int8) *logScan {
	return &logScan{job: j, at: from, end: to, isolation: isolation}
}

// run visits the batches in order, except those that the broker lists as aborted.
func (s *logScan) run(ctx context.Context, visit func(batch.Batch) error) error {
	for s.at < s.end {
		got, err := s.job.fetch(ctx, s.at, copyFetchBytes, s.isolation)
		switch {
		case err != nil:
		case got.LogStartOffset > s.at:
			err = &trimmedError{got.LogStartOffset}
		case len(got.RecordBatches) == 0:
			err = s.skipTo(readLimit(&got, s.isolation))
		default:
			err = s.response(&got, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skipTo moves over missing offsets.
func (s *logScan) skipTo(offset int64) error {
	if !s.allowGaps {
		return errOvertaken
	}
	s.at, s.gaps = offset, true
	return nil
}

func (s *logScan) response(got *kmsg.FetchResponseTopicPartition, visit func(batch.Batch) error) error {
	var filter aborted
	filter.expect(got.AbortedTransactions)
	for rest, began := got.RecordBatches, s.at; len(rest) > 0 && s.at < s.end; {
		b, after, err := batch.Next(rest)
		if errors.Is(err, batch.ErrShort) && s.at > began {
			return nil // The next response has the whole batch.
		}
		if err != nil || !b.VerifyCRC() {
			return partitionError(s.job.key, fmt.Errorf("the broker sent a corrupt batch at offset %d; run 'chronik doctor'", s.at))
		}
		if b.BaseOffset() > s.at || b.NumRecords() <= b.LastOffsetDelta() {
			if err := s.skipTo(max(s.at, b.BaseOffset())); err != nil || s.at >= s.end {
				return err
			}
		}
		if drop := filter.drops(b); !drop || b.IsControl() {
			if err := visit(b); err != nil {
				return err
			}
		}
		s.at, rest = b.NextOffset(), after
	}
	return nil
}

// aborted finds the markers and the batches of aborted transactions in one fetch response.
type aborted struct {
	waiting []kmsg.FetchResponseTopicPartitionAbortedTransaction // not reached yet
	now     map[int64]bool                                       // producers in an aborted transaction
}

func (a *aborted) expect(txns []kmsg.FetchResponseTopicPartitionAbortedTransaction) {
	a.waiting = append(a.waiting, txns...)
	if a.now == nil {
		a.now = make(map[int64]bool)
	}
}

func (a *aborted) drops(b batch.Batch) bool {
	a.waiting = slices.DeleteFunc(a.waiting, func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		if t.FirstOffset > b.LastOffset() {
			return false
		}
		a.now[t.ProducerID] = true
		return true
	})
	if b.IsControl() {
		delete(a.now, b.ProducerID())
		return true
	}
	return b.IsTransactional() && a.now[b.ProducerID()]
}
