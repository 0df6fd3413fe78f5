package audit

import (
	"bufio"
	"encoding/json"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
)

// Event is a request that was refused or that changes something.
type Event struct {
	Time    time.Time `json:"time"`
	User    string    `json:"user"` // empty: nobody has logged in
	From    string    `json:"from"`
	Request string    `json:"request"`
	What    []string  `json:"what,omitempty"`  // names of what it is about, the first ones if they are many
	Result  string    `json:"result"`          // OK, or why not
	Trial   bool      `json:"trial,omitempty"` // the client only asked if it could be done

	// Mechanism is how the client authenticated, or tried to.
	Mechanism string `json:"mechanism,omitempty"`
	// Claimed is the user name of a failed authentication.
	Claimed string `json:"claimed,omitempty"`
}

// OK is the result of what was done.
const OK = "OK"

const (
	// queued bounds the events that wait to be written. Half of that is for what was done:
	// anybody can have requests refused, and must not hide changes behind them.
	queued = 4096
	// textMax bounds each text of an event, which clients choose.
	textMax = 512
)

// Log is the file. A nil Log takes no events.
type Log struct {
	events  chan Event
	stop    chan struct{}
	once    sync.Once
	stopped chan struct{}
	file    *os.File
	log     zerolog.Logger
	written prometheus.Counter
	lost    prometheus.Counter
}

// Open appends to a file, which only its owner can read if it is new.
func Open(path string, log zerolog.Logger, reg prometheus.Registerer) (*Log, error) {
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "audit", Name: name, Help: help})
	}
	l := &Log{
		events: make(chan Event, queued), stop: make(chan struct{}), stopped: make(chan struct{}), file: file, log: log,
		written: counter("events_total", "Requests that were written to the audit log."),
		lost:    counter("lost_events_total", "Requests that the audit log had no room for, or could not write."),
	}
	reg.MustRegister(l.written, l.lost)
	go l.run()
	return l, nil
}

// Note takes an event, unless there is no room for it. It never waits.
func (l *Log) Note(e Event) {
	if l == nil {
		return
	}
	if e.Result != OK && len(l.events) > cap(l.events)/2 {
		l.lost.Inc()
		return
	}
	e.Time, e.User, e.Request = time.Now().UTC(), short(e.User), short(e.Request)
	e.Mechanism, e.Claimed = short(e.Mechanism), short(e.Claimed)
	for i := range e.What {
		e.What[i] = short(e.What[i])
	}
	select {
	case l.events <- e:
	default:
		l.lost.Inc()
	}
}

// short returns a text that keeps no long request in memory.
func short(s string) string {
	if len(s) <= textMax {
		return strings.Clone(s)
	}
	return s[:textMax] + "…"
}

// Close writes what has been noted and closes the file.
func (l *Log) Close() {
	if l != nil {
		l.once.Do(func() { close(l.stop) })
		<-l.stopped
	}
}

func (l *Log) run() {
	defer close(l.stopped)
	defer l.file.Close()
	failed := false
	for {
		var batch []Event
		select {
		case e := <-l.events:
			batch = l.more(e)
		case <-l.stop:
			if batch = l.more(); len(batch) == 0 {
				return
			}
		}
		err := l.write(batch)
		if err != nil {
			l.lost.Add(float64(len(batch)))
			if !failed {
				l.log.Error().Err(err).Msg("the audit log cannot be written")
			}
		} else {
			l.written.Add(float64(len(batch)))
		}
		failed = err != nil
	}
}

// more returns what has arrived meanwhile, behind what is there.
func (l *Log) more(batch ...Event) []Event {
	for len(batch) < queued {
		select {
		case e := <-l.events:
			batch = append(batch, e)
		default:
			return batch
		}
	}
	return batch
}

func (l *Log) write(batch []Event) error {
	w := bufio.NewWriter(l.file)
	for i := range batch {
		raw, err := json.Marshal(&batch[i])
		if err != nil {
			return err
		}
		if _, err := w.Write(append(raw, '\n')); err != nil {
			return err
		}
	}
	return w.Flush()
}
