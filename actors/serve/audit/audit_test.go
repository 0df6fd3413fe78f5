package audit

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func valueOf(t *testing.T, reg *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := reg.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	require.Fail(t, "no such metric")
	return 0
}

// Goal: every event is a line, also after a restart, and what was noted before the end is there.
func TestEventsAreLines(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit.log")
	for range 2 {
		reg := prometheus.NewRegistry()
		l, err := Open(path, zerolog.Nop(), reg)
		require.NoError(t, err)
		for range 100 {
			l.Note(Event{User: "al\nice", From: "1.2.3.4:5", Request: "DeleteTopics", What: []string{"t"}, Result: "OK"})
		}
		l.Close()
		l.Close()
		require.Equal(t, 100.0, valueOf(t, reg, "chronik_audit_events_total"))
	}
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(raw)), "\n")
	require.Len(t, lines, 200)
	var e Event
	require.NoError(t, json.Unmarshal([]byte(lines[199]), &e))
	require.Less(t, time.Since(e.Time), time.Hour)
	e.Time = time.Time{}
	require.Equal(t, Event{User: "al\nice", From: "1.2.3.4:5", Request: "DeleteTopics", What: []string{"t"}, Result: "OK"}, e)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	var none *Log
	none.Note(Event{})
	none.Answered(nil, nil)
	none.Close()
}

// Goal: a file that takes nothing holds up nobody, and what is lost is counted.
func TestFullQueueIsCounted(t *testing.T) {
	t.Parallel()
	l, reg := &Log{events: make(chan Event, 8), lost: prometheus.NewCounter(prometheus.CounterOpts{Name: "lost"})}, prometheus.NewRegistry()
	reg.MustRegister(l.lost)
	for range 10 {
		l.Note(Event{Result: "refused"})
	}
	require.Equal(t, 5.0, valueOf(t, reg, "lost"))
	for range 4 {
		l.Note(Event{Result: OK})
	}
	require.Equal(t, 6.0, valueOf(t, reg, "lost"), "refusals leave room for changes")
}

// Goal: an event tells of a refusal before any other error, and names what was asked about.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	resp := kmsg.NewPtrDeleteTopicsResponse()
	for name, e := range map[string]*kerr.Error{"a": nil, "b": kerr.UnknownTopicOrPartition, "c": kerr.TopicAuthorizationFailed} {
		topic := kmsg.NewDeleteTopicsResponseTopic()
		topic.Topic = &name
		if e != nil {
			topic.ErrorCode = e.Code
		}
		resp.Topics = append(resp.Topics, topic)
	}
	var o outcome
	o.look(reflect.ValueOf(resp).Elem())
	require.True(t, o.refused)
	require.Equal(t, kerr.TopicAuthorizationFailed.Code, o.code)
	require.ElementsMatch(t, []string{"a", "b", "c"}, o.names)
	for key := range int16(100) { // no response is beyond it
		if req := kmsg.RequestForKey(key); req != nil {
			var o outcome
			o.look(reflect.ValueOf(req.ResponseKind()).Elem())
			require.False(t, o.refused)
		}
	}
}
