package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"chronik/cluster/raft"
)

// A connection begins with a hello of the node that dialed and an answer:
//
//	| "CHRL" | version 1 | length 2 | body |
//
//	hello body:
//	| lane 1 | boot epoch 8 | generation 8 | name | target name | cluster id |
//	answer body:
//	| accepted 1 | boot epoch 8 | name | cluster id | sentence |
//
// Numbers are big endian; a name is one length byte and that many bytes, the
// sentence two and that many.
const (
	helloMagic       = "CHRL"
	helloVersion     = 1
	helloPrefixBytes = 7
	helloBytesMax    = 2 << 10
	nameBytesMax     = 255
	sentenceBytesMax = 512
)

// errHello marks what is no handshake of ours.
var errHello = errors.New("link: malformed handshake")

// hello identifies the dialing node, the node that it expects to reach, and the connection.
type hello struct {
	lane       raft.Lane
	epoch      uint64
	generation uint64
	name       string
	target     string
	cluster    string
}

// newer reports whether a connection makes another one of the same peer obsolete.
func (h *hello) newer(than hello) bool {
	return h.epoch > than.epoch || h.epoch == than.epoch && h.lane == than.lane && h.generation > than.generation
}

// answer identifies the node that was reached, and gives the reason if it rejects the connection.
type answer struct {
	accepted bool
	epoch    uint64
	name     string
	cluster  string
	sentence string
}

func appendName(b []byte, s string) []byte {
	s = s[:min(len(s), nameBytesMax)]
	return append(append(b, byte(len(s))), s...)
}

func (h *hello) encode() []byte {
	b := append([]byte(helloMagic), helloVersion, 0, 0, byte(h.lane))
	b = binary.BigEndian.AppendUint64(b, h.epoch)
	b = binary.BigEndian.AppendUint64(b, h.generation)
	b = appendName(b, h.name)
	b = appendName(b, h.target)
	b = appendName(b, h.cluster)
	binary.BigEndian.PutUint16(b[5:], uint16(len(b)-helloPrefixBytes))
	return b
}

func (a *answer) encode() []byte {
	b := append([]byte(helloMagic), helloVersion, 0, 0, 0)
	if a.accepted {
		b[helloPrefixBytes] = 1
	}
	b = binary.BigEndian.AppendUint64(b, a.epoch)
	b = appendName(b, a.name)
	b = appendName(b, a.cluster)
	s := a.sentence[:min(len(a.sentence), sentenceBytesMax)]
	b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
	b = append(b, s...)
	binary.BigEndian.PutUint16(b[5:], uint16(len(b)-helloPrefixBytes))
	return b
}

// readHandshake reads one body; the prefix is checked before memory is taken.
func readHandshake(r io.Reader) ([]byte, error) {
	var prefix [helloPrefixBytes]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, fmt.Errorf("link: handshake: %w", err)
	}
	if string(prefix[:4]) != helloMagic {
		return nil, fmt.Errorf("%w: the peer is not a Chronik node", errHello)
	}
	if prefix[4] != helloVersion {
		return nil, fmt.Errorf("%w: the peer uses protocol version %d, this node uses %d", errHello, prefix[4], helloVersion)
	}
	n := binary.BigEndian.Uint16(prefix[5:])
	if n > helloBytesMax {
		return nil, fmt.Errorf("%w: %d bytes", errHello, n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, fmt.Errorf("link: handshake: %w", err)
	}
	return body, nil
}

// cutter takes values off the front of a body; bad is set by the first that is
// not there.
type cutter struct {
	rest []byte
	bad  bool
}

func (c *cutter) bytes(n int) []byte {
	if c.bad || len(c.rest) < n {
		c.bad = true
		return nil
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

func (c *cutter) uint8() uint8 {
	if b := c.bytes(1); b != nil {
		return b[0]
	}
	return 0
}

func (c *cutter) uint16() uint16 {
	if b := c.bytes(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (c *cutter) uint32() uint32 {
	if b := c.bytes(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (c *cutter) uint64() uint64 {
	if b := c.bytes(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (c *cutter) name() string { return string(c.bytes(int(c.uint8()))) }

func decodeHello(body []byte) (hello, error) {
	c := cutter{rest: body}
	h := hello{lane: raft.Lane(c.uint8()), epoch: c.uint64(), generation: c.uint64()}
	h.name, h.target, h.cluster = c.name(), c.name(), c.name()
	if c.bad || len(c.rest) > 0 || h.lane >= raft.Lanes || h.name == "" {
		return hello{}, fmt.Errorf("%w: invalid hello of %d bytes", errHello, len(body))
	}
	return h, nil
}

func decodeAnswer(body []byte) (answer, error) {
	c := cutter{rest: body}
	accepted := c.uint8()
	a := answer{accepted: accepted == 1, epoch: c.uint64(), name: c.name(), cluster: c.name()}
	a.sentence = string(c.bytes(int(c.uint16())))
	if c.bad || len(c.rest) > 0 || accepted > 1 || len(a.sentence) > sentenceBytesMax {
		return answer{}, fmt.Errorf("%w: invalid response of %d bytes", errHello, len(body))
	}
	return a, nil
}
