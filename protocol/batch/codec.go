package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec is the compression of a batch, with Kafka's numbers.
type Codec int8

// The codecs of Kafka's record batches.
const (
	None Codec = iota
	Gzip
	Snappy
	LZ4
	Zstd
)

// codecNames are the values of the topic config compression.type; "uncompressed"
// is Kafka's name for None there, "none" its name in producers.
var codecNames = [...]string{"none", "gzip", "snappy", "lz4", "zstd"}

// String returns Kafka's name of the codec.
func (c Codec) String() string {
	if c >= 0 && int(c) < len(codecNames) {
		return codecNames[c]
	}
	return "codec(" + strconv.Itoa(int(c)) + ")"
}

const (
	// DefaultMaxDecompressedBytes bounds what one batch may decompress to, so that
	// a small frame cannot demand unbounded memory (a decompression bomb). Clients
	// bound batches before compression, most of them to 1 MiB. Logs hold batches that
	// were accepted with this limit: it may only grow.
	DefaultMaxDecompressedBytes = 128 << 20
	// maxZstdWindow is what the reference decoder accepts by default.
	maxZstdWindow = 128 << 20
	// zstdStreamWindow is that of the reference encoder's levels up to 17.
	zstdStreamWindow = 8 << 20
	// zstdEncodeWindow is the window of the reference encoder's default level.
	zstdEncodeWindow = 2 << 20
)

// Pools of coders. A decoder that failed is dropped, not pooled.
var (
	gzipReaders = sync.Pool{New: func() any { return &gzipReader{} }}
	gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}
	lz4Readers  = sync.Pool{New: func() any { return newLZ4Reader() }}
	lz4Writers  = sync.Pool{New: func() any { return newLZ4Writer() }}
	zstdReaders = sync.Pool{New: func() any { return newZstdReader() }}
	zstdStreams = sync.Pool{New: func() any { return newZstdStream() }}
	zstdWriters = sync.Pool{New: func() any { return newZstdWriter() }}
)

// gzipReader and lz4Reader carry their source, so that a decompression allocates
// nothing once the pools are warm.
type gzipReader struct {
	src bytes.Reader
	dec gzip.Reader
}

type lz4Reader struct {
	src bytes.Reader
	dec *lz4.Reader
}

func (r *lz4Reader) reset(src []byte) {
	r.src.Reset(src)
	r.dec.Reset(&r.src)
}

// Read implements io.Reader for a source that must hold exactly one frame.
func (r *lz4Reader) Read(p []byte) (int, error) {
	n, err := r.dec.Read(p)
	if errors.Is(err, io.EOF) && r.src.Len() > 0 {
		err = errors.New("bytes remain after the LZ4 frame")
	}
	return n, err
}

func newLZ4Reader() *lz4Reader {
	r := &lz4Reader{dec: lz4.NewReader(nil)}
	mustApply(r.dec.Apply(lz4.ConcurrencyOption(1)))
	return r
}

// newLZ4Writer writes what Java's producer writes: independent blocks of 64 KiB
// without checksums, because the batch has its own.
func newLZ4Writer() *lz4.Writer {
	w := lz4.NewWriter(nil)
	mustApply(w.Apply(lz4.ConcurrencyOption(1), lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)))
	return w
}

func newZstdReader() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxWindow(maxZstdWindow))
	mustApply(err)
	return d
}

// zstdStream is a streaming decoder for frames with a window of at most zstdStreamWindow.
type zstdStream struct {
	src bytes.Reader
	dec *zstd.Decoder
}

func newZstdStream() *zstdStream {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(zstdStreamWindow))
	mustApply(err)
	return &zstdStream{dec: d}
}

func newZstdWriter() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true),
		zstd.WithWindowSize(zstdEncodeWindow))
	mustApply(err)
	return e
}

// mustApply panics on an error from constant coder options: a bug, never input.
func mustApply(err error) {
	if err != nil {
		panic("batch: coder options: " + err.Error())
	}
}

// appendWriter collects what a streaming encoder writes.
type appendWriter struct{ buf []byte }

func (w *appendWriter) Write(p []byte) (int, error) {
	w.buf = append(w.buf, p...)
	return len(p), nil
}

// compress appends src, compressed by codec, to dst.
func compress(dst, src []byte, codec Codec) ([]byte, error) {
	switch codec {
	case None:
		return append(dst, src...), nil
	case Gzip:
		w := gzipWriters.Get().(*gzip.Writer)
		defer gzipWriters.Put(w)
		out := appendWriter{dst}
		w.Reset(&out)
		return writeAll(w, src, &out)
	case Snappy:
		return appendSnappy(dst, src), nil
	case LZ4:
		w := lz4Writers.Get().(*lz4.Writer)
		defer lz4Writers.Put(w)
		out := appendWriter{dst}
		w.Reset(&out)
		return writeAll(w, src, &out)
	case Zstd:
		w := zstdWriters.Get().(*zstd.Encoder)
		defer zstdWriters.Put(w)
		return w.EncodeAll(src, dst), nil
	default:
		return dst, fmt.Errorf("compress: %v is not a codec", codec)
	}
}

func writeAll(w io.WriteCloser, src []byte, out *appendWriter) ([]byte, error) {
	if _, err := w.Write(src); err != nil {
		return out.buf, fmt.Errorf("compress: %w", err)
	}
	if err := w.Close(); err != nil {
		return out.buf, fmt.Errorf("compress: %w", err)
	}
	return out.buf, nil
}
