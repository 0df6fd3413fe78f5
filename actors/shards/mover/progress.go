package mover

import (
	"sync"
	"time"
)

// Status is the progress of a move, as seen by the leader of the target shard.
type Status struct {
	NewID uint64 `msgpack:"new_id"`
	// Bytes have been copied and Left remain. Both are approximate, and -1 if unknown.
	Bytes int64 `msgpack:"bytes"`
	Left  int64 `msgpack:"left"`
	// Rate is in bytes per second, over the last seconds.
	Rate float64 `msgpack:"rate"`
	// Problem is the error of the last step, or empty if it succeeded.
	Problem string `msgpack:"problem"`
}

// Progress keeps the status of the moves that a node drives. Goroutine-safe; the
// zero value is ready.
type Progress struct {
	mu    sync.Mutex // guards moves
	moves map[uint64]*moving
}

type moving struct {
	Status
	since time.Time // start of the period whose bytes are not yet in Rate
	fresh int64
}

// ratePeriod is the period over which Rate is measured.
const ratePeriod = 2 * time.Second

// begin records the start of a step.
func (p *Progress) begin(id uint64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.moves == nil {
		p.moves = make(map[uint64]*moving)
	}
	if p.moves[id] == nil {
		p.moves[id] = &moving{Status: Status{NewID: id, Left: -1}, since: now}
	}
}

// note records the result of a step.
func (p *Progress) note(id uint64, out *outcome, err error, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.moves[id]
	if m == nil {
		return // the move is over
	}
	m.Problem = ""
	if err != nil {
		m.Problem = err.Error()
	}
	m.fresh += out.bytes
	if out.left >= 0 {
		m.Bytes, m.Left = out.have, out.left
	}
	if took := now.Sub(m.since); took >= ratePeriod || m.Rate == 0 && took > 0 {
		m.Rate = float64(m.fresh) / took.Seconds()
		if took >= ratePeriod {
			m.since, m.fresh = now, 0
		}
	}
}

// keep drops all moves that are not in live.
func (p *Progress) keep(live map[uint64]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id := range p.moves {
		if !live[id] {
			delete(p.moves, id)
		}
	}
}

// Of returns the status of a move, or false if this node has not worked on it.
func (p *Progress) Of(newID uint64) (Status, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.moves[newID]
	if m == nil {
		return Status{}, false
	}
	return m.Status, true
}
