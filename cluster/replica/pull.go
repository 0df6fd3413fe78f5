package replica

import (
	"errors"
	"fmt"

	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// Chunk is a part of a moving partition's log, read for the destination shard.
type Chunk struct {
	// Batches are contiguous from the requested offset on: batches without records cover what
	// compaction and retention have removed.
	Batches []byte
	First   int64 // base offset of the first batch that is left
	End     int64 // of the log
	Left    int64 // about how many bytes of records follow in the log
	// Origin determines which chunks may be joined (R24). Releases before feature level 3 leave it
	// empty.
	Origin partlog.Origin
}

// errMisaligned reports that an offset lies inside a batch.
var errMisaligned = errors.New("offset is inside a batch")

// Pull returns the chunk of a partition that starts at offset from, which must be the end of an
// earlier chunk. It returns about maxBytes, and at least one batch if there is one. With from < 0
// it returns no batches. Everything it returns is committed, on any replica. Errors: [errNoLog] and
// those of partlog.View.Read. Goroutine-safe.
func (d *Data) Pull(partition uint64, from int64, maxBytes int) (Chunk, error) {
	l := d.Log(partition)
	if l == nil {
		return Chunk{}, fmt.Errorf("partition %d: %w", partition, errNoLog)
	}
	c := puller{v: l.View(), next: from}
	c.out.Origin.Replica = d.opts.ReplicaID
	if err := c.run(maxBytes); err != nil {
		return Chunk{}, fmt.Errorf("partition %d at offset %d: %w", partition, from, err)
	}
	return c.out, nil
}

type puller struct {
	v    *partlog.View
	next int64 // offset after the batches in out
	out  Chunk
}

func (p *puller) run(maxBytes int) error {
	v := p.v
	start := max(p.next, v.LogStart())
	p.out.First, p.out.End, p.out.Left = start, v.HighWatermark(), v.KnownBytes()
	if p.next < 0 {
		maxBytes = 1 // one batch shows where the log starts
	}
	c, err := v.ReadChunk(min(start, p.out.End), p.out.End, maxBytes)
	if err != nil {
		return err
	}
	p.out.Origin.Revision = c.Origin.Revision
	if len(c.Batches) > 0 {
		p.out.First = min(start, batch.Batch(c.Batches).BaseOffset())
	}
	if p.next < 0 {
		return nil
	}
	if err := p.add(c.Batches); err != nil {
		return err
	}
	if len(c.Batches) == 0 {
		p.cover(p.out.End) // retention or compaction has removed the rest
	}
	return nil
}

// add appends whole batches to the chunk.
func (p *puller) add(buf []byte) error {
	for len(buf) > 0 {
		b, rest, err := batch.Next(buf)
		if err != nil {
			return err
		}
		buf = rest
		switch {
		case b.BaseOffset() >= p.next:
			p.cover(b.BaseOffset())
			p.out.Batches = append(p.out.Batches, b...)
			p.next = b.NextOffset()
		case b.NumRecords() == 0:
			// b is a filler for compacted batches. The pull started on another replica, which still
			// had the first of them.
			p.cover(b.NextOffset())
		default:
			return errMisaligned
		}
	}
	return nil
}

// cover adds batches without records up to the offset to.
func (p *puller) cover(to int64) {
	p.out.Batches = partlog.AppendFillers(p.out.Batches, p.v.Epochs(), p.next, to)
	p.next = max(p.next, to)
}
