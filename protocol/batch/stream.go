package batch

import (
	"errors"
	"io"
	"runtime"

	"github.com/klauspost/compress/zstd"
)

// windowBytes is how much of a long batch's records is in memory while they are checked.
const windowBytes = 256 << 10

// errNoStream means that the records must be decompressed in one piece.
var errNoStream = errors.New("records do not decompress in pieces")

// stream is a sliding window over decompressed records. It bounds the memory for a small batch that
// decompresses to a large size.
type stream struct {
	codec Codec
	src   io.Reader
	buf   []byte // buf[pos:] is decompressed but not checked yet
	pos   int
	left  int  // remaining bytes of the limit
	ended bool // the source is exhausted
	err   error
}

// walkStream is walk with streaming decompression. It returns errNoStream for a batch that cannot
// be streamed.
func walkStream(b Batch, maxBytes int, limits *Limits) (maxTimestamp int64, err error) {
	src, done, err := openStream(b)
	if err != nil {
		return 0, err
	}
	s := stream{codec: b.Codec(), src: src, buf: make([]byte, 0, windowBytes), left: maxBytes}
	w := newWalker(b, limits)
	for w.next < b.NumRecords() {
		if err := s.fill(); err != nil {
			return 0, err
		}
		n, size := s.whole(b.NumRecords() - w.next)
		records := s.buf[s.pos : s.pos+size]
		s.pos += size
		if n == 0 {
			if records, err = s.shorten(w.next); err != nil {
				return 0, err
			}
			n = 1
		}
		if _, err := w.walk(records, n); err != nil {
			return 0, err
		}
	}
	if err := s.fill(); err != nil {
		return 0, err
	}
	if len(s.buf) > 0 {
		return 0, errBytesRemain
	}
	done()
	return w.result()
}

// openStream returns a reader of the batch's decompressed records. done returns it to its pool;
// call it only if reading succeeded.
func openStream(b Batch) (src io.Reader, done func(), err error) {
	switch b.Codec() {
	case Gzip:
		r := gzipReaders.Get().(*gzipReader)
		r.src.Reset(b.RecordBytes())
		if err := r.dec.Reset(&r.src); err != nil {
			return nil, nil, malformed(Gzip, err)
		}
		return &r.dec, func() { r.src.Reset(nil); gzipReaders.Put(r) }, nil
	case LZ4:
		r := lz4Readers.Get().(*lz4Reader)
		r.reset(b.RecordBytes())
		return r, func() { r.src.Reset(nil); lz4Readers.Put(r) }, nil
	case Zstd:
		r := zstdStreams.Get().(*zstdStream)
		r.src.Reset(b.RecordBytes())
		if err := r.dec.Reset(&r.src); err != nil {
			return nil, nil, malformed(Zstd, err)
		}
		return r.dec, func() { r.src.Reset(nil); zstdStreams.Put(r) }, nil
	default: // a snappy block may reference any earlier byte of the block
		return nil, nil, errNoStream
	}
}

// fill moves the unchecked bytes to the front and fills the window.
func (s *stream) fill() error {
	runtime.Gosched() // many concurrent large batches must not starve other goroutines
	s.buf, s.pos = s.buf[:copy(s.buf, s.buf[s.pos:])], 0
	for !s.ended && len(s.buf) < cap(s.buf) {
		n, err := s.src.Read(s.buf[len(s.buf):cap(s.buf)])
		s.buf = s.buf[:len(s.buf)+n]
		if s.left -= n; s.left < 0 {
			return errTooLarge
		}
		switch {
		case errors.Is(err, io.EOF):
			s.ended = true
		case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
			return errNoStream // its window is larger than the streaming decoder's
		case err != nil:
			return malformed(s.codec, err)
		}
	}
	return nil
}

// whole returns the count, up to most, and the size of the complete records in the window. It does
// not diagnose errors: at a record that can never be completed, it returns all remaining bytes.
func (s *stream) whole(most int32) (n int32, size int) {
	window := s.buf[s.pos:]
	for n < most {
		l, next := varint32(window, size)
		switch {
		case next >= 0 && l >= 0 && int(l) <= len(window)-next:
			n, size = n+1, next+int(l)
		case s.ended, next < 0 && len(window)-size >= maxVarint32Len, next >= 0 && l < 0:
			return n + 1, len(window)
		default:
			return n, size
		}
	}
	return n, size
}

// shorten consumes a record that is longer than the window, and returns a short one that differs
// only in key, value and headers.
func (s *stream) shorten(index int32) (record []byte, err error) {
	n, start := varint32(s.buf, s.pos)
	timestamp, i := varint64(s.buf, start+1) // the window is longer than all up to the key
	if i < 0 {
		return nil, invalidRecord(index, "timestamp delta is malformed")
	}
	offset, i := varint32(s.buf, i)
	if i < 0 {
		return nil, invalidRecord(index, "offset delta is malformed")
	}
	s.pos = i
	rest := int(n) - (i - start) // bytes of the record after pos
	key := s.span(&rest, -1)
	var reason string
	switch {
	case key < -1:
		reason = "key length is out of bounds"
	case s.span(&rest, -1) < -1:
		reason = "value length is out of bounds"
	default:
		reason = s.headers(&rest)
	}
	switch {
	case s.err != nil:
		return nil, s.err
	case reason != "":
		return nil, invalidRecord(index, reason)
	case rest > 0:
		return nil, invalidRecord(index, "record length does not match its content")
	}
	body := appendVarint([]byte{0}, timestamp)
	body = appendVarint(body, int64(offset))
	body = appendVarint(body, int64(min(key, 0)))
	body = append(body, 1, 0) // no value and no headers
	return append(appendVarint(nil, int64(len(body))), body...), nil
}

// headers consumes a record's headers and returns what is wrong with them, or "".
func (s *stream) headers(rest *int) (reason string) {
	n := s.length(rest)
	if n < 0 {
		return "header count is malformed"
	}
	for range n {
		if s.span(rest, 0) < 0 || s.span(rest, -1) < -1 {
			return "header is malformed"
		}
	}
	return ""
}

// noLength is what span and length return for one that is malformed or out of bounds.
const noLength = -2

// span consumes a length of at least least, and that many bytes, from a record with rest bytes
// left. It returns the length.
func (s *stream) span(rest *int, least int32) int32 {
	n := s.length(rest)
	if n < least || int(n) > *rest {
		return noLength
	}
	for left := int(max(n, 0)); left > 0; {
		if s.pos == len(s.buf) && !s.more() {
			return noLength
		}
		some := min(left, len(s.buf)-s.pos)
		s.pos, *rest, left = s.pos+some, *rest-some, left-some
	}
	return n
}

func (s *stream) length(rest *int) int32 {
	if len(s.buf)-s.pos < maxVarint32Len && !s.ended && !s.more() {
		return noLength
	}
	n, next := varint32(s.buf[:min(len(s.buf), s.pos+*rest)], s.pos)
	if next < 0 {
		return noLength
	}
	*rest -= next - s.pos
	s.pos = next
	return n
}

// more advances the window in the middle of a record, and reports whether it has data.
func (s *stream) more() bool {
	s.err = s.fill()
	return s.err == nil && len(s.buf) > 0
}
