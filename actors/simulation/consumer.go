package simulation

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/shards/commit"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// consumer reads one partition from its beginning and waits at its end.
type consumer struct {
	c      *clients
	name   string
	topic  string
	index  int32
	next   int64
	epoch  int32 // the highest leader epoch seen
	mark   int64 // high watermark seen last
	number int   // of the present fetch
	asleep bool
	calm   bool        // the present fetch has no timer
	told   *kerr.Error // last error
	at     string      // the node that was asked last
}

// fetched is the answer to a fetch.
type fetched struct {
	e           *kerr.Error
	epoch       int32
	start, mark int64
	records     []record
	end         int64
}

// record is a record as it was read.
type record struct {
	offset int64
	value  uint64
}

// fetchTimeout bounds a fetch that waits, while there are faults.
const fetchTimeout = 3 * time.Second

func (k *consumer) turn() {
	if k.c.w.err != nil {
		return
	}
	n := k.c.pick(k.topic, k.index)
	k.number++
	number := k.number
	k.at = n.name
	timeout := fetchTimeout
	k.asleep, k.calm = false, k.c.last
	if k.calm {
		timeout = time.Hour
	}
	k.c.ask(k.name, n, timeout, func(reply func(any)) { k.fetch(n, number, reply) }, func(a any, ok bool) {
		if ok {
			k.take(a.(*fetched))
		}
		k.c.w.sim.After(k.c.w.delay(50*time.Millisecond), k.name, k.turn)
	})
}

// fetch is what a request handler does for a fetch: it reads the published view
// and, if there is nothing, waits for the shard's queue to wake it.
func (k *consumer) fetch(n *node, number int, reply func(any)) {
	if number != k.number {
		return // the client has abandoned this fetch
	}
	h, l, e := n.find(k.topic, k.index)
	if e == nil && h.LeaderEpoch(h.Role.Load()) < k.epoch {
		e = kerr.UnknownLeaderEpoch
	}
	if e != nil {
		reply(&fetched{e: e})
		return
	}
	v := l.View()
	out := &fetched{epoch: h.LeaderEpoch(h.Role.Load()), start: v.LogStart(), mark: v.HighWatermark()}
	out.end = max(k.next, out.start)
	if out.end < out.mark {
		var err error
		if out.records, err = readView(v, out.end, out.mark); err != nil {
			n.unreadable(place{k.topic, k.index}, out.end, err)
			reply(&fetched{e: kerr.KafkaStorageError})
			return
		}
		out.end = out.mark
		reply(out)
		return
	}
	if k.next < out.start {
		reply(out) // out of range: the client continues at the log start
		return
	}
	k.asleep = true
	k.c.w.counts["fetch waits"]++
	life := n.life
	n.watches++
	watch := &commit.Watch{
		Partitions: []uint64{h.ID}, Seen: []int64{out.mark},
		Current: func(int) int64 {
			if l := h.Log(); l != nil && h.Role.Load().Ready {
				return l.View().HighWatermark()
			}
			return -1
		},
		Wake: func() {
			if n.life != life {
				return // the connection is gone with the node
			}
			n.watches--
			n.after(0, "woken/"+k.name, func() {
				k.asleep = k.asleep && number != k.number
				k.fetch(n, number, reply)
			})
		},
	}
	h.Queue.Send(watch)
}

func (k *consumer) take(f *fetched) {
	if k.told = f.e; f.e != nil || f.epoch < k.epoch {
		return
	}
	p := place{k.topic, k.index}
	if f.mark < k.mark {
		k.c.w.failf("%v: high watermark goes back from %d to %d in epoch %d", p, k.mark, f.mark, f.epoch)
	}
	k.epoch, k.mark = f.epoch, f.mark
	k.c.ledger.delivered(p, max(k.next, f.start), f.records)
	k.next = max(k.next, f.end)
}

// readView reads the records of a view in [from, to).
func readView(v *partlog.View, from, to int64) ([]record, error) {
	var out []record
	var read partlog.Read
	defer read.Release()
	for next := from; next < to; {
		if err := v.Read(&read, next, 64<<10, true, to); err != nil {
			return nil, err
		}
		if read.Bytes == 0 {
			return nil, partlog.ErrOffsetOutOfRange
		}
		for _, buf := range read.Bufs {
			for len(buf) > 0 {
				b, rest, err := batch.Next(buf)
				if err != nil {
					return nil, err
				}
				for r, err := range batch.Records(b) {
					if err != nil {
						return nil, err
					}
					if at := r.Offset; at >= from {
						out = append(out, record{at, binary.BigEndian.Uint64(r.Value)})
					}
				}
				next, buf = b.NextOffset(), rest
			}
		}
	}
	return out, nil
}
