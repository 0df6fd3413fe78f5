package statelog

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
)

type confirmAsked struct {
	to         *runtime.Ref
	index      int32
	epoch      int32
	token      uint64
	leadership uint64 // that it was asked in
}

// Fail implements runtime.Failer.
func (m *confirmAsked) Fail(error) {
	m.to.Send(&Confirmed{Token: m.token, Code: kerr.CoordinatorNotAvailable.Code})
}

// confirmed is the end of a round.
type confirmed struct {
	shard uint64
	asked []*confirmAsked
	err   error
}

// MessageClass implements runtime.Classed: a completion.
func (*confirmed) MessageClass() runtime.Class { return runtime.Reliable }

// confirmTimeout bounds one confirmation of leadership.
const confirmTimeout = 5 * time.Second

// rounds are the confirmations of one shard. One is under way at a time, for all who had
// asked before. A shard that does not answer keeps those of no other one waiting.
type rounds struct {
	running bool
	next    []*confirmAsked
}

func (l *Log) confirm(m *confirmAsked) {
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

// confirmed answers the round's questions. A leadership that has ended is not
// answered: its tokens mean something else by now.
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
	if r := l.confirms[m.shard]; r != nil { // nil if an instance that failed has asked
		r.running = false
		l.confirmNext(m.shard, r)
	}
}

// confirmed returns how far the groups of a partition have to be known, if its leadership
// in an epoch was confirmed without an error, or the code for clients. f may be nil.
func (f *feed) confirmed(epoch int32, err error) (next int64, code int16) {
	switch {
	case f == nil || f.leading != epoch || errors.Is(err, commit.ErrNotLeader):
		return 0, kerr.NotCoordinator.Code
	case err != nil:
		return 0, kerr.CoordinatorNotAvailable.Code
	}
	log := f.handle.Log()
	if log == nil || log.Sealed() {
		// Another shard is about to have the groups, perhaps it has them already (R17). It may
		// take a while: who is not the coordinator has no groups to list, and they would vanish.
		return 0, kerr.CoordinatorNotAvailable.Code
	}
	return log.View().HighWatermark(), 0
}
