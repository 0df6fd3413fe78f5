package replica

import (
	"errors"
	"fmt"

	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// Chunk is a piece of a partition's log for the shard that it moves to.
type Chunk struct {
	// Batches are contiguous from the requested offset on: batches without records cover what
	// compaction and retention have removed.
	Batches []byte
	First   int64 // base offset of the first batch that is left
	End     int64 // of the log
	Left    int64 // about how many bytes of records follow in the log
	// Origin tells which chunks may be joined (R24). Releases before feature level 3 leave it empty.
	Origin partlog.Origin
}

// errMisaligned says that an offset lies inside a batch.
var errMisaligned = errors.New("offset is inside a batch")

// Pull returns the part of a partition that begins at the offset from, which
// must be the end of an earlier one: at least one batch, if there is one, and
// about maxBytes. With from < 0 it returns no batches. All that it returns is
// committed, on any replica. Errors: [errNoLog], those of partlog.View.Read.
// Goroutine-safe.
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
	next int64 // offset behind what is in out
	out  Chunk
}

func (p *puller) run(maxBytes int) error {
	v := p.v
	start := max(p.next, v.LogStart())
	p.out.First, p.out.End, p.out.Left = start, v.HighWatermark(), v.KnownBytes()
	if p.next < 0 {
		maxBytes = 1 // one batch tells where the log begins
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

// add takes whole batches over.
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
			// It stands for batches that compaction has removed. The pull began on
			// another replica, which still had the first of them.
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
