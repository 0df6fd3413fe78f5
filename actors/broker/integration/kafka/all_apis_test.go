package kafka_test

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/handlers"
	"chronik/internal/tier"
	"chronik/protocol"
	"chronik/wal/vfs"
)

// filler fills a request with one kind of values.
type filler struct {
	text   string
	number int64
	count  int  // of the elements of lists
	null   bool // lists and texts that may be missing are
}

// fill sets a value and all within it.
func (f *filler) fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "Version" && name != "UnknownTags" {
				f.fill(v.Field(i))
			}
		}
	case reflect.Pointer:
		if !f.null {
			v.Set(reflect.New(v.Type().Elem()))
			f.fill(v.Elem())
		}
	case reflect.Slice:
		if f.null {
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), f.count, f.count))
		for i := range f.count {
			f.fill(v.Index(i))
		}
	case reflect.String:
		v.SetString(f.text)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		limit := int64(math.MaxInt64) >> (64 - v.Type().Bits())
		v.SetInt(min(f.number, limit))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		v.SetUint(uint64(max(f.number, 0)) & 0x7f)
	case reflect.Bool:
		v.SetBool(f.number != 0)
	case reflect.Float64:
		v.SetFloat(float64(f.number))
	case reflect.Array: // a topic's id
	default:
		panic(v.Type())
	}
}

// tame takes back what would have a request wait, get no answer or make thousands of
// partitions, as in Kafka.
func tame(req kmsg.Request, group string) {
	switch r := req.(type) {
	case *kmsg.ProduceRequest:
		if r.Acks == 0 {
			r.Acks = 1
		}
	case *kmsg.CreateTopicsRequest:
		for i := range r.Topics {
			r.Topics[i].NumPartitions = min(r.Topics[i].NumPartitions, 3)
		}
	case *kmsg.CreatePartitionsRequest:
		for i := range r.Topics {
			r.Topics[i].Count = min(r.Topics[i].Count, 3)
		}
	case *kmsg.FetchRequest:
		r.MaxWaitMillis = min(r.MaxWaitMillis, 10)
	case *kmsg.JoinGroupRequest:
		if r.Group != "" {
			r.Group = group // alone in it, nobody is waited for
		}
	}
}

// unexpected returns where a response has the code of an error that nobody thought of.
func unexpected(v reflect.Value, at string) string {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			if name == "ErrorCode" && v.Field(i).Int() == -1 {
				return at + "." + name
			}
			if found := unexpected(v.Field(i), at+"."+name); name != "UnknownTags" && found != "" {
				return found
			}
		}
	case reflect.Pointer:
		if !v.IsNil() {
			return unexpected(v.Elem(), at)
		}
	case reflect.Slice:
		for i := range v.Len() {
			if found := unexpected(v.Index(i), at); found != "" {
				return found
			}
		}
	default:
	}
	return ""
}

// Goal: every well-formed request is answered, whatever its values: the client can read all of
// the answer, no error is one that nobody thought of, and the connection goes on. Method: each
// API in each version that is advertised, with values of several kinds in all fields at once.
func TestEveryRequestIsAnswered(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	_, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.GroupRebalanceDelay = -1 })
	findCoordinators(t, r)
	kinds := map[string]filler{
		"empty":    {},
		"null":     {null: true},
		"repeated": {text: "t", count: 3},
		"unknown":  {text: "nothing", number: 7, count: 1},
		"none":     {text: "t", number: -1, count: 1},
		"topic":    {text: "t", number: int64(kmsg.ConfigResourceTypeTopic), count: 1},
		"timeouts": {text: "t", number: 10_000, count: 1},
		"negative": {text: "t", number: -2, count: 2},
		"least":    {text: "t", number: math.MinInt64, count: 1},
		"long":     {text: strings.Repeat("long", 8000), number: math.MaxInt64, count: 1},
		"many":     {text: "", number: 1, count: 30},
	}
	gone := true // the topic
	for _, api := range handlers.Table() {
		for version := api.Min; version <= api.Max; version++ {
			for kind, f := range kinds {
				require.NoError(t, r.TCP.SetDeadline(time.Now().Add(tier.Timeout)))
				if gone {
					brokertest.Request[*kmsg.CreateTopicsResponse](r, brokertest.CreateTopicsRequest(5, brokertest.NewTopic("t", 1, nil)))
				}
				gone = api.Key == protocol.DeleteTopics
				req := kmsg.RequestForKey(int16(api.Key))
				f.fill(reflect.ValueOf(req).Elem())
				req.SetVersion(version)
				name := fmt.Sprintf("%v %d, %s", api.Key, version, kind)
				tame(req, name)
				r.Send(req)
				body := r.ReadFrame()
				resp := req.ResponseKind()
				if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
					body = body[1:]
				}
				require.NoError(t, resp.ReadFrom(body), name)
				require.True(t, bytes.Equal(body, resp.AppendTo(nil)), "%s: the answer has other bytes than %+v", name, resp)
				require.Empty(t, unexpected(reflect.ValueOf(resp), ""), "%s: %+v", name, resp)
			}
		}
	}
}
