package produce

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// recordForm shows the expected input in error messages.
const recordForm = `a record is an object like {"key":"alice","value":"hello"}`

// recordInput is one line of JSON input. Topic and Offset are ignored; they are accepted because
// consume --json prints them.
type recordInput struct {
	Topic         json.RawMessage `json:"topic"`
	Offset        json.RawMessage `json:"offset"`
	Partition     *int32          `json:"partition"`
	Timestamp     json.RawMessage `json:"timestamp"`
	Key           json.RawMessage `json:"key"`
	KeyEncoding   string          `json:"key_encoding"`
	Value         json.RawMessage `json:"value"`
	ValueEncoding string          `json:"value_encoding"`
	Headers       headersInput    `json:"headers"`
}

// headersInput are headers as consume --json prints them, or as an object of keys and values.
type headersInput []headerInput

// UnmarshalJSON implements json.Unmarshaler.
func (h *headersInput) UnmarshalJSON(raw []byte) error {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	if raw[0] != '{' {
		return d.Decode((*[]headerInput)(h))
	}
	if _, err := d.Token(); err != nil {
		return err
	}
	for d.More() { // A map would lose the order and repeated keys.
		var in headerInput
		key, err := d.Token()
		if err == nil {
			in.Key, err = json.Marshal(key)
		}
		if err = errors.Join(err, d.Decode(&in.Value)); err != nil {
			return err
		}
		if bytes.ContainsRune(in.Key, utf8.RuneError) && hasLoneSurrogate(raw) {
			return errors.New(`a header has an unpaired surrogate (\ud800 to \udfff)`)
		}
		*h = append(*h, in)
	}
	return nil
}

type headerInput struct {
	Key           json.RawMessage `json:"key"`
	KeyEncoding   string          `json:"key_encoding"`
	Value         json.RawMessage `json:"value"`
	ValueEncoding string          `json:"value_encoding"`
}

// recordOf parses a line of JSON. A missing partition becomes -1, and a missing timestamp the zero
// time.
func recordOf(line []byte) (*kgo.Record, error) {
	if !utf8.Valid(line) {
		return nil, errors.New("invalid UTF-8; encode binary data in base64 and set value_encoding")
	}
	var in recordInput
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	if err := d.Decode(&in); err != nil {
		return nil, jsonError(err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the record; write one record per line")
	}
	if in.Value == nil {
		return nil, errors.New(`the record has no value; write "value":null for a tombstone`)
	}
	r := &kgo.Record{Partition: -1}
	if in.Partition != nil {
		if r.Partition = *in.Partition; r.Partition < 0 {
			return nil, fmt.Errorf("partition %d is negative", r.Partition)
		}
	}
	var errs [3]error
	r.Key, errs[0] = bytesOf("key", in.Key, in.KeyEncoding)
	r.Value, errs[1] = bytesOf("value", in.Value, in.ValueEncoding)
	r.Timestamp, errs[2] = timeOf(in.Timestamp)
	for _, h := range in.Headers {
		key, err := bytesOf("key", h.Key, h.KeyEncoding)
		if err == nil && key == nil {
			err = errors.New("the key is missing")
		}
		value, valueErr := bytesOf("value", h.Value, h.ValueEncoding)
		if err = errors.Join(err, valueErr); err != nil {
			return nil, fmt.Errorf("header: %w", err)
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	return r, errors.Join(errs[:]...)
}

// jsonError rewords a decoding error without Go type names.
func jsonError(err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if wrong.Field == "" {
			return fmt.Errorf("the line is a JSON %s; %s", wrong.Value, recordForm)
		}
		return fmt.Errorf("%s cannot be a JSON %s; %s", wrong.Field, wrong.Value, recordForm)
	}
	what := strings.TrimPrefix(err.Error(), "json: ")
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		what = "unexpected end of JSON"
	}
	return fmt.Errorf("%s; %s", what, recordForm)
}

// bytesOf decodes a key or value: null becomes nil, a string its text, and other JSON stays
// verbatim.
func bytesOf(field string, raw json.RawMessage, encoding string) ([]byte, error) {
	switch {
	case raw == nil, string(raw) == "null":
		return nil, nil
	case raw[0] != '"':
		if encoding != "" {
			return nil, fmt.Errorf("%s_encoding requires %s to be a string", field, field)
		}
		return raw, nil
	}
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return nil, err
	}
	switch encoding {
	case "":
		if strings.ContainsRune(s, utf8.RuneError) && hasLoneSurrogate(raw) {
			return nil, fmt.Errorf(`%s has an unpaired surrogate (\ud800 to \udfff)`, field)
		}
		return []byte(s), nil
	case "base64":
		b, err := base64.StdEncoding.DecodeString(s)
		if err != nil {
			return nil, fmt.Errorf("%s is not valid base64", field)
		}
		return b, nil
	}
	return nil, fmt.Errorf(`%s_encoding %q is unknown: omit it for text, or write "base64"`, field, encoding)
}

// hasLoneSurrogate reports whether JSON text has an unpaired surrogate escape, which the decoder
// would silently replace.
func hasLoneSurrogate(raw []byte) bool {
	unit := func(at int) uint64 {
		if at+6 > len(raw) || raw[at] != '\\' || raw[at+1] != 'u' {
			return 0
		}
		n, err := strconv.ParseUint(string(raw[at+2:at+6]), 16, 16)
		if err != nil {
			return 0
		}
		return n
	}
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' {
			continue
		}
		switch n := unit(i); {
		case n >= 0xdc00 && n <= 0xdfff:
			return true
		case n >= 0xd800 && n <= 0xdbff:
			if low := unit(i + 6); low < 0xdc00 || low > 0xdfff {
				return true
			}
			i += 11
		default:
			i++ // Skip the escaped character.
		}
	}
	return false
}

// timeOf parses a timestamp: a string in a format of [text.Time], or a number of milliseconds since
// 1970.
func timeOf(raw json.RawMessage) (time.Time, error) {
	switch string(raw) {
	case "":
		return time.Time{}, nil // The client uses the current time.
	case "null":
		return cli.NoTimestamp, nil
	}
	var s string
	milli, err := strconv.ParseInt(string(raw), 10, 64)
	if json.Unmarshal(raw, &s) == nil {
		var t time.Time
		t, err = text.Time(s, time.Local)
		milli = t.UnixMilli()
	}
	if err != nil || milli < 0 || milli > cli.LastMilli {
		return time.Time{}, fmt.Errorf("timestamp %s is neither a time like \"2026-01-31T08:00:00.000Z\" nor milliseconds since 1970, up to the year 2262", raw)
	}
	return time.UnixMilli(milli), nil
}

// looksLikeSeconds reports whether a timestamp, which lies in early 1970 as milliseconds, would lie
// between 2001 and 2286 as seconds.
func looksLikeSeconds(t time.Time) bool {
	n := t.UnixMilli()
	return n >= 1e9 && n < 1e10
}
