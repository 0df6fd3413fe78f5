package protocol

import "encoding/binary"

// frameSizeLen is the length of the size that precedes every request and response:
//
//	0           4
//	+-----------+---------------------------+
//	| size int32| header and body, size long|
//	+-----------+---------------------------+
const frameSizeLen = 4

// BeginFrame appends a placeholder for the frame's size to dst. [EndFrame] fills it in.
func BeginFrame(dst []byte) (out []byte, start int) {
	return append(dst, 0, 0, 0, 0), len(dst)
}

// EndFrame sets the size of the frame that began at start and ends with dst.
func EndFrame(dst []byte, start int) {
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-frameSizeLen))
}
