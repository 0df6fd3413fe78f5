package commit

import (
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
)

// Lane is one partition's queue of operations that are not proposed yet. The
// partition's owner creates it; after the first operation was sent only the
// shard's queue touches it.
type Lane struct {
	head, tail *Op
	deficit    int
	active     bool
	expected   place
}

// place is the predicted offset and leader epoch of a partition's next batch. Apply assigns the
// real offset; a wrong prediction costs a copy of the batch on each replica.
type place struct {
	offset int64
	epoch  int32
	moved  int64 // sum of all corrections of offset
}

// stamp writes the predicted offset and epoch into a batch of op.
func (p *place) stamp(b batch.Batch, op *Op) {
	b.SetBaseOffset(p.offset)
	b.SetLeaderEpoch(p.epoch)
	p.offset = b.NextOffset()
	op.expected = *p
}

// learn corrects the prediction from the result of op. Batches proposed after op have the same
// error, which must not be corrected twice.
func (p *place) learn(op *Op, it *AppliedItem) {
	if it.Code != shardfsm.CodeOK {
		return
	}
	by := it.NextOffset - op.expected.offset - (p.moved - op.expected.moved)
	p.offset += by
	p.moved += by
	p.epoch = it.LeaderEpoch
}

func (l *Lane) push(op *Op) {
	op.next = nil
	if l.tail == nil {
		l.head, l.tail = op, op
		return
	}
	l.tail.next = op
	l.tail = op
}

func (l *Lane) pushFront(op *Op) {
	op.next = l.head
	l.head = op
	if l.tail == nil {
		l.tail = op
	}
}

func (l *Lane) pop() *Op {
	op := l.head
	l.head = op.next
	if l.head == nil {
		l.tail = nil
	}
	op.next = nil
	return op
}

// lanes schedules the partitions of a shard by deficit round robin (Shreedhar
// and Varghese, 1995), so that a hot partition cannot starve the others.
type lanes struct {
	ring    []*Lane // active lanes, the next one first at pos
	pos     int
	control Lane // goes before everything else
	bytes   int  // of all queued operations
	ops     int
}

// quantum is how many bytes a lane may take per round. It is at least the
// usual batch, so that most rounds serve each lane once.
const quantum = 32 << 10

func (s *lanes) push(op *Op) {
	s.bytes += op.size()
	s.ops++
	if op.Lane == nil {
		s.control.push(op)
		return
	}
	op.Lane.push(op)
	s.activate(op.Lane)
}

func (s *lanes) pushFront(op *Op) {
	s.bytes += op.size()
	s.ops++
	if op.Lane == nil {
		s.control.pushFront(op)
		return
	}
	op.Lane.pushFront(op)
	s.activate(op.Lane)
}

func (s *lanes) activate(l *Lane) {
	if l.active {
		return
	}
	l.active = true
	s.ring = append(s.ring, l)
}

// fill calls take for operations in scheduling order, up to room bytes. The first operation is
// always taken.
func (s *lanes) fill(room int, take func(*Op)) {
	used := 0
	for s.control.head != nil && (used == 0 || used+s.control.head.size() <= room) {
		if s.control.head.alone() {
			if used == 0 {
				take(s.drop(&s.control))
			}
			return // otherwise it is the next entry
		}
		used += s.control.head.size()
		take(s.drop(&s.control))
	}
	for len(s.ring) > 0 && used < room {
		if s.pos >= len(s.ring) {
			s.pos = 0
		}
		l := s.ring[s.pos]
		l.deficit += quantum
		for l.head != nil && l.head.size() <= l.deficit {
			size := l.head.size()
			if used > 0 && used+size > room {
				// The lane keeps its deficit and its turn.
				l.deficit -= quantum
				return
			}
			used += size
			l.deficit -= size
			take(s.drop(l))
		}
		if l.head == nil {
			s.retire(l)
			continue
		}
		s.pos++
	}
}

func (s *lanes) drop(l *Lane) *Op {
	op := l.pop()
	s.bytes -= op.size()
	s.ops--
	return op
}

// retire removes the empty lane at pos; the last one takes its place.
func (s *lanes) retire(l *Lane) {
	l.active, l.deficit = false, 0
	last := len(s.ring) - 1
	s.ring[s.pos] = s.ring[last]
	s.ring[last] = nil
	s.ring = s.ring[:last]
}

// drain removes all operations.
func (s *lanes) drain(take func(*Op)) {
	for s.control.head != nil {
		take(s.drop(&s.control))
	}
	for _, l := range s.ring {
		for l.head != nil {
			take(s.drop(l))
		}
		l.active, l.deficit = false, 0
	}
	clear(s.ring)
	s.ring, s.pos = s.ring[:0], 0
}

// removeIf takes out the operations that match.
func (s *lanes) removeIf(match func(*Op) bool, take func(*Op)) {
	filter := func(l *Lane) {
		op := l.head
		l.head, l.tail = nil, nil
		for op != nil {
			next := op.next
			if match(op) {
				s.bytes -= op.size()
				s.ops--
				op.next = nil
				take(op)
			} else {
				l.push(op)
			}
			op = next
		}
	}
	filter(&s.control)
	for _, l := range s.ring {
		filter(l) // an emptied lane retires at its next turn
	}
}
