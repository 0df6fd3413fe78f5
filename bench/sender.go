package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"chronik/bench/producer"
)

// writer is what a sender needs of a client; *producer.Producer has it.
type writer interface {
	Produce(partition int32, due time.Duration, key, value []byte) error
	Flush()
}

// outcomes are counters that all senders of a run share.
type outcomes struct {
	sent, acked, failed atomic.Int64
	mu                  sync.Mutex
	first               error
	abort               context.CancelCauseFunc // called at the first failure
}

func (o *outcomes) fail(err error, records int) {
	o.failed.Add(int64(records))
	o.mu.Lock()
	if o.first == nil {
		o.first = err
	}
	o.mu.Unlock()
	o.abort(err)
}

func (o *outcomes) failure() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.first
}

// sender produces the records of one client. One goroutine at a time may call
// its run; done is called by the client's own goroutines.
type sender struct {
	client   int
	writer   writer
	ledger   *ledger
	outcomes *outcomes
	watch    *watch // tracks individual partitions; may be nil
	began    time.Time
	picker   *picker
	sizes    Sizes
	rng      *rand.Rand
	values   []value
	next     int // of values
	key      []byte
	room     room
	rec      atomic.Pointer[recorder] // of the present phase
}

// value is a reusable buffer for a record value. Only its header is rewritten.
type value struct {
	bytes  []byte
	filled int    // the size that filler is for
	filler uint32 // see fillerSum
}

// plan is what a sender does in one phase.
type plan struct {
	rec *recorder
	// rate of all clients, records per second; 0: a closed loop.
	rate    float64
	clients int
	first   time.Duration // of the schedule
	end     time.Duration
	// records bounds what this sender sends; 0: no bound.
	records int64
}

// fillerBytes is the total payload that all clients cycle through: enough that codecs find no
// repetition within a batch, and little enough to stay in the CPU cache.
const fillerBytes = 1 << 20

// prepare allocates the buffers of a sender whose other fields are set. slots is its limit of
// records in flight. The sender must be the only user of its rng.
func (s *sender) prepare(slots, clients int, payload string) error {
	s.room = room{size: slots, wake: make(chan struct{}, 1)}
	s.room.free.Store(int64(slots))
	s.key = make([]byte, 0, 16)
	s.values = make([]value, max(1, min(slots, fillerBytes/clients/s.sizes.Max())))
	for i := range s.values {
		s.values[i].bytes = make([]byte, s.sizes.Max())
		if err := fill(payload, s.values[i].bytes, s.rng); err != nil {
			return err
		}
	}
	return nil
}

// run sends what the plan asks for. It returns when everything was handed to
// the client or ctx ended; room.drain waits for the outcomes.
func (s *sender) run(ctx context.Context, p plan) {
	s.rec.Store(p.rec)
	defer s.writer.Flush() // do not wait for linger at the end
	sent := int64(0)
	if p.rate > 0 {
		newSchedule(s.began, p.first, p.rate, s.client, p.clients).run(ctx, p.end, func(due time.Duration) bool {
			if !s.room.wait(ctx) {
				return false
			}
			p.rec.late(s.client, due, time.Since(s.began))
			if due >= p.rec.from {
				sent++
			}
			return s.send(due) && (p.records == 0 || sent < p.records)
		})
		return
	}
	var now time.Duration
	for p.records == 0 || sent < p.records {
		if s.room.mine == 0 {
			if !s.room.wait(ctx) {
				return
			}
			// In a closed loop a record is due as soon as a slot is free.
			now = time.Since(s.began)
		}
		if now >= p.end || !s.send(now) {
			return
		}
		if now >= p.rec.from {
			sent++
		}
	}
}

// send sends one record. It returns false if the run has failed.
func (s *sender) send(due time.Duration) bool {
	size := s.sizes.Next(s.rng)
	key, partition := s.picker.next(s.key[:0], size)
	lane := s.ledger.lane(s.client, partition)
	v := &s.values[s.next]
	s.next = (s.next + 1) % len(s.values)
	bytes := v.bytes[:size]
	if v.filled != size {
		v.filled, v.filler = size, fillerSum(bytes)
	}
	header{run: s.ledger.run, client: uint32(s.client), number: lane.sent, due: due}.seal(key, bytes, v.filler)
	lane.sent++
	s.room.mine--
	s.outcomes.sent.Add(1)
	if err := s.writer.Produce(partition, due, key, bytes); err != nil {
		s.outcomes.fail(fmt.Errorf("partition %d: %w", partition, err), 1)
		return false
	}
	return true
}

// done handles the outcome of a batch.
func (s *sender) done(o producer.Outcome) {
	now := time.Since(s.began)
	if o.Err == nil {
		o.Err = s.ledger.ack(s.client, o.Partition, o.Offset, o.Records)
	} else {
		s.ledger.lane(s.client, o.Partition).failed += uint64(o.Records)
		o.Err = fmt.Errorf("partition %d: %w", o.Partition, o.Err)
	}
	if o.Err != nil {
		s.outcomes.fail(o.Err, o.Records)
	} else {
		s.outcomes.acked.Add(int64(o.Records))
		s.rec.Load().record(s.client, o, now)
		if s.watch != nil {
			s.watch.acked(o.Partition, now)
		}
	}
	s.room.give(o.Records)
}

// room is a semaphore that bounds the records in flight.
type room struct {
	size int
	mine int // slots taken from free but not used yet; owned by the sender's goroutine
	free atomic.Int64
	wake chan struct{}
}

// wait waits until mine is not 0. It returns false if ctx ends.
func (r *room) wait(ctx context.Context) bool {
	for r.mine == 0 {
		if r.mine = int(r.free.Swap(0)); r.mine > 0 {
			break
		}
		select {
		case <-r.wake:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

// give releases the slots of completed records.
func (r *room) give(records int) {
	r.free.Add(int64(records))
	select {
	case r.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// drain waits until every record has its outcome.
func (r *room) drain(ctx context.Context) bool {
	for int(r.free.Load())+r.mine < r.size {
		select {
		case <-r.wake:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
