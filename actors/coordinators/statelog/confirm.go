package statelog

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
)

type confirmRequest struct {
	to         *runtime.Ref
	index      int32
	epoch      int32
	token      uint64
	leadership uint64 // under which it was requested
}

// Fail implements runtime.Failer.
func (m *confirmRequest) Fail(error) {
	m.to.Send(&Confirmed{Token: m.token, Code: kerr.CoordinatorNotAvailable.Code})
}

// confirmed is the result of a round.
type confirmed struct {
	shard uint64
	asked []*confirmRequest
	err   error
}

// MessageClass implements runtime.Classed: a completion.
func (*confirmed) MessageClass() runtime.Class { return runtime.Reliable }

// confirmTimeout bounds one confirmation of leadership.
const confirmTimeout = 5 * time.Second

// rounds holds the confirmations of one shard. One round is in flight at a time and serves all
// requests made before it began. An unresponsive shard does not delay other shards.
type rounds struct {
	running bool
	next    []*confirmRequest
}

func (l *Log) confirm(m *confirmRequest) {
	f := l.byIndex[m.index]
	if f == nil || f.leading != m.epoch {
		m.to.Send(&Confirmed{Token: m.token, Code: kerr.NotCoordinator.Code})
		return
	}
	m.leadership = f.leadership
	r := l.confirms[f.handle.Shard]
	if r == nil {
		r = new(rounds)
		l.confirms[f.handle.Shard] = r
	}
	r.next = append(r.next, m)
	l.confirmNext(f.handle.Shard, r)
}

func (l *Log) confirmNext(shardID uint64, r *rounds) {
	if r.running || len(r.next) == 0 {
		return
	}
	m := &confirmed{shard: shardID, asked: r.next}
	r.running, r.next = true, nil
	self, stop, readIndex := l.self, l.ctx, l.opts.ReadIndex
	l.opts.Go(func() {
		ctx, cancel := context.WithTimeout(stop, confirmTimeout)
		defer cancel()
		m.err = readIndex(ctx, shardID)
		self.Send(m)
	})
}

// confirmed responds to a round's requests. Those of an ended leadership get no response, because
// their tokens may have been reused.
func (l *Log) confirmed(m *confirmed) {
	for _, c := range m.asked {
		f := l.byIndex[c.index]
		if f != nil && f.leadership != c.leadership {
			continue
		}
		out := &Confirmed{Token: c.token}
		out.NextOffset, out.Code = f.confirmed(c.epoch, m.err)
		c.to.Send(out)
	}
	if r := l.confirms[m.shard]; r != nil { // nil if a failed instance started the round
		r.running = false
		l.confirmNext(m.shard, r)
	}
}

// confirmed returns the offset up to which the coordinator must replay before it serves reads, or a
// Kafka error code. err is the result of ReadIndex. f may be nil.
func (f *feed) confirmed(epoch int32, err error) (next int64, code int16) {
	switch {
	case f == nil || f.leading != epoch || errors.Is(err, commit.ErrNotLeader):
		return 0, kerr.NotCoordinator.Code
	case err != nil:
		return 0, kerr.CoordinatorNotAvailable.Code
	}
	log := f.handle.Log()
	if log == nil || log.Sealed() {
		// Another shard is about to own the partition, or already does (R17). That may take a
		// while. NOT_COORDINATOR would turn into an empty list, and the groups would seem to
		// vanish.
		return 0, kerr.CoordinatorNotAvailable.Code
	}
	return log.View().HighWatermark(), 0
}
