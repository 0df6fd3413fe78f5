package history

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
)

// Replica is what a read_committed consumer got from one replica of a partition.
type Replica struct {
	// Start is the log start offset, End the last stable offset up to which it was read.
	Start, End int64
	Records    []Record
}

// Backup is the content of a restored backup. Its records have new offsets.
type Backup struct {
	// Began and Ended are [Keyed.Now] before and after the backup ran.
	Began, Ended int64
	Records      map[Partition][]Record
}

// CheckReplica reports how a replica differs from a valid compaction of the history. Clients may be
// at work. A reader that is slower than delete.retention.ms can miss a tombstone, and a trim can
// overtake it, so the caller must confirm a Resurrected violation with a second read.
func (k *Keyed) CheckReplica(p Partition, r Replica) []Violation {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.counts.Reads++
	c := keyedCheck{k: k, p: p, log: k.logs[p], start: r.Start, end: r.End, began: math.MaxInt64, ended: math.MaxInt64}
	if r.Start > c.log.trimTried {
		c.violate(Lost, c.log.trimTried, "the log starts at %d, but DeleteRecords was only sent for offsets below this one", r.Start)
	}
	c.records(r.Records)
	if n := len(c.held); n > 0 && c.held[0].Offset < c.held[n-1].trimmed {
		c.violate(Resurrected, c.held[0].Offset, "%v is readable after DeleteRecords up to %d", c.held[0].ID, c.held[n-1].trimmed)
	}
	c.complete()
	return c.out
}

// CheckBackup reports how a backup differs from its guarantee: it holds every retained record that
// was acknowledged or committed before it began, and no record of an open or aborted transaction.
func (k *Keyed) CheckBackup(b Backup) []Violation {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.counts.Backups++
	var out []Violation
	for _, p := range slices.SortedFunc(maps.Keys(k.logs), comparePartitions) {
		log := k.logs[p]
		c := keyedCheck{k: k, p: p, log: log, restored: true, start: log.trimTried, end: math.MaxInt64, began: b.Began, ended: b.Ended}
		c.records(b.Records[p])
		c.complete()
		out = append(out, c.out...)
	}
	return out
}

// keyedCheck compares one copy of one partition with the history.
type keyedCheck struct {
	k        *Keyed
	p        Partition
	log      *keyedLog
	restored bool // the records have new offsets
	// The copy must cover the offsets from start to end, and the units committed before began.
	// It must hold nothing of units whose commit was not requested before ended.
	start, end   int64
	began, ended int64

	held []*write // in the copy's order
	out  []Violation
}

func (c *keyedCheck) violate(kind Kind, offset int64, format string, args ...any) {
	c.out = append(c.out, Violation{Kind: kind, Partition: c.p, Offset: offset, Detail: fmt.Sprintf(format, args...)})
}

// allowed reports whether the copy may hold a write.
func (c *keyedCheck) allowed(w *write) bool {
	return w.unit.outcome != Aborted && w.unit.requested < c.ended
}

// required reports whether the copy must reflect a write.
func (c *keyedCheck) required(w *write) bool {
	return w.unit.outcome == Committed && w.unit.committed < c.began && w.Offset >= c.start && w.Offset < c.end
}

// records checks the records that the copy holds, and learns from them what no client was told.
func (c *keyedCheck) records(records []Record) {
	last := int64(-1)
	for _, r := range records {
		if r.ID.Producer != keyedProducer || r.ID.Seq < 1 || r.ID.Seq > int64(len(c.k.writes)) || c.k.writes[r.ID.Seq-1].partition != c.p {
			c.violate(Unknown, r.Offset, "%v was never sent to this partition", r.ID)
			continue
		}
		w := c.k.writes[r.ID.Seq-1]
		if w.Offset == unknownOffset && !c.restored {
			w.Offset = r.Offset
		}
		if !w.stamped && r.Timestamp != w.Timestamp && r.Timestamp >= 0 {
			w.Timestamp, w.stamped = r.Timestamp, true
		}
		switch {
		case !c.allowed(w):
			c.violate(AbortedRead, w.Offset, "%v belongs to an open or aborted transaction", w.ID)
			continue
		case !c.restored && r.Offset != w.Offset:
			c.violate(Changed, r.Offset, "%v belongs at offset %d", w.ID, w.Offset)
		case w.Offset == unknownOffset: // restored, so its place cannot be checked
		case w.Offset == last:
			c.violate(Duplicate, w.Offset, "%v appears twice", w.ID)
		case w.Offset < last:
			c.violate(Reordered, w.Offset, "%v follows the record of offset %d", w.ID, last)
		}
		switch {
		case r.Key != w.Key || r.Tombstone != w.Tombstone:
			c.violate(Changed, w.Offset, "%v was sent with key %q (tombstone: %v) and has key %q (tombstone: %v)", w.ID, w.Key, w.Tombstone, r.Key, r.Tombstone)
		case !w.stamped:
			c.violate(Changed, w.Offset, "%v has timestamp %d instead of the log append time", w.ID, r.Timestamp)
		case r.Timestamp != w.Timestamp:
			c.violate(Changed, w.Offset, "%v has timestamp %d instead of %d", w.ID, r.Timestamp, w.Timestamp)
		}
		w.unit.end(Committed) // one visible record decides a transaction that was in doubt
		c.held, last = append(c.held, w), max(last, w.Offset)
	}
}

// complete checks that the copy lacks only what compaction may have removed.
func (c *keyedCheck) complete() {
	held := make(map[*write]bool, len(c.held))
	last := make(map[string]*write)
	for _, w := range c.held {
		held[w], last[w.Key] = true, w
	}
	byKey := make(map[string][]*write)
	for _, w := range c.log.writes {
		switch {
		case !c.allowed(w):
		case c.log.Compacted:
			byKey[w.Key] = append(byKey[w.Key], w)
		case c.required(w) && !held[w]:
			c.violate(Lost, w.Offset, "%v is committed and missing", w.ID)
		}
	}
	for _, writes := range byKey {
		slices.SortFunc(writes, func(a, b *write) int { return cmp.Compare(b.Offset, a.Offset) })
		c.key(writes, last[writes[0].Key])
		for i, w := range writes {
			if !c.restored && !w.compacted && c.required(w) && !held[w] {
				w.compacted = true
				c.k.counts.Compacted++
				if i == 0 && w.Tombstone {
					c.k.counts.Expired++
				}
			}
		}
	}
	slices.SortStableFunc(c.out, func(a, b Violation) int { return cmp.Compare(a.Offset, b.Offset) })
}

// key checks the state in which the copy leaves a key. It must be the state after the latest
// required write or after a later one. The writes are sorted latest first; last is the copy's last
// record of the key, or nil.
func (c *keyedCheck) key(writes []*write, last *write) {
	if writes[len(writes)-1].Offset == unknownOffset {
		return // an unacknowledged write may have superseded any other
	}
	deleted := last == nil || last.Tombstone
	for _, w := range writes {
		switch {
		case w == last, w.Tombstone && deleted:
			return
		case w.Offset >= c.end:
			return // it may have superseded everything that was read
		case !c.required(w):
			continue
		case w.Tombstone:
			c.violate(Resurrected, last.Offset, "key %q has the value %v, but was deleted at offset %d", w.Key, last.ID, w.Offset)
		default:
			c.violate(Lost, w.Offset, "%v is the latest committed value of key %q and is missing", w.ID, w.Key)
		}
		return
	}
}

// CheckProgress checks a restored consume-transform-produce pipeline: every input record below the
// group's offset must have its copy in the output, because the group will not read it again.
func CheckProgress(input, copies map[Partition][]Entry, offsets map[Partition]int64) []Violation {
	copied := make(map[Value]bool)
	for _, log := range copies {
		for _, e := range log {
			copied[e.Value] = true
		}
	}
	var out []Violation
	for _, p := range sortedPartitions(input) {
		log, offset := input[p], offsets[p]
		if offset > int64(len(log)) {
			out = append(out, Violation{Kind: WrongResume, Partition: p, Offset: offset, Detail: fmt.Sprintf("the group's offset is beyond the %d restored records", len(log))})
		}
		if i := slices.IndexFunc(log, func(e Entry) bool { return e.Offset < offset && !copied[e.Value] }); i >= 0 {
			out = append(out, Violation{
				Kind: WrongResume, Partition: p, Offset: log[i].Offset,
				Detail: fmt.Sprintf("the group resumes at offset %d, but the output lacks the copy of %v", offset, log[i].Value),
			})
		}
	}
	return out
}
