package audit

import (
	"encoding/binary"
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
	// Undeclared is the coverage of an API that is missing from the table. A test rejects that.
	Undeclared Coverage = iota
	// OnlyDenials is for APIs that read, or that write records and keep consumer groups running.
	OnlyDenials
	// AllChanges records each item of each request.
	AllChanges
	// SomeRequests records the requests that details.go selects.
	SomeRequests
	// CreatedTopics is for APIs whose handlers call [Log.AutoCreated].
	CreatedTopics
)

var coverage = func() map[protocol.APIKey]Coverage {
	all := make(map[protocol.APIKey]Coverage)
	for c, apis := range map[Coverage][]protocol.APIKey{
		AllChanges: {
			protocol.CreateTopics, protocol.DeleteTopics, protocol.DeleteRecords, protocol.CreatePartitions, protocol.CreateAcls, protocol.DeleteAcls,
			protocol.AlterConfigs, protocol.IncrementalAlterConfigs, protocol.DeleteGroups, protocol.OffsetDelete, protocol.ElectLeaders,
			protocol.AlterPartitionReassignments, protocol.AlterUserScramCredentials, protocol.UnregisterBroker, protocol.WriteTxnMarkers,
		},
		SomeRequests:  {protocol.OffsetCommit, protocol.LeaveGroup, protocol.InitProducerId, protocol.EndTxn, protocol.DescribeUserScramCredentials},
		CreatedTopics: {protocol.Metadata, protocol.FindCoordinator},
		OnlyDenials: {
			protocol.Produce, protocol.Fetch, protocol.ListOffsets, protocol.OffsetFetch, protocol.JoinGroup, protocol.Heartbeat, protocol.SyncGroup,
			protocol.DescribeGroups, protocol.ListGroups, protocol.SaslHandshake, protocol.SaslAuthenticate, protocol.ApiVersions,
			protocol.OffsetForLeaderEpoch, protocol.AddPartitionsToTxn, protocol.AddOffsetsToTxn, protocol.TxnOffsetCommit, protocol.DescribeAcls,
			protocol.DescribeConfigs, protocol.DescribeLogDirs, protocol.ListPartitionReassignments, protocol.DescribeClientQuotas,
			protocol.DescribeQuorum, protocol.DescribeCluster, protocol.DescribeProducers, protocol.DescribeTransactions, protocol.ListTransactions,
			protocol.DescribeTopicPartitions,
		},
	} {
		for _, api := range apis {
			all[api] = c
		}
	}
	return all
}()

// CoverageOf returns what the log records of an API.
func CoverageOf(api protocol.APIKey) Coverage { return coverage[api] }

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
func (l *Log) Refused(c *conn.Conn, api protocol.APIKey, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	if l == nil || coverage[api] == AllChanges {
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
	created := item{text: "create topic " + topic}
	if err != nil {
		created.code = err.Code
	}
	l.noteItems(eventOf(r.Conn, r.Header.Key), []item{created})
}

// Answered records the response to a Kafka request that changes something.
func (l *Log) Answered(r *conn.Request, resp kmsg.Response) {
	if l == nil {
		return
	}
	api := r.Header.Key
	if c := coverage[api]; c != AllChanges && c != SomeRequests || api == protocol.OffsetCommit && isMemberCommit(r.Header.Version, r.Body) {
		return
	}
	// Handlers modify the request that they were given, so it is decoded again.
	req, err := protocol.DecodeRequest(api, r.Header.Version, r.Body)
	if err != nil {
		l.noteOverdue(r)
		return
	}
	d := details{topicName: l.opts.TopicName}
	d.describe(req, resp)
	if coverage[api] == SomeRequests { // Refused has recorded the denials
		d.items = slices.DeleteFunc(d.items, func(i item) bool {
			_, outcome := outcomeOf(i.code)
			return outcome == Denied
		})
	}
	if len(d.items) == 0 {
		return
	}
	e := eventOf(r.Conn, api)
	e.Trial = d.trial
	if q, ok := req.(*kmsg.OffsetCommitRequest); ok && slices.ContainsFunc(d.items, item.tookEffect) {
		l.mu.Lock()
		d.routine = l.committers.repeated(committer{e.From, cut(q.Group, textMax)}, time.Now())
		l.mu.Unlock()
	}
	if d.routine {
		e.Kind = KindClient
	}
	l.noteItems(e, d.items)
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
func (l *Log) noteOverdue(r *conn.Request) {
	e := eventOf(r.Conn, r.Header.Key)
	if coverage[r.Header.Key] != AllChanges {
		e.Kind = KindClient
	}
	l.noteItems(e, []item{{wholeRequest, kerr.CoordinatorNotAvailable.Code}})
}

// isMemberCommit reports whether an OffsetCommit request names a generation. It reads only the
// first two fields, so that the commits of consumer groups cost no allocation.
func isMemberCommit(version int16, body []byte) bool {
	const flexibleFrom = 8
	var length uint64 // of the group's name
	var n int
	if version >= flexibleFrom {
		length, n = binary.Uvarint(body)
		length--
	} else if len(body) >= 2 {
		length, n = uint64(binary.BigEndian.Uint16(body)), 2
	}
	if n <= 0 || length >= uint64(len(body[n:])) {
		return false
	}
	return body[n:][length]&0x80 == 0 // the sign of the generation
}

// itemsMax bounds the items of one record. A request with more has several records.
const itemsMax = 100

// noteItems records the items of a request, grouped by their result.
func (l *Log) noteItems(base Event, items []item) {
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
