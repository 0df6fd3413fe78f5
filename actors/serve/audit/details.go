package audit

import (
	"cmp"
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Item is one part of a request, with its error code.
type Item struct {
	text string
	code int16
}

func (i Item) tookEffect() bool { return i.code == 0 }

// wholeRequest is the item of a request whose parts are not known.
const wholeRequest = "the whole request"

// Details pairs the items of a request with their results in the response. The Describe function
// of a [Policy] fills it in.
type Details struct {
	Items        []Item
	ValidateOnly bool  // the request changes nothing; set it before adding items
	Routine      bool  // producers and consumers send the request in normal operation
	TopLevel     int16 // the error code of the whole response
	// CommitGroup is the group of an offset commit. A commit that soon follows another one for the
	// same group on the same connection is routine.
	CommitGroup *string

	topicName       func(id [16]byte) string
	changes, others allowance
	results         map[Target][]int16
}

// Target identifies an item in a request and in its response.
type Target struct {
	Name  string
	Index int32 // a partition or a resource type
	ID    int64 // a producer
}

// Truncate shortens a name that many items repeat.
func Truncate(name string) string { return cut(name, textMax) }

// allowance counts the memory of items, and those that exceeded its limit. Items repeat the names
// of their topic and group, so they can be far larger than their request.
type allowance struct{ bytes, dropped int }

// Add adds an item, unless the log could not hold it anyway.
func (d *Details) Add(code int16, format string, args ...any) {
	const perItem = 16
	used, limit := &d.changes, queueBytes
	if _, outcome := outcomeOf(code); d.ValidateOnly || kindOfChange(outcome) != KindChange {
		used, limit = &d.others, tableBytes
	}
	if used.bytes >= limit {
		used.dropped++
		return
	}
	text := fmt.Sprintf(format, args...)
	d.Items, used.bytes = append(d.Items, Item{text, code}), used.bytes+perItem+len(text)
}

// SetResult stores an error code of the response.
func (d *Details) SetResult(t Target, code int16) {
	if d.results == nil {
		d.results = make(map[Target][]int16)
	}
	d.results[t] = append(d.results[t], code)
}

// Code returns the error code of an item. A target that is named repeatedly gets its results in
// order, and the outcome of one that the response omits is unknown.
func (d *Details) Code(t Target) int16 {
	codes := d.results[t]
	if len(codes) == 0 {
		return cmp.Or(d.TopLevel, kerr.UnknownServerError.Code)
	}
	if len(codes) > 1 {
		d.results[t] = codes[1:]
	}
	return cmp.Or(codes[0], d.TopLevel)
}

// Topic returns the name of a topic that is given by name or by id.
func (d *Details) Topic(name string, id [16]byte) string {
	if name == "" && d.topicName != nil {
		name = d.topicName(id)
	}
	if name == "" && id != [16]byte{} {
		return "id " + base64.RawURLEncoding.EncodeToString(id[:])
	}
	return name
}

// Setting adds a configuration change. It omits the values of keys that may be unknown, because
// they may be passwords.
func (d *Details) Setting(code int16, kind kmsg.ConfigResourceType, of, how, key string, value *string) {
	known := code == 0 && how != "reset"
	switch of = cut(of, textMax); {
	case kind == kmsg.ConfigResourceTypeTopic:
		known = code != kerr.InvalidConfig.Code
	case kind == kmsg.ConfigResourceTypeGroupConfig:
		of = "group " + of
	case kind == kmsg.ConfigResourceTypeBrokerLogger:
		of = "logger of broker " + of
	case kind == kmsg.ConfigResourceTypeBroker && of == "":
		of = "cluster defaults"
	default:
		of = "broker " + of
	}
	if value != nil && known {
		key += "=" + *value
	}
	d.Add(code, "%s: %s %s", of, how, key)
}

// ToOffset precedes the offset in the item of a commit.
const ToOffset = " to offset "
