package protocol

import (
	"bufio"
	"encoding/binary"
	"io"

	"github.com/twmb/franz-go/pkg/kbin"
)

// CutRequest reads an oversized request, including its header, and returns it with null records.
// That is enough to send the client an error. It returns a [*DecodeError] for APIs other than
// Produce, and if the result exceeds most bytes. src must end with the request.
func CutRequest(src *bufio.Reader, most int) ([]byte, error) {
	c := cutter{src: src, most: most}
	key, version := APIKey(c.int16()), c.int16()
	if key != Produce || version < ProduceMinVersion || version > ProduceMaxVersion {
		return nil, &DecodeError{Key: key, Version: version, Field: "oversized request"}
	}
	c.flexible = key.Flexible(version)
	c.copy(4) // correlation id
	c.copy(int(c.int16()))
	if c.flexible {
		c.tags()
	}
	c.copy(c.length(2)) // transactional id
	c.copy(2 + 4)       // acks, timeout
	for n := c.length(4); n > 0 && !c.bad; n-- {
		if version >= topicIDsFromProduce {
			c.copy(16)
		} else {
			c.copy(c.length(2))
		}
		for n := c.length(4); n > 0 && !c.bad; n-- {
			c.copy(4) // index
			c.skipRecords()
			if c.flexible {
				c.tags()
			}
		}
		if c.flexible {
			c.tags()
		}
	}
	if c.flexible {
		c.tags()
	}
	if _, err := io.Copy(io.Discard, src); err != nil {
		return nil, err
	}
	if c.bad {
		return nil, &DecodeError{Key: key, Version: version, Field: "oversized request"}
	}
	return c.out, nil
}

// cutter copies a request from a stream, except for skipped parts. As with reader, the first value
// that does not fit sets bad, and all later ones are zero.
type cutter struct {
	src      *bufio.Reader
	out      []byte
	most     int
	flexible bool
	bad      bool
}

// copy takes n bytes, none if n is negative, and returns them.
func (c *cutter) copy(n int) []byte {
	if n <= 0 || c.bad {
		return nil
	}
	at := len(c.out)
	if n > c.most-at {
		c.bad = true
		return nil
	}
	c.out = append(c.out, make([]byte, n)...)
	if _, err := io.ReadFull(c.src, c.out[at:]); err != nil {
		c.bad = true
		return nil
	}
	return c.out[at:]
}

func (c *cutter) int16() int16 {
	if b := c.copy(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (c *cutter) uvarint() uint32 {
	var u uint32
	for i := range 5 {
		b := c.copy(1)
		if b == nil {
			return 0
		}
		u |= uint32(b[0]&0x7f) << (7 * i)
		if b[0] < 0x80 {
			return u
		}
	}
	c.bad = true
	return 0
}

// length copies and returns the length of a string, array or byte field. size is its width in
// non-flexible versions. Null is -1.
func (c *cutter) length(size int) int {
	if c.flexible {
		return int(c.uvarint()) - 1
	}
	switch b := c.copy(size); {
	case b == nil:
		return 0
	case size == 2:
		return int(int16(binary.BigEndian.Uint16(b)))
	default:
		return int(int32(binary.BigEndian.Uint32(b)))
	}
}

func (c *cutter) tags() {
	for n := c.uvarint(); n > 0 && !c.bad; n-- {
		c.uvarint()
		c.copy(int(c.uvarint()))
	}
}

// skipRecords passes over the records of a partition and writes null in their place.
func (c *cutter) skipRecords() {
	at := len(c.out)
	n := c.length(4)
	if c.bad {
		return
	}
	if c.flexible {
		c.out = append(c.out[:at], 0)
	} else {
		c.out = kbin.AppendInt32(c.out[:at], -1)
	}
	if n > 0 {
		if _, err := io.CopyN(io.Discard, c.src, int64(n)); err != nil {
			c.bad = true
		}
	}
}
