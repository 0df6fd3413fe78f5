package text

import (
	"bytes"
	"io"
)

// PEM returns a PEM file as UTF-8 without byte order marks, which hide the block that follows them.
// Concatenated files can have one before each block.
func PEM(raw []byte) []byte {
	if decoded, err := io.ReadAll(NewReader(bytes.NewReader(raw))); err == nil {
		raw = decoded
	}
	return bytes.ReplaceAll(raw, byteOrderMark, nil)
}
