package audit

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/protocol"
)

// Coverage says what the log records of an API, apart from denials.
type Coverage int

// The coverages.
const (
	// Undeclared is the zero value, which the API table rejects.
	Undeclared Coverage = iota
	// OnlyDenials is for APIs that read, or that write records and keep consumer groups running.
	OnlyDenials
	// AllChanges records each item of each request.
	AllChanges
	// SomeRequests records the requests for which Policy.Describe adds items.
	SomeRequests
	// CreatedTopics is for APIs whose handlers call [Log.AutoCreated].
	CreatedTopics
)

// Policy says how the requests of a Kafka API are recorded. Each row of the API table has one.
type Policy struct {
	Coverage Coverage
	// Describe adds the items of a request. AllChanges and SomeRequests require it.
	Describe func(d *Details, req kmsg.Request, resp kmsg.Response)
	// Skip, if set, selects requests that are not recorded, without decoding them.
	Skip func(version int16, body []byte) bool
}

// refusalOf holds the authorization error of each resource type.
var refusalOf = map[kmsg.ACLResourceType]*kerr.Error{
	kmsg.ACLResourceTypeTopic: kerr.TopicAuthorizationFailed, kmsg.ACLResourceTypeGroup: kerr.GroupAuthorizationFailed,
	kmsg.ACLResourceTypeCluster: kerr.ClusterAuthorizationFailed, kmsg.ACLResourceTypeTransactionalId: kerr.TransactionalIDAuthorizationFailed,
}

// outcomeOf returns what an error code says about a change. A timeout, a lost leader or a storage
// error can follow a proposal that is committed nevertheless.
func outcomeOf(code int16) (result string, outcome Outcome) {
	if code == 0 {
		return OK, Done
	}
	switch e := kerr.TypedErrorForCode(code); e {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed:
		return e.Message, Denied
	case kerr.RequestTimedOut, kerr.UnknownServerError, kerr.NotLeaderForPartition, kerr.NotCoordinator, kerr.CoordinatorNotAvailable,
		kerr.KafkaStorageError, kerr.NotEnoughReplicasAfterAppend, kerr.PreferredLeaderNotAvailable, kerr.ConcurrentTransactions:
		return e.Message, Unknown
	default:
		return e.Message, Failed
	}
}

func eventOf(c *conn.Conn, api protocol.APIKey) Event {
	return Event{User: c.User(), From: c.RemoteAddr().String(), Request: api.String()}
}

// Refused records the permission that a Kafka client lacks, written like the ACL that would grant
// it. Requests for changes are recorded with their response instead.
func (l *Log) Refused(c *conn.Conn, api protocol.APIKey, p *Policy, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	if l == nil || p.Coverage == AllChanges {
		return
	}
	e := eventOf(c, api)
	e.What = []string{authz.OperationText(op) + " " + authz.ResourceText(kind, kmsg.ACLResourcePatternTypeLiteral, name)}
	e.Result, e.Kind = refusalOf[kind].Message, KindDenial
	l.Note(e)
}

// AutoCreated records the attempt to create a topic because a client asked for it. err is nil if
// the topic was created.
func (l *Log) AutoCreated(r *conn.Request, topic string, err *kerr.Error) {
	if l == nil || err == kerr.TopicAlreadyExists {
		return
	}
	created := Item{text: "create topic " + topic}
	if err != nil {
		created.code = err.Code
	}
	l.noteItems(eventOf(r.Conn, r.Header.Key), []Item{created})
}

// Answered records the response to a Kafka request that changes something.
func (l *Log) Answered(r *conn.Request, p *Policy, resp kmsg.Response) {
	if l == nil {
		return
	}
	api := r.Header.Key
	if p.Describe == nil || p.Skip != nil && p.Skip(r.Header.Version, r.Body) {
		return
	}
	// Handlers modify the request that they were given, so it is decoded again.
	req, err := protocol.DecodeRequest(api, r.Header.Version, r.Body)
	if err != nil {
		l.noteOverdue(r, p)
		return
	}
	d := Details{topicName: l.opts.TopicName}
	p.Describe(&d, req, resp)
	if len(d.Items) == 0 && d.TopLevel != 0 {
		d.Add(d.TopLevel, wholeRequest)
	}
	if p.Coverage == SomeRequests { // Refused has recorded the denials
		d.Items = slices.DeleteFunc(d.Items, func(i Item) bool {
			_, outcome := outcomeOf(i.code)
			return outcome == Denied
		})
	}
	if len(d.Items) == 0 {
		return
	}
	e := eventOf(r.Conn, api)
	e.Trial = d.ValidateOnly
	if d.CommitGroup != nil && slices.ContainsFunc(d.Items, Item.tookEffect) {
		l.mu.Lock()
		d.Routine = l.committers.repeated(committer{e.From, Truncate(*d.CommitGroup)}, time.Now())
		l.mu.Unlock()
	}
	if d.Routine {
		e.Kind = KindClient
	}
	l.noteItems(e, d.Items)
	l.noteDroppedItems(e, KindLog, d.changes.dropped)
	l.noteDroppedItems(e, KindOmitted, d.others.dropped)
}

// noteDroppedItems records a gap for the items of a request that exceeded its allowance, if any.
func (l *Log) noteDroppedItems(request Event, kind Kind, items int) {
	if items == 0 {
		return
	}
	gap := logEvent(Gap, gapDropped, fmt.Sprintf("%d items of a request of %s had no space in memory", items, request.Request))
	gap.User, gap.From, gap.Kind = request.User, request.From, kind
	l.Note(gap)
	l.lost.Inc()
}

// noteOverdue records a request that was answered in place of an unresponsive coordinator. Its
// body is not available. If the coordinator responds later, the items get their own records.
func (l *Log) noteOverdue(r *conn.Request, p *Policy) {
	e := eventOf(r.Conn, r.Header.Key)
	if p.Coverage != AllChanges {
		e.Kind = KindClient
	}
	l.noteItems(e, []Item{{wholeRequest, kerr.CoordinatorNotAvailable.Code}})
}

// itemsMax bounds the items of one record. A request with more has several records.
const itemsMax = 100

// noteItems records the items of a request, grouped by their result.
func (l *Log) noteItems(base Event, items []Item) {
	var codes []int16
	texts := make(map[int16][]string)
	for _, i := range items {
		if texts[i.code] == nil {
			codes = append(codes, i.code)
		}
		texts[i.code] = append(texts[i.code], i.text)
	}
	for _, code := range codes {
		e := base
		e.Result, e.Outcome = outcomeOf(code)
		switch {
		case e.Trial:
			e.Kind = KindRejected
		case e.Kind == "":
			e.Kind = kindOfChange(e.Outcome)
		}
		for what := range slices.Chunk(texts[code], itemsMax) {
			e.What = what
			l.Note(e)
		}
	}
}
