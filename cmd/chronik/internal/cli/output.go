package cli

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jedib0t/go-pretty/v6/table"
	pretty "github.com/jedib0t/go-pretty/v6/text"
	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"chronik/protocol/text"
)

// OnTerminal reports whether an input or output stream is a terminal.
func OnTerminal(stream any) bool {
	if r, ok := stream.(interface{ Unwrap() io.Writer }); ok {
		stream = r.Unwrap()
	}
	f, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// PrintJSON prints v as indented JSON.
func PrintJSON(out io.Writer, v any) error {
	enc := NewEncoder(out)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// Print prints a command's result: v as JSON, or else what asText writes.
func Print(cmd *cobra.Command, asJSON bool, v any, asText func(io.Writer)) error {
	if asJSON {
		return PrintJSON(cmd.OutOrStdout(), v)
	}
	asText(cmd.OutOrStdout())
	return nil
}

// Printf prints a command's result: v as JSON, or else the formatted text.
func Printf(cmd *cobra.Command, asJSON bool, v any, format string, a ...any) error {
	if asJSON {
		return PrintJSON(cmd.OutOrStdout(), v)
	}
	_, err := text.Fprintf(cmd.OutOrStdout(), format, a...)
	return err
}

// PrintList prints items as JSON, or else as a table with one row each.
func PrintList[T any](cmd *cobra.Command, asJSON bool, items []T, header []string, row func(T) table.Row) error {
	return Print(cmd, asJSON, items, func(out io.Writer) {
		w := NewTable(out, header...)
		for _, item := range items {
			w.AppendRow(row(item))
		}
		w.Render()
	})
}

// WriteFile creates a file with the content that write produces.
func WriteFile(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

// NewEncoder returns an encoder that prints one JSON value per line and leaves
// <, > and & as they are.
func NewEncoder(out io.Writer) *json.Encoder {
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	return enc
}

// TextOf converts bytes to a JSON string. Nil stays nil. Invalid UTF-8 is encoded, and encoding is
// then "base64".
func TextOf(b []byte) (s *string, encoding string) {
	if b == nil {
		return nil, ""
	}
	v := string(b)
	if !utf8.Valid(b) {
		v, encoding = base64.StdEncoding.EncodeToString(b), "base64"
	}
	return &v, encoding
}

// NewTable returns a borderless table that renders to out. Numeric columns are right-aligned.
func NewTable(out io.Writer, header ...string) table.Writer {
	w := table.NewWriter()
	w.SetOutputMirror(out)
	row := make(table.Row, len(header))
	for i, h := range header {
		row[i] = h
	}
	w.AppendHeader(row)
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Format.Header = pretty.FormatUpper
	style.Box.PaddingLeft = ""
	style.Box.PaddingRight = "  "
	w.SetStyle(style)
	w.SuppressTrailingSpaces()
	return shownTable{w}
}

// shownTable escapes control characters in cells, which may hold untrusted text.
type shownTable struct{ table.Writer }

// AppendRow implements table.Writer.
func (t shownTable) AppendRow(row table.Row, config ...table.RowConfig) {
	t.Writer.AppendRow(text.Shown(row), config...)
}

// JoinInts prints node or partition numbers compactly: 0-3,7.
func JoinInts(ns []int32) string {
	if len(ns) == 0 {
		return "-"
	}
	ns = slices.Sorted(slices.Values(ns))
	var b strings.Builder
	for i := 0; i < len(ns); {
		j := i
		for j+1 < len(ns) && ns[j+1] == ns[j]+1 {
			j++
		}
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		switch j {
		case i:
			fmt.Fprintf(&b, "%d", ns[i])
		case i + 1:
			fmt.Fprintf(&b, "%d,%d", ns[i], ns[j])
		default:
			fmt.Fprintf(&b, "%d-%d", ns[i], ns[j])
		}
		i = j + 1
	}
	return b.String()
}

// OrEmpty makes a nil slice an empty one, which JSON prints as [].
func OrEmpty[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

// timestampLayout is RFC 3339 with milliseconds, Kafka's precision.
const timestampLayout = "2006-01-02T15:04:05.000Z07:00"

// TimestampOf returns a record's or batch's timestamp in milliseconds since
// 1970 as text, nil if it has none.
func TimestampOf(milli int64) *string {
	if milli < 0 {
		return nil
	}
	return new(time.UnixMilli(milli).UTC().Format(timestampLayout))
}

// OrNone returns s, or a dash for a table if s is empty.
func OrNone(s string) string { return cmp.Or(s, "-") }

// NoTimestamp marks a record without a timestamp.
var NoTimestamp = time.UnixMilli(-1)

// LastMilli is the latest timestamp, in the year 2262, that franz-go writes unchanged.
const LastMilli = math.MaxInt64 / 1_000_000

// Count prints a number with its noun.
func Count[T int | int64](n T, noun string) string {
	plural := "s"
	switch {
	case n == 1:
		plural = ""
	case strings.HasSuffix(noun, "ch"):
		plural = "es"
	}
	return fmt.Sprintf("%d %s%s", n, noun, plural)
}

// OrDash returns what p points to, or a dash for the table.
func OrDash[T any](p *T) any {
	if p == nil {
		return "-"
	}
	return *p
}
