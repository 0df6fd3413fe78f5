package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"chronik/chaos/history"
)

// state is the model of one topic. Its id is zero while only requests without a response can have
// created it; the first response that shows the topic then sets it.
type state struct {
	there      bool
	id         [16]byte
	partitions int32
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, in, out any) (bool, any) { return step(s.(state), in.(request), out.(Answer)) },
}

// step reports whether a response is possible in a state, and returns the next state. A request
// without a response takes effect if it can; if it never did, the search orders it last.
func step(s state, r request, a Answer) (bool, state) {
	switch a.Outcome {
	case Missing:
		return !s.there, s
	case Exists:
		return s.there, s
	case NotMore:
		return s.there && s.partitions >= r.partitions, s
	default: // it did what it was asked for, or may have
	}
	lost := a.Outcome == Lost
	switch r.action {
	case Create:
		if s.there {
			return lost, s
		}
		return true, state{there: true, id: a.ID, partitions: r.partitions}
	case Delete:
		return lost || s.is(a.ID), state{}
	case Grow:
		if !s.there || s.partitions >= r.partitions {
			return lost, s
		}
		s.partitions = r.partitions
		return true, s
	default:
		fits := s.is(a.ID) && s.partitions == a.Partitions
		s.id = cmp.Or(a.ID, s.id)
		return fits, s
	}
}

// is reports whether the topic exists and may have the given ID.
func (s state) is(id [16]byte) bool {
	return s.there && (s.id == id || s.id == [16]byte{} || id == [16]byte{})
}

// searchLimit bounds the search for one topic's order.
const searchLimit = 10 * time.Second

// Check returns a violation for each topic whose history is not linearizable, and the topics for
// which the search timed out. No request may be in flight.
func (l *Log) Check() (wrong []history.Violation, undecided []string) {
	for _, name := range l.Topics() {
		l.mu.Lock()
		ops := make([]porcupine.Operation, len(l.topics[name]))
		for i, op := range l.topics[name] {
			ops[i] = *op
		}
		l.mu.Unlock()
		switch porcupine.CheckOperationsTimeout(model, ops, searchLimit) {
		case porcupine.Illegal:
			wrong = append(wrong, history.Violation{Kind: history.Metadata, Detail: fmt.Sprintf("topic %s: %s", name, explain(ops))})
		case porcupine.Unknown:
			undecided = append(undecided, name)
		default:
		}
	}
	return wrong, undecided
}

// shownMax bounds the operations that an explanation lists.
const shownMax = 15

// explain describes the first response that contradicts the history, and the operations before it.
func explain(ops []porcupine.Operation) string {
	ends := make([]int64, 0, len(ops))
	for _, op := range ops {
		if op.Return != never {
			ends = append(ends, op.Return)
		}
	}
	slices.Sort(ends)
	for _, end := range ends {
		known := until(ops, end)
		if porcupine.CheckOperationsTimeout(model, known, searchLimit) != porcupine.Illegal {
			continue
		}
		slices.SortStableFunc(known, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
		var last string
		var before []string
		for _, op := range known {
			if op.Return == end {
				last = describe(op)
			} else {
				before = append(before, describe(op))
			}
		}
		return fmt.Sprintf("no order of events explains %s; before it: %s", last, strings.Join(before[max(0, len(before)-shownMax):], ", "))
	}
	return "no order of events explains the answers"
}

// until returns the history as known at a time: later responses are pending, and later requests are
// omitted.
func until(ops []porcupine.Operation, end int64) (out []porcupine.Operation) {
	for _, op := range ops {
		switch {
		case op.Return <= end:
			out = append(out, op)
		case op.Call <= end && op.Input.(request).action != Describe:
			op.Return, op.Output = never, Answer{}
			out = append(out, op)
		}
	}
	return out
}

func describe(op porcupine.Operation) string {
	r, a := op.Input.(request), op.Output.(Answer)
	asked := [...]string{Create: "create", Grow: "grow", Delete: "delete", Describe: "describe"}[r.action]
	if r.partitions > 0 {
		asked = fmt.Sprintf("%s (%d partitions)", asked, r.partitions)
	}
	answered := [...]string{Lost: "unanswered", Done: "done", Exists: "it exists", Missing: "there is none", NotMore: "it has as many"}[a.Outcome]
	if a.Outcome == Done && r.action == Describe {
		answered = fmt.Sprintf("there, %d partitions", a.Partitions)
	}
	if a.ID != [16]byte{} {
		answered += fmt.Sprintf(", id %x", a.ID[:4])
	}
	at := func(ns int64) string { return fmt.Sprintf("%.3f", time.Duration(ns).Seconds()) }
	span := at(op.Return) + " s"
	switch {
	case op.Return == never:
		span = "from " + at(op.Call) + " s"
	case op.Call > 0 && op.Call < op.Return:
		span = at(op.Call) + "-" + span
	}
	return fmt.Sprintf("%s = %s (%s)", asked, answered, span)
}
