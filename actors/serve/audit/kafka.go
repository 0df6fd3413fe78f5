package audit

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/protocol"
)

// changing are the requests that change more than records and what their consumers have read.
var changing = []protocol.APIKey{
	protocol.CreateTopics, protocol.DeleteTopics, protocol.DeleteRecords, protocol.CreatePartitions, protocol.CreateAcls, protocol.DeleteAcls,
	protocol.AlterConfigs, protocol.IncrementalAlterConfigs, protocol.DeleteGroups, protocol.OffsetDelete, protocol.ElectLeaders,
	protocol.AlterPartitionReassignments, protocol.AlterUserScramCredentials, protocol.UnregisterBroker, protocol.WriteTxnMarkers,
}

// refusalOf has the code that tells a client that it may not, by the type of the resource.
var refusalOf = map[kmsg.ACLResourceType]*kerr.Error{
	kmsg.ACLResourceTypeTopic: kerr.TopicAuthorizationFailed, kmsg.ACLResourceTypeGroup: kerr.GroupAuthorizationFailed,
	kmsg.ACLResourceTypeCluster: kerr.ClusterAuthorizationFailed, kmsg.ACLResourceTypeTransactionalId: kerr.TransactionalIDAuthorizationFailed,
}

// Refused notes the right that a Kafka client lacks for a request, in the words of the rule that
// would give it. Requests that change something have their line when they are answered.
func (l *Log) Refused(c *conn.Conn, api protocol.APIKey, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) {
	if l == nil || slices.Contains(changing, api) {
		return
	}
	right := authz.OperationText(op) + " " + authz.ResourceText(kind, kmsg.ACLResourcePatternTypeLiteral, name)
	l.Note(Event{User: c.User(), From: c.RemoteAddr().String(), Request: api.String(), What: []string{right}, Result: refusalOf[kind].Message})
}

// Answered notes the answer to a Kafka client that has asked for a change.
func (l *Log) Answered(r *conn.Request, resp kmsg.Response) {
	if l == nil || !slices.Contains(changing, r.Header.Key) && !tellsKeys(resp) {
		return
	}
	var o outcome
	o.look(reflect.ValueOf(resp).Elem())
	e := Event{User: r.Conn.User(), From: r.Conn.RemoteAddr().String(), Request: r.Header.Key.String(), What: o.names, Result: OK}
	if o.code != 0 {
		e.Result = kerr.TypedErrorForCode(o.code).Message
	}
	if req, err := protocol.DecodeRequest(r.Header.Key, r.Header.Version, r.Body); err == nil {
		if details := detailsOf(req, resp); len(details) > 0 {
			e.What = details
		}
		e.Trial = onlyValidates(req)
	}
	l.Note(e)
}

func onlyValidates(req kmsg.Request) bool {
	f := reflect.ValueOf(req).Elem().FieldByName("ValidateOnly")
	return f.IsValid() && f.Bool()
}

// tellsKeys tells if a client was given what the cluster keeps of passwords.
func tellsKeys(resp kmsg.Response) bool {
	users, ok := resp.(*kmsg.DescribeUserSCRAMCredentialsResponse)
	return ok && users.UnknownTags.Len() > 0
}

// outcome is what a response says.
type outcome struct {
	code    int16 // the first that is an error, or rather a refusal
	refused bool
	names   []string
}

// namesMax bounds the names in an event.
const namesMax = 100

// naming are the fields of responses that name what a request was about.
var naming = []string{"Topic", "Group", "User", "ResourceName", "TransactionalID"}

func (o *outcome) look(v reflect.Value) {
	for i := range v.NumField() {
		field, name := v.Field(i), v.Type().Field(i).Name
		if field.Kind() == reflect.Pointer && !field.IsNil() {
			field = field.Elem()
		}
		switch {
		case name == "ErrorCode" && field.Kind() == reflect.Int16:
			o.add(int16(field.Int())) //nolint:gosec // it is one
		case field.Kind() == reflect.String && slices.Contains(naming, name):
			if s := field.String(); len(o.names) < namesMax && !slices.Contains(o.names, s) {
				o.names = append(o.names, s)
			}
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			for k := range field.Len() {
				o.look(field.Index(k))
			}
		}
	}
}

func (o *outcome) add(code int16) {
	refused := false
	for _, e := range refusalOf {
		refused = refused || e.Code == code
	}
	if code != 0 && (o.code == 0 || refused && !o.refused) {
		o.code = code
	}
	o.refused = o.refused || refused
}
