package text

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// byteOrderMark is the UTF-8 byte order mark, which some editors write.
var byteOrderMark = []byte("\ufeff")

// NewReader returns a reader that strips a leading byte order mark, and converts the input to UTF-8
// if the mark indicates UTF-16, as PowerShell writes it. Other input is unchanged.
func NewReader(r io.Reader) io.Reader {
	return &reader{in: bufio.NewReaderSize(r, 64<<10)}
}

type reader struct {
	in  *bufio.Reader
	out io.Reader // nil until the first Read
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if r.out == nil {
		r.out = r.begin()
	}
	return r.out.Read(p)
}

// begin detects the encoding. It peeks at as few bytes as possible, so that interactive input does
// not block.
func (r *reader) begin() io.Reader {
	first, err := r.in.Peek(1)
	switch {
	case err != nil:
		return r.in // It returns the error again.
	case first[0] == byteOrderMark[0]:
		if mark, err := r.in.Peek(len(byteOrderMark)); err == nil && bytes.Equal(mark, byteOrderMark) {
			r.in.Discard(len(byteOrderMark)) //nolint:errcheck // the bytes are buffered
		}
	case first[0] == 0xff || first[0] == 0xfe:
		if mark, err := r.in.Peek(2); err == nil && mark[0]^mark[1] == 1 {
			return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(r.in)
		}
	}
	return r.in
}

// Decode converts a text file to UTF-8 with
// line endings. No-break spaces, which text copied from web pages contains, become spaces.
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
