package produce

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// lineReader reads lines of bounded length.
type lineReader struct {
	r    *bufio.Reader
	max  int   // in bytes, without the line ending
	line int64 // number of the last line, from 1
}

func newLineReader(r io.Reader, maxBytes int) *lineReader {
	return &lineReader{r: bufio.NewReaderSize(text.NewReader(r), 64<<10), max: maxBytes}
}

// next returns a copy of the next line without its \n or \r\n, or io.EOF. The last line may lack
// the ending. Memory use is bounded by the maximum line length.
func (l *lineReader) next() ([]byte, error) {
	l.line++
	line := []byte{}
	for {
		part, err := l.r.ReadSlice('\n')
		ended := len(part) > 0 && part[len(part)-1] == '\n'
		if ended {
			part = part[:len(part)-1]
		}
		line = append(line, part...)
		if ended {
			line = bytes.TrimSuffix(line, []byte("\r"))
		}
		// A trailing \r may be the first half of \r\n.
		if n := len(line); n > l.max && (ended || n > l.max+1 || line[n-1] != '\r') {
			return nil, fmt.Errorf("line %d is longer than %d bytes (see --max-record-bytes)", l.line, l.max)
		}
		switch {
		case ended:
			return line, nil
		case errors.Is(err, bufio.ErrBufferFull):
		case errors.Is(err, io.EOF) && len(line) > 0:
			return line, nil
		case errors.Is(err, io.EOF):
			return nil, io.EOF
		case err != nil:
			return nil, fmt.Errorf("reading stdin: %w", err)
		}
	}
}

// cutKey splits a line at the first separator.
func cutKey(line, separator []byte) (key, value []byte, err error) {
	key, value, ok := bytes.Cut(line, separator)
	if !ok {
		return nil, nil, fmt.Errorf("no key separator %q found", separator)
	}
	return key, value, nil
}

// looksLikeKey reports whether a separator has a letter or digit. In kcat and rpk, -k is the key.
func looksLikeKey(separator []byte) bool {
	return bytes.ContainsFunc(separator, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) })
}

// unescape reads the escapes of a Go string, such as \t and \x00, in a flag.
func unescape(s string) ([]byte, error) {
	var out []byte
	for s != "" {
		r, multibyte, tail, err := strconv.UnquoteChar(s, 0)
		if err != nil {
			return nil, cli.Usagef("%q has an unknown escape sequence; write \\\\ for a backslash", s)
		}
		if multibyte {
			out = append(out, string(r)...)
		} else {
			out = append(out, byte(r))
		}
		s = tail
	}
	return out, nil
}
