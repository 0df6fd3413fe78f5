package consume

import (
	"bufio"
	"encoding/json"
	"io"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// sink prints records, buffered until flush.
type sink struct {
	out    *bufio.Writer
	layout *kgo.RecordFormatter // nil for JSON
	enc    *json.Encoder
	buf    []byte
	escape bool // escape control characters, because the output is a terminal
}

// formatName matches a --format that looks like the name of a format instead of a layout.
var formatName = regexp.MustCompile(`^[A-Za-z][A-Za-z-]{2,}$`)

func (f *consumeFlags) newSink(out, warnings io.Writer) (*sink, error) {
	s := &sink{out: bufio.NewWriterSize(out, 64<<10)}
	if f.JSON || strings.EqualFold(f.format, "json") {
		s.enc = cli.NewEncoder(s.out)
		return s, nil
	}
	// A layout with \x escapes is meant to send control characters.
	s.escape = cli.OnTerminal(out) && !strings.Contains(f.format, `\x`)
	var err error
	if s.layout, err = kgo.NewRecordFormatter(f.format); err != nil {
		return nil, cli.Usagef("--format %q: %w; use %%v for the value, %%k for the key, and see --help for the rest", f.format, err)
	}
	if formatName.MatchString(f.format) {
		text.Fprintf(warnings, "warning: --format %q has no placeholder, so that word is printed for each record; use %%v for the value, or --json\n", f.format)
	}
	return s, nil
}

func (s *sink) print(r *kgo.Record) error {
	if s.layout == nil {
		return s.enc.Encode(RecordOf(r))
	}
	s.buf = s.layout.AppendRecord(s.buf[:0], r)
	if s.escape {
		s.buf = append(s.buf[:0], text.ShowLines(string(s.buf))...)
	}
	_, err := s.out.Write(s.buf)
	return err
}

func (s *sink) flush() error { return s.out.Flush() }

// Record is a record in JSON output.
type Record struct {
	Topic         string   `json:"topic"`
	Partition     int32    `json:"partition"`
	Offset        int64    `json:"offset"`
	Timestamp     *string  `json:"timestamp"`
	Key           *string  `json:"key"`
	KeyEncoding   string   `json:"key_encoding,omitempty"`
	Value         *string  `json:"value"`
	ValueEncoding string   `json:"value_encoding,omitempty"`
	Headers       []Header `json:"headers"`
}

// Header is a record's header in JSON output.
type Header struct {
	Key           string  `json:"key"`
	KeyEncoding   string  `json:"key_encoding,omitempty"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
}

// RecordOf converts a record for JSON output.
func RecordOf(r *kgo.Record) Record {
	info := Record{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset,
		Timestamp: cli.TimestampOf(r.Timestamp.UnixMilli()), Headers: make([]Header, len(r.Headers)),
	}
	info.Key, info.KeyEncoding = cli.TextOf(r.Key)
	info.Value, info.ValueEncoding = cli.TextOf(r.Value)
	for i, h := range r.Headers {
		key, encoding := cli.TextOf([]byte(h.Key))
		info.Headers[i].Key, info.Headers[i].KeyEncoding = *key, encoding
		info.Headers[i].Value, info.Headers[i].ValueEncoding = cli.TextOf(h.Value)
	}
	return info
}
