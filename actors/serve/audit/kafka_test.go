package audit

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Goal: each item is recorded with its own outcome, however many there are. A timeout and an item
// that the response omits are unknown.
func TestOutcomePerItem(t *testing.T) {
	t.Parallel()
	codes := []int16{0, kerr.TopicAuthorizationFailed.Code, kerr.RequestTimedOut.Code, kerr.TopicAlreadyExists.Code}
	outcomes := []string{"change done", "rejected denied", "change unknown", "rejected failed"}
	req, resp := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "omitted"}}}, &kmsg.CreateTopicsResponse{}
	want := map[string]string{"omitted": "change unknown"}
	for i := range 1000 {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: strconv.Itoa(i)})
		resp.Topics = append(resp.Topics, kmsg.CreateTopicsResponseTopic{Topic: strconv.Itoa(999 - i), ErrorCode: codes[(999-i)%4]})
		want[strconv.Itoa(i)] = outcomes[i%4]
	}
	var d Details
	for _, topic := range resp.Topics {
		d.SetResult(Target{Name: topic.Topic}, topic.ErrorCode)
	}
	for _, topic := range req.Topics {
		d.Add(d.Code(Target{Name: topic.Topic}), "%s", topic.Topic)
	}
	path := tempLog(t)
	l := open(t, Options{Path: path})
	l.noteItems(Event{Request: "CreateTopics"}, d.Items)
	l.Close()
	got := make(map[string]string)
	for _, e := range matching(t, path, "CreateTopics") {
		for _, name := range e.What {
			got[name] += fmt.Sprintf("%s %s", e.Kind, e.Outcome)
		}
	}
	require.Equal(t, want, got)
}

// Goal: a small denied request with long names and many partitions takes bounded memory, and takes
// none from its items that succeeded.
func TestItemsAreBounded(t *testing.T) {
	t.Parallel()
	var d Details
	for range 10_000 {
		d.Add(kerr.GroupAuthorizationFailed.Code, "%1000s", "x")
	}
	d.Add(0, "done")
	require.Less(t, len(d.Items), 1100)
	require.Equal(t, 10_001, len(d.Items)+d.others.dropped)
	require.Equal(t, Item{text: "done"}, d.Items[len(d.Items)-1])
}

// Goal: only a commit that soon follows another on the same connection is routine, in bounded memory.
func TestCommitters(t *testing.T) {
	t.Parallel()
	var c committers
	now := time.Now()
	require.False(t, c.repeated(committer{"h:1", "g"}, now))
	require.True(t, c.repeated(committer{"h:1", "g"}, now.Add(time.Second)))
	require.False(t, c.repeated(committer{"h:2", "g"}, now))
	require.False(t, c.repeated(committer{"h:1", "other"}, now))
	require.False(t, c.repeated(committer{"h:1", "g"}, now.Add(time.Hour)))
	for i := range 3 * committersMax {
		c.repeated(committer{"h:3", strconv.Itoa(i)}, now)
	}
	require.LessOrEqual(t, len(c.current)+len(c.previous), 2*committersMax)
}

// Goal: requests to the admin API have their true outcome, and an unverified name is never the user.
func TestAdminOutcomes(t *testing.T) {
	t.Parallel()
	path := tempLog(t)
	l := open(t, Options{Path: path})
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/x", http.NoBody)
	for _, status := range []int{http.StatusOK, http.StatusConflict, http.StatusServiceUnavailable} {
		l.AdminRequest(r, "bob", status, true, "")
	}
	for _, status := range []int{http.StatusForbidden, http.StatusUnauthorized, http.StatusServiceUnavailable} {
		l.AdminRequest(r, "bob", status, false, "")
	}
	l.Close()
	var got []string
	for _, e := range matching(t, path, "POST /x") {
		got = append(got, fmt.Sprintf("%s/%s %s %s", e.User, e.Claimed, e.Kind, e.Outcome))
	}
	require.Equal(t, []string{
		"bob/ change done", "bob/ rejected failed", "bob/ change unknown", "bob/ rejected denied", "/bob rejected denied", "/bob rejected denied",
	}, got)
}
