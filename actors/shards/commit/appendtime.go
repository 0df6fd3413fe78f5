package commit

import (
	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// maxHoldMs is how far ahead of the leader's clock the append time may be held. An earlier
// time that is further ahead came from a wrong clock. Keeping it would freeze timestamps, and
// suspend retention, until the real time has caught up.
const maxHoldMs = 60 * 60 * 1000

// appendClock keeps LogAppendTime from decreasing within a partition. Batches are stamped when
// their entry is built, because their order is final only then. Earlier leaders' stamps are
// covered by the shard's time, which a fence reports. Those of a partition that moves here
// become part of the shard's time through the entries that import them.
type appendClock struct {
	stampMs int64 // for the batches of the entry being built
}

// advance begins an entry with the given operations at the wall clock's nowMs. It returns the
// time for the entry's header.
func (c *appendClock) advance(nowMs int64, ops []*Op) int64 {
	entryMs := nowMs
	for _, op := range ops {
		if op.Bytes > 0 {
			entryMs = max(entryMs, holdAt(importedStamp(op.Control), nowMs))
		}
	}
	c.stampMs = max(holdAt(c.stampMs, nowMs), entryMs)
	return entryMs
}

// holdAt returns floorMs while the clock is slightly behind it, and otherwise nowMs.
func holdAt(floorMs, nowMs int64) int64 {
	if floorMs > nowMs && floorMs-nowMs <= maxHoldMs {
		return floorMs
	}
	return nowMs
}

// stamp sets the final time of a LogAppendTime batch. That costs a CRC only if the time
// differs from the one that the batch got on arrival.
func (c *appendClock) stamp(b batch.Batch) {
	if b.TimestampType() == batch.LogAppendTime {
		b.SetMaxTimestamp(c.stampMs)
	}
}

// noteShard records the shard's time as of a fence.
func (c *appendClock) noteShard(timeMs int64) { c.stampMs = max(c.stampMs, timeMs) }

// importedStamp returns the LogAppendTime of a batch that a move brings, or 0.
func importedStamp(item entry.Item) int64 {
	im, _ := item.(entry.Import)
	if b := batch.Batch(im.Batch); len(b) >= batch.HeaderSize && b.TimestampType() == batch.LogAppendTime {
		return b.MaxTimestamp()
	}
	return 0
}
