package batch

import (
	"encoding/binary"
	"errors"

	"github.com/klauspost/compress/s2"
)

// Snappy comes in two shapes. Java, Python and JavaScript clients write the
// framing of the snappy-java library ("xerial"); C and Go clients write one raw
// block. Consumers accept both.
//
//	0                8         12           16
//	+----------------+---------+------------+   +------------+-----------+
//	| 82 SNAPPY 00   | version | compatible | { | block size | raw block | } ...
//	+----------------+---------+------------+   +------------+-----------+
var xerialMagic = [8]byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const xerialHeaderSize = 16

var (
	errSnappyFrame = errors.New("malformed snappy-java framing")
	errSnappyBlock = errors.New("malformed snappy block")
)

func isXerial(src []byte) bool {
	return len(src) >= xerialHeaderSize && [8]byte(src[:8]) == xerialMagic
}

func decompressSnappy(dst, src []byte, maxBytes int) ([]byte, error) {
	if !isXerial(src) {
		return appendSnappyBlock(dst, src, maxBytes)
	}
	src = src[xerialHeaderSize:]
	var err error
	for len(src) > 0 {
		if len(src) < 4 {
			return dst, errSnappyFrame
		}
		n := int64(int32(binary.BigEndian.Uint32(src)))
		src = src[4:]
		if n <= 0 || n > int64(len(src)) {
			return dst, errSnappyFrame
		}
		if dst, err = appendSnappyBlock(dst, src[:n], maxBytes); err != nil {
			return dst, err
		}
		src = src[n:]
	}
	return dst, nil
}

// maxSnappyExpansion is how much a raw block can grow: a copy of 64 bytes takes 3
// bytes (2-byte offset). A block that claims more is refused before memory is reserved.
const maxSnappyExpansion = 64 / 3

// appendSnappyBlock appends the decoded raw block to dst, whose total length may
// reach maxBytes.
func appendSnappyBlock(dst, block []byte, maxBytes int) ([]byte, error) {
	n, err := s2.DecodedLen(block)
	if err != nil {
		return dst, err
	}
	if n > maxBytes-len(dst) {
		return dst, errOutputLimit
	}
	if n > (maxSnappyExpansion+1)*len(block) {
		return dst, errSnappyBlock
	}
	if !isPlainSnappy(block) {
		return dst, errSnappyBlock
	}
	start := len(dst)
	dst = grow(dst, n)
	out, err := s2.Decode(dst[start:start+n:start+n], block)
	if err != nil {
		return dst[:start], err
	}
	if len(out) != n {
		return dst[:start], errSnappyBlock
	}
	return dst[:start+n], nil
}

// grow adds capacity for n more bytes to dst, at least doubling it.
func grow(dst []byte, n int) []byte {
	if cap(dst)-len(dst) >= n {
		return dst
	}
	return append(make([]byte, 0, max(2*cap(dst), len(dst)+n)), dst...)
}

// isPlainSnappy walks the elements of a raw block. The decoder also understands
// S2, an extension of snappy that other clients cannot read; its mark is a copy of
// offset 0, which snappy forbids.
func isPlainSnappy(block []byte) bool {
	_, i := binary.Uvarint(block)
	if i <= 0 {
		return false
	}
	for i < len(block) {
		tag := block[i]
		switch tag & 3 {
		case 0:
			n, size := int(tag>>2), 1
			if n >= 60 {
				size += n - 59
				if i+size > len(block) {
					return false
				}
				var ext [4]byte
				copy(ext[:], block[i+1:i+size])
				n = int(binary.LittleEndian.Uint32(ext[:]))
			}
			i += size + n + 1
		case 1:
			if i+2 > len(block) || tag>>5 == 0 && block[i+1] == 0 {
				return false
			}
			i += 2
		case 2:
			if i+3 > len(block) || block[i+1]|block[i+2] == 0 {
				return false
			}
			i += 3
		case 3:
			if i+5 > len(block) || binary.LittleEndian.Uint32(block[i+1:]) == 0 {
				return false
			}
			i += 5
		}
	}
	return i == len(block)
}

// appendSnappy appends src as one raw block, the shape that every client reads.
func appendSnappy(dst, src []byte) []byte {
	n := s2.MaxEncodedLen(len(src))
	if n < 0 {
		panic("batch: records too large for snappy")
	}
	start := len(dst)
	dst = grow(dst, n)
	out := s2.EncodeSnappy(dst[start:start+n], src)
	return dst[:start+len(out)]
}
