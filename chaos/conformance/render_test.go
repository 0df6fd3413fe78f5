package conformance

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unsaid are fields of answers that say nothing that could be compared.
var unsaid = []string{
	"Version", "UnknownTags", "ThrottleMillis", "ErrorMessage", "Documentation", "SupportedFeatures", "FinalizedFeatures", "FinalizedFeaturesEpoch",
	"ApiKeys", "Listeners", "DirectoryID", "ReplicaDirectoryID",
}

// marked are fields of which only counts whether they say something: what is not
// empty or negative is a star.
var marked = []string{
	"TopicID", "ClusterID", "MemberID", "LeaderID", "Leader", "NodeID", "ControllerID", "Host", "Port", "Rack", "LeaderEpoch", "CurrentLeader", "BrokerID",
	"Dir", "Size", "TotalBytes", "UsableBytes", "ProducerID", "ProducerEpoch", "SessionID", "Timestamp", "StartTimestamp", "LogAppendTime", "RecordBatches", "MemberAssignment",
	"CoordinatorID", "ClientID", "ClientHost", "Replicas", "ISR", "ReplicaID", "BaseOffset", "HighWatermark", "LogEndOffset", "LastFetchTimestamp", "LastCaughtUpTimestamp", "ProtocolMetadata",
	"MemberEpoch", "Epoch", "AssignmentEpoch",
}

// many is the length from which on an array is only counted.
const many = 9

func text(v any) string { return fmt.Sprint(v) }

// render writes what matters of an answer, without defaults. own
// is the name that only this request has.
func render(resp kmsg.Response, own string) string {
	out := describe(reflect.ValueOf(resp).Elem())
	if own != "" {
		out = strings.ReplaceAll(out, own, "own")
	}
	if out == "" {
		return "OK"
	}
	return out
}

func describe(v reflect.Value) string {
	usual := reflect.New(v.Type())
	if d, ok := reflect.TypeAssert[interface{ Default() }](usual); ok {
		d.Default()
	}
	var out []string
	for i := range v.NumField() {
		name, f := v.Type().Field(i).Name, v.Field(i)
		if slices.Contains(unsaid, name) || f.Comparable() && f.Equal(usual.Elem().Field(i)) {
			continue
		}
		said := value(f)
		switch {
		case name == "ErrorCode":
			out = append(out, kerr.TypedErrorForCode(int16(f.Int())).Message)
			continue
		case said == "" || said == "{}":
			continue
		case slices.Contains(marked, name) && (!f.CanInt() || f.Int() >= 0):
			said = "*"
		}
		out = append(out, name+"="+said)
	}
	return strings.Join(out, " ")
}

func value(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return ""
		}
		return value(v.Elem())
	case reflect.Struct:
		return "{" + describe(v) + "}"
	case reflect.String:
		s := v.String()
		if x := strings.TrimLeft(s, "x"); len(s)-len(x) > 100 {
			return "x..." + x
		}
		return s
	case reflect.Slice:
		if v.Len() == 0 {
			return ""
		}
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return fmt.Sprintf("%x", v.Bytes())
		}
		if v.Len() >= many {
			return fmt.Sprintf("%d", v.Len())
		}
		var all []string
		for i := range v.Len() {
			all = append(all, value(v.Index(i)))
		}
		slices.Sort(all)
		return "[" + strings.Join(all, " ") + "]"
	default:
		return text(v.Interface())
	}
}
