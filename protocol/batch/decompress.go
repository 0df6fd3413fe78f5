package batch

import (
	"errors"
	"io"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// errOutputLimit is the cause inside the MESSAGE_TOO_LARGE of a batch that
// decompresses to more than the caller's limit. Clients split such a batch.
var errOutputLimit = errors.New("decompressed records exceed the limit")

// decompress decompresses at most maxBytes of src into dst, which must be empty. Memory grows with
// the actual output, not with the sizes that src claims. Errors are of type *Error.
func decompress(dst, src []byte, codec Codec, maxBytes int) ([]byte, error) {
	dst = reserve(dst, min(4*len(src)+512, maxBytes))
	var err error
	switch codec {
	case None:
		if len(src) > maxBytes {
			err = errOutputLimit
			break
		}
		dst = append(dst, src...)
	case Gzip:
		dst, err = decompressGzip(dst, src, maxBytes)
	case Snappy:
		dst, err = decompressSnappy(dst, src, maxBytes)
	case LZ4:
		dst, err = decompressLZ4(dst, src, maxBytes)
	case Zstd:
		dst, err = decompressZstd(dst, src, maxBytes)
	default:
		return dst, invalid("unknown compression codec")
	}
	switch {
	case err == nil:
		return dst, nil
	case errors.Is(err, errOutputLimit):
		return dst, errTooLarge
	default:
		return dst, malformed(codec, err)
	}
}

// reserve gives dst a capacity of at least n.
func reserve(dst []byte, n int) []byte {
	if cap(dst) >= n {
		return dst
	}
	return append(make([]byte, 0, n), dst...)
}

// growth is the factor by which a buffer grows. It is large, because each outgrown buffer is
// garbage.
const growth = 4

// readAll appends all of r to dst, at most maxBytes.
func readAll(dst []byte, r io.Reader, maxBytes int) ([]byte, error) {
	for {
		if len(dst) == cap(dst) {
			dst = reserve(dst, min(growth*cap(dst)+1, maxBytes+1))
		}
		// One byte more than allowed, so that reaching the limit is seen.
		n, err := r.Read(dst[len(dst):min(cap(dst), maxBytes+1)])
		dst = dst[:len(dst)+n]
		switch {
		case len(dst) > maxBytes:
			return dst, errOutputLimit
		case errors.Is(err, io.EOF):
			return dst, nil
		case err != nil:
			return dst, err
		}
	}
}

func decompressGzip(dst, src []byte, maxBytes int) ([]byte, error) {
	r := gzipReaders.Get().(*gzipReader)
	r.src.Reset(src)
	if err := r.dec.Reset(&r.src); err != nil {
		return dst, err
	}
	dst, err := readAll(dst, &r.dec, maxBytes)
	r.src.Reset(nil)
	if err == nil {
		gzipReaders.Put(r)
	}
	return dst, err
}

func decompressLZ4(dst, src []byte, maxBytes int) ([]byte, error) {
	r := lz4Readers.Get().(*lz4Reader)
	r.reset(src)
	dst, err := readAll(dst, r, maxBytes)
	r.src.Reset(nil)
	if err == nil {
		lz4Readers.Put(r)
	}
	return dst, err
}

// lacksRoom reports whether the decoder failed because the output does not fit. Its assembly code
// reports that as an oversized block if the buffer ends inside one.
func lacksRoom(err error) bool {
	return err != nil && (errors.Is(err, zstd.ErrDecoderSizeExceeded) || strings.Contains(err.Error(), "output bigger than max block size"))
}

// decompressZstd decodes into the capacity of dst, and grows it until the output fits. It does not
// trust the size in the frame header. The pooled buffer makes a retry rare.
func decompressZstd(dst, src []byte, maxBytes int) ([]byte, error) {
	d := zstdReaders.Get().(*zstd.Decoder)
	for {
		room := min(cap(dst), maxBytes)
		out, err := d.DecodeAll(src, dst[:0:room])
		if lacksRoom(err) {
			if room == maxBytes {
				zstdReaders.Put(d)
				return dst[:0], errOutputLimit
			}
			dst = make([]byte, 0, min(growth*room, maxBytes))
			continue
		}
		if err != nil {
			return dst[:0], err
		}
		zstdReaders.Put(d)
		return out, nil
	}
}
