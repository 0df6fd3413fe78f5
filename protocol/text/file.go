package text

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// byteOrderMark begins a file in UTF-8 that some editors save.
var byteOrderMark = []byte("\ufeff")

// NewReader returns what r reads as UTF-8, if a byte-order mark says that it is UTF-16, as
// PowerShell writes it. A mark is not a part of the text. Anything else stays as it is.
func NewReader(r io.Reader) io.Reader {
	return &reader{in: bufio.NewReaderSize(r, 64<<10)}
}

type reader struct {
	in  *bufio.Reader
	out io.Reader // nil until the beginning was seen
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if r.out == nil {
		r.out = r.begin()
	}
	return r.out.Read(p)
}

// begin looks at no more than it must: a person who types expects an answer to each line.
func (r *reader) begin() io.Reader {
	first, err := r.in.Peek(1)
	switch {
	case err != nil:
		return r.in // which returns the error
	case first[0] == byteOrderMark[0]:
		if mark, err := r.in.Peek(len(byteOrderMark)); err == nil && bytes.Equal(mark, byteOrderMark) {
			r.in.Discard(len(byteOrderMark)) //nolint:errcheck // it was peeked at
		}
	case first[0] == 0xff || first[0] == 0xfe:
		if mark, err := r.in.Peek(2); err == nil && mark[0]^mark[1] == 1 {
			return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(r.in)
		}
	}
	return r.in
}

// Decode returns a text file's content as UTF-8 with line feeds, however it was saved. No-break
// spaces, which come with text copied from web pages, become spaces.
func Decode(raw []byte) ([]byte, error) {
	out, err := DecodeVerbatim(raw)
	return bytes.ReplaceAll(out, []byte("\u00a0"), []byte(" ")), err
}

// DecodeVerbatim is like [Decode] but changes no character within a line. Use it for secrets.
func DecodeVerbatim(raw []byte) ([]byte, error) {
	out, err := io.ReadAll(NewReader(bytes.NewReader(raw)))
	if err != nil {
		return nil, err
	}
	out = bytes.ReplaceAll(out, []byte("\r\n"), []byte("\n"))
	out = bytes.ReplaceAll(out, []byte("\r"), []byte("\n"))
	number := 0
	for line := range bytes.Lines(out) {
		number++
		if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
			return nil, fmt.Errorf("line %d is not UTF-8: save the file in that encoding", number)
		}
	}
	return out, nil
}
