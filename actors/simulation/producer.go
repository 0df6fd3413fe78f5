package simulation

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol/batch"
)

// stream is one producer's records for one partition, with several batches in flight. An idempotent
// producer retries until a batch is acknowledged; any other retries only batches that provably were
// not written.
type stream struct {
	c      *clients
	name   string
	topic  string
	index  int32
	id     int64 // producer id, -1 without idempotence
	seq    int32
	queue  []*item     // not acknowledged, in order
	open   int         // unanswered requests of this round
	loose  bool        // a request may still be executed at any later time
	known  bool        // something was acknowledged
	ended  bool        // its topic is gone
	idle   bool        // it has come to rest
	told   *kerr.Error // last error
	rounds int         // rounds left after the fault phase
}

// item is one batch and what is known of it.
type item struct {
	s      *stream
	first  uint64 // value of the first record; the next ones follow
	n      int
	order  int // in the stream
	batch  batch.Batch
	fate   fate
	offset int64 // if acknowledged
	answer *kerr.Error
	told   bool // the present attempt was answered
	again  bool // sent more than once
	loose  bool // sent after a request that may still be carried out
}

// fate is what a producer knows of its batch.
type fate uint8

const (
	pending fate = iota
	acknowledged
	unknown
	failed
)

func (s *stream) turn() {
	if s.ended || s.c.w.err != nil {
		return
	}
	if len(s.queue) == 0 {
		if s.c.w.stopped || s.topic == topicIdle && s.known {
			if s.rounds == 0 {
				s.idle = true
				return
			}
			s.rounds--
		}
		s.create(s.batches())
	}
	s.send()
}

// batches returns how many batches to send together. An idempotent producer starts with one: an
// unknown producer may start at any sequence (KIP-360), so a second batch could overtake a rejected
// first one.
func (s *stream) batches() int {
	if s.id >= 0 && !s.known {
		return 1
	}
	return 1 + s.c.w.rng.IntN(3)
}

// create adds batches to what is to be sent.
func (s *stream) create(batches int) {
	for range batches {
		n := 1 + s.c.w.rng.IntN(3)
		it := s.c.ledger.item(s, n)
		opts := batch.Options{}
		if s.id >= 0 {
			opts.Producer = &batch.Producer{ID: s.id, BaseSequence: s.seq}
			s.seq += int32(n)
		}
		var b batch.Builder
		b.Reset(opts)
		pad := make([]byte, 8+s.c.w.rng.IntN(60))
		for i := range n {
			binary.BigEndian.PutUint64(pad, it.first+uint64(i))
			var key []byte
			value := pad
			if s.topic == topicTable {
				var deleted bool
				if key, deleted = rowOf(it.first + uint64(i)); deleted {
					value = nil
				}
			}
			if err := b.Append(s.c.w.sim.Now().UnixMilli(), key, value); err != nil {
				panic(err)
			}
		}
		built, err := b.Build()
		if err != nil {
			panic(err)
		}
		it.batch = append(batch.Batch(nil), built...)
		s.queue = append(s.queue, it)
	}
}

func (s *stream) send() {
	n := s.c.pick(s.topic, s.index)
	s.open = len(s.queue)
	timeout := 400*time.Millisecond + s.c.w.delay(2*time.Second)
	for _, it := range s.queue {
		it.answer, it.told, it.loose = nil, false, s.loose
		s.c.ask(s.name, n, timeout+time.Second, func(reply func(any)) {
			h, _, e := n.find(s.topic, s.index)
			if e != nil {
				reply(outcome{e: e})
				return
			}
			o := s.c.newOp(n, reply)
			o.Batch, o.Timeout = append([]byte(nil), it.batch...), timeout
			h.Ref.Send(&o.Op)
		}, func(a any, ok bool) { s.answered(it, a, ok) })
	}
}

func (s *stream) answered(it *item, a any, ok bool) {
	s.open--
	it.told = ok
	if !ok {
		s.loose = true
	} else if o := a.(outcome); o.e == nil {
		it.fate, it.offset = acknowledged, o.res.BaseOffset
		s.known = true
		s.c.ledger.acked(it)
	} else {
		it.answer, s.told = o.e, o.e
		s.c.w.counts["answer "+o.e.Message]++
	}
	if s.open == 0 {
		s.round()
	}
}

// round decides what becomes of the batches that were not acknowledged.
func (s *stream) round() {
	var left []*item
	for _, it := range s.queue {
		switch {
		case it.fate == acknowledged:
		case it.answer == kerr.UnknownTopicOrPartition && !slices.Contains([]string{topicPlain, topicTrimmed, topicTable, topicIdle}, s.topic):
			s.ended = true
		case s.id >= 0:
			if it.answer == kerr.OutOfOrderSequenceNumber && len(left) == 0 && !s.loose {
				s.c.w.failf("%s: record %d is out of order, and everything before it is acknowledged", s.name, it.first)
			}
			left = append(left, it)
		case !it.told || maybe(it.answer):
			it.fate = unknown
		case s.c.w.rng.IntN(3) == 0:
			it.fate = failed
		default:
			it.again = true // those sent with it may be in the log by now
			left = append(left, it)
		}
	}
	s.queue = left
	s.c.w.sim.After(s.c.w.delay(120*time.Millisecond), s.name, s.turn)
}

// maybe reports whether an error leaves it unknown if the records were written (R3).
func maybe(e *kerr.Error) bool { return e == kerr.RequestTimedOut || e == kerr.UnknownServerError }
