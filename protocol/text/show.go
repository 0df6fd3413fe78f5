package text

import (
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Show escapes untrusted text for a terminal or a log: control characters, and characters that
// reorder or move the surrounding text.
func Show(s string) string {
	if strings.IndexFunc(s, isHidden) < 0 {
		return s
	}
	var b strings.Builder
	for i, r := range s {
		switch {
		case !isHidden(r):
			b.WriteRune(r)
		case r == utf8.RuneError && s[i] != "\ufffd"[0]:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		default:
			quoted := strconv.QuoteRuneToASCII(r)
			b.WriteString(quoted[1 : len(quoted)-1])
		}
	}
	return b.String()
}

// ShowLines is like [Show] but keeps line feeds and tabs.
func ShowLines(s string) string {
	if strings.IndexFunc(s, isHidden) < 0 {
		return s
	}
	var b strings.Builder
	for s != "" {
		i := strings.IndexAny(s, "\n\t")
		if i < 0 {
			i = len(s)
		}
		b.WriteString(Show(s[:i]))
		if i < len(s) {
			b.WriteByte(s[i])
			i++
		}
		s = s[i:]
	}
	return b.String()
}

// Fprintf is like fmt.Fprintf but escapes text arguments with [Show].
func Fprintf(w io.Writer, format string, args ...any) (int, error) {
	return fmt.Fprintf(w, format, Shown(args)...)
}

// Shown returns values with their text escaped by [Show].
func Shown(values []any) []any {
	shown := make([]any, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case string:
			shown[i] = Show(v)
		case error:
			shown[i] = Show(v.Error())
		case fmt.Stringer:
			shown[i] = v
			if reflect.TypeOf(v).Kind() >= reflect.Array { // Numeric types such as time.Duration are safe.
				shown[i] = Show(v.String())
			}
		default:
			shown[i] = v
			if text := reflect.ValueOf(v); text.Kind() == reflect.String {
				shown[i] = Show(text.String())
			}
		}
	}
	return shown
}

// isHidden reports whether r is unprintable or may stand for an invalid byte.
func isHidden(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
