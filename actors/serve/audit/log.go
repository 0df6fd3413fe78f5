package audit

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
)

const (
	// queueBytes bounds the changes that wait to be written.
	queueBytes = 32 << 20
	// retryPause is the time between two attempts to write after an error.
	retryPause = time.Second
	// closeTimeout bounds how long Close waits for a file that blocks, such as a full pipe.
	closeTimeout = 5 * time.Second
)

// Options configure a [Log].
type Options struct {
	// Path is the file to append to. It may be a pipe or a device. A new file has mode 0600.
	Path string
	// MaxBytes bounds the file and its rotated files together. 0 turns rotation off.
	MaxBytes int64
	// FileBytes is the size at which the file is rotated, at most a quarter of MaxBytes.
	// Default: a sixteenth of MaxBytes.
	FileBytes int64
	// TopicName returns the name of a topic, or "" if it is not known. It may be nil.
	TopicName  func(id [16]byte) string
	Logger     zerolog.Logger
	Registerer prometheus.Registerer

	// Tests replace these.
	open               func(path string) (file, error)
	window, retryPause time.Duration
}

// Log is an open audit log. A nil Log discards all events.
type Log struct {
	opts    Options
	out     *output // belongs to run
	wake    chan struct{}
	stop    chan struct{}
	stopped chan struct{}
	once    sync.Once
	lost    prometheus.Counter

	mu          sync.Mutex // guards the following; never held during I/O
	queue       []Event
	changeBytes int   // of the changes in queue; the tables bound the other events
	dropped     tally // changes that the queue had no space for
	tables      map[class]*table
	committers  committers
	closed      bool
}

// Open opens the log and records the start. If the previous run left no stop record, it records a gap.
func Open(opts Options) (*Log, error) {
	opts.FileBytes = cmp.Or(opts.FileBytes, opts.MaxBytes/16)
	opts.window, opts.retryPause = cmp.Or(opts.window, window), cmp.Or(opts.retryPause, retryPause)
	if opts.open == nil {
		opts.open = openFile
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "audit", Name: name, Help: help})
	}
	l := &Log{
		opts: opts, wake: make(chan struct{}, 1), stop: make(chan struct{}), stopped: make(chan struct{}), tables: make(map[class]*table),
		lost: counter("lost_events_total", "Events that the audit log had no space for, or could not write."),
	}
	l.out = &output{
		opts:    &l.opts,
		written: counter("events_total", "Events that were written to the audit log, aggregated repetitions included."),
		errors:  counter("write_errors_total", "Failed attempts to write, sync or rotate the audit log."),
	}
	if err := l.out.start(); err != nil {
		return nil, err
	}
	if opts.Registerer != nil {
		opts.Registerer.MustRegister(l.out.written, l.out.errors, l.lost)
	}
	go l.run()
	return l, nil
}

// Note records an event. It never waits for the file.
func (l *Log) Note(e Event) {
	if l == nil {
		return
	}
	e.normalize()
	var key string
	if e.Kind.expendable() {
		key = keyOf(&e)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.Time = time.Now().UTC()
	switch {
	case l.closed:
		l.lost.Inc()
		return
	case e.Kind.expendable():
		if !l.aggregate(&e, key) {
			return
		}
		l.queue = append(l.queue, e)
	case l.changeBytes+e.size() > queueBytes:
		l.dropped.add(e.Time)
		l.lost.Inc()
	default:
		l.queue, l.changeBytes = append(l.queue, e), l.changeBytes+e.size()
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// aggregate counts an event and reports whether it needs a record now.
func (l *Log) aggregate(e *Event, key string) bool {
	c := class{e.Kind, e.Result == OK}
	if l.tables[c] == nil {
		l.tables[c] = &table{byKey: make(map[string]*repeats)}
	}
	first, dropped := l.tables[c].add(e, key)
	if dropped {
		l.lost.Inc()
	}
	return first
}

// take empties the queue, and with endWindow the aggregation tables. It reports whether a window
// is still open.
func (l *Log) take(endWindow bool) (records []Event, windowOpen bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	records, l.queue, l.changeBytes = l.queue, nil, 0
	if l.dropped.count > 0 {
		records = append(records, l.dropped.gap(KindLog, fmt.Sprintf("records of changes were dropped: more than %d MiB of them waited to be written", queueBytes>>20)))
		l.dropped = tally{}
	}
	if endWindow {
		for c, t := range l.tables {
			records = append(records, t.summaries(c)...)
		}
		clear(l.tables)
	}
	return records, len(l.tables) > 0
}

// Close writes the remaining records and a stop record, and closes the file.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.once.Do(func() {
		l.mu.Lock()
		l.closed = true
		l.mu.Unlock()
		close(l.stop)
		select {
		case <-l.stopped:
		case <-time.After(closeTimeout):
			l.opts.Logger.Error().Str("file", l.opts.Path).Msg("the audit log blocks; stopping without its last records")
		}
	})
}

// run is the only goroutine that writes. It sets no timer while there is nothing to do.
func (l *Log) run() {
	defer close(l.stopped)
	defer l.finish()
	var windowEnd <-chan time.Time
	for {
		// After an error new events stay in the queue, which is bounded.
		for !l.out.flush() {
			select {
			case <-time.After(l.opts.retryPause):
			case <-l.stop:
				return
			}
		}
		endWindow := false
		select {
		case <-l.wake:
		case <-windowEnd:
			endWindow, windowEnd = true, nil
		case <-l.stop:
			return
		}
		records, windowOpen := l.take(endWindow)
		if windowOpen && windowEnd == nil {
			windowEnd = time.After(l.opts.window)
		}
		l.out.pending = records
	}
}

// finish writes the stop record last. If anything before it cannot be written, the next start
// finds none and records a gap.
func (l *Log) finish() {
	records, _ := l.take(true)
	l.out.pending = append(l.out.pending, records...)
	if l.out.flush() {
		l.out.pending = []Event{logEvent(Stopped, OK)}
		l.out.flush()
	}
	l.lost.Add(float64(eventsIn(l.out.pending)))
	l.out.close()
}

// eventsIn returns how many events of clients the records stand for.
func eventsIn(records []Event) (n int) {
	for i := range records {
		if e := &records[i]; e.Kind != KindLog && e.Kind != KindOmitted {
			n += max(1, e.Count)
		}
	}
	return n
}
