// Package metadata records topic requests and their responses, and checks that one order of events
// explains them all.
//
// It checks these guarantees:
//
//   - Changes are linearizable (Herlihy and Wing, 1990): a response, whether success or rejection,
//     was true at some moment between request and response, whichever node served it.
//   - A change that got no response, or timed out, may have happened, may happen later, or may
//     never happen.
//   - A Metadata response may be stale, because a node answers from its own replica, but it
//     describes a state that existed before the response.
//   - Once changes stop, all nodes report the same topics, which are the result of those changes.
//
// [Settings] checks that acknowledged changes of configurations and quotas last.
//
// Topics are independent, so each has its own history. Porcupine searches for the order.
package metadata

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// Action is the kind of a topic request.
type Action uint8

// The actions.
const (
	Create Action = iota
	Grow          // to a number of partitions
	Delete
	Describe
)

// Outcome is the kind of a response.
type Outcome uint8

// The outcomes.
const (
	Lost    Outcome = iota // no response, or one that leaves the outcome unknown
	Done                   // success; for Describe, the topic exists
	Exists                 // the topic to create is there
	Missing                // there is no such topic
	NotMore                // the topic has as many partitions, or more
)

// Answer is the answer to a request.
type Answer struct {
	Outcome Outcome
	// ID distinguishes a topic from an earlier one of the same name. It is zero if the response has
	// none.
	ID [16]byte
	// Partitions of the topic, where the answer tells them.
	Partitions int32
}

// request is the input of an operation.
type request struct {
	action     Action
	partitions int32
}

// Log records topic requests and responses. All methods are safe for concurrent use.
type Log struct {
	now func() int64 // nanoseconds since the log began

	mu     sync.Mutex
	topics map[string][]*porcupine.Operation
}

// NewLog returns an empty log. The cluster must hold none of the topics.
func NewLog() *Log {
	began := time.Now()
	return &Log{now: func() int64 { return int64(time.Since(began)) }, topics: make(map[string][]*porcupine.Operation)}
}

// never is the end time of a request without a response.
const never = math.MaxInt64

// Ask notes a request for a change that is about to be sent. The returned function
// notes its answer; without it the outcome stays open.
func (l *Log) Ask(topic string, a Action, partitions int32) (answered func(Answer)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	op := l.add(topic, request{a, partitions}, l.now(), never, Answer{})
	return func(got Answer) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if got.Outcome != Lost {
			op.Return, op.Output = l.now(), got
		}
	}
}

// Saw records a Metadata response. It may describe any earlier state, so only the first occurrence
// of a response adds information.
func (l *Log) Saw(topic string, a Answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.ContainsFunc(l.topics[topic], func(op *porcupine.Operation) bool { return op.Call == 0 && op.Output == a }) {
		return
	}
	l.add(topic, request{action: Describe}, 0, l.now(), a)
}

// Settled records the final state of a topic, on which all nodes agree.
func (l *Log) Settled(topic string, a Answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	l.add(topic, request{action: Describe}, now, now, a)
}

// Topics returns the names of all topics that were asked about, sorted.
func (l *Log) Topics() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.topics))
}

func (l *Log) add(topic string, r request, call, end int64, a Answer) *porcupine.Operation {
	op := &porcupine.Operation{Input: r, Call: call, Output: a, Return: end}
	l.topics[topic] = append(l.topics[topic], op)
	return op
}
