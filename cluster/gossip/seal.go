package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/hashicorp/memberlist"
)

// A sealer encrypts gossip only for the peers that can already decrypt it, and reads both forms.
// memberlist cannot do that: it encrypts for all peers or for none.
//
//	packet:  | 244 | label: length 1, bytes | sealed |
//	stream:  | 244 | label: length 1, bytes | then, in each direction, 10 | length 4 | sealed |
//	sealed:  | 1 | nonce 12 | AES-GCM of the message |
//
// What is authenticated beside the message is the label, in a stream behind the five bytes
// before the sealed ones.
type sealer struct {
	keys  *memberlist.Keyring
	label string
	table *table
	// insisted is the address being joined, if its node rejects plaintext.
	insisted atomic.Pointer[string]
}

// reads reports whether the node at a gossip address has keys.
func (s *sealer) reads(addr string) bool {
	insisted := s.insisted.Load()
	return insisted != nil && *insisted == addr || s.table.reads(addr)
}

const (
	labelByte   = 244
	sealedByte  = 10 // begins a sealed message in a stream
	sealVersion = 1
	nonceBytes  = 12
	tagBytes    = 16
)

// seal appends a message to b, encrypted.
func (s *sealer) seal(b, message, beside []byte) ([]byte, error) {
	block, err := aes.NewCipher(s.keys.GetPrimaryKey())
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, nonceBytes)
	rand.Read(nonce)
	return gcm.Seal(append(append(b, sealVersion), nonce...), nonce, message, beside), nil
}

// packet seals what is behind a packet's label.
func (s *sealer) packet(b []byte) ([]byte, error) {
	message, label, err := memberlist.RemoveLabelHeaderFromPacket(b)
	if err != nil {
		return nil, err
	}
	head := b[:len(b)-len(message)]
	return s.seal(append(make([]byte, 0, len(b)+1+nonceBytes+tagBytes), head...), message, []byte(label))
}

// message seals one for a stream.
func (s *sealer) message(b []byte) ([]byte, error) {
	out := binary.BigEndian.AppendUint32([]byte{sealedByte}, uint32(1+nonceBytes+len(b)+tagBytes))
	return s.seal(out, b, append(bytes.Clone(out), s.label...))
}

func (s *sealer) write(c net.Conn, b []byte) (int, error) {
	sealed, err := s.message(b)
	if err != nil {
		return 0, fmt.Errorf("encrypt gossip: %w", err)
	}
	if _, err := c.Write(sealed); err != nil {
		return 0, err
	}
	return len(b), nil
}

// asking is a stream to a node that has keys. memberlist writes the label, and then one message.
type asking struct {
	net.Conn
	seal    *sealer
	labeled bool
}

// Write implements net.Conn.
func (c *asking) Write(b []byte) (int, error) {
	if !c.labeled {
		c.labeled = true
		return c.Conn.Write(b)
	}
	return c.seal.write(c.Conn, b)
}

// answering is an inbound stream. Its response is encrypted if the request was.
type answering struct {
	net.Conn
	seal *sealer
	head []byte // what came first, until it is known what follows the label
	done bool
	keys bool // the node has them
}

// Read implements net.Conn.
func (c *answering) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.done {
		c.head = append(c.head, b[:n]...)
		c.look()
	}
	return n, err
}

// look finds out if the first message is sealed.
func (c *answering) look() {
	at := 0
	if len(c.head) > 0 && c.head[0] == labelByte {
		if len(c.head) < 2 {
			return
		}
		at = 2 + int(c.head[1])
	}
	if len(c.head) > at {
		c.done, c.keys, c.head = true, c.head[at] == sealedByte, nil
	}
}

// Write implements net.Conn.
func (c *answering) Write(b []byte) (int, error) {
	if !c.keys {
		return c.Conn.Write(b)
	}
	return c.seal.write(c.Conn, b)
}

// reads reports whether the node at a gossip address is known to have keys.
func (t *table) reads(addr string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.members {
		if m.Addr == addr {
			return m.Keyed
		}
	}
	return false
}
