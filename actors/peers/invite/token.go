package invite

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"chronik/actors/peers/link"
)

// Token is an invitation for one node.
type Token struct {
	Links  string // link address of the issuing member
	Gossip string // where the new node joins
	secret [secretBytes]byte
}

const (
	secretBytes = 24
	// prefix makes a token recognizable to users and secret scanners.
	prefix = "chronik-invite-"
)

// Text returns the token in printable form. It includes a checksum to detect truncated copies.
func (t *Token) Text() string {
	raw := fmt.Appendf(bytes.Clone(t.secret[:]), "%s %s", t.Links, t.Gossip)
	return prefix + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(raw, crc32.ChecksumIEEE(raw)))
}

// errNoToken does not quote the input, which may still be a secret.
var errNoToken = errors.New("invalid or incomplete token; copy the whole output of 'chronik secure invite'")

// Parse reads what [Token.Text] returns, also if a terminal has broken it into lines.
func Parse(text string) (*Token, error) {
	body, ok := strings.CutPrefix(strings.Join(strings.Fields(text), ""), prefix)
	raw, err := base64.RawURLEncoding.DecodeString(body)
	end := len(raw) - crc32.Size
	if !ok || err != nil || end < secretBytes || crc32.ChecksumIEEE(raw[:end]) != binary.BigEndian.Uint32(raw[end:]) {
		return nil, errNoToken
	}
	t := &Token{secret: [secretBytes]byte(raw)}
	if t.Links, t.Gossip, ok = strings.Cut(string(raw[secretBytes:end]), " "); !ok {
		return nil, errNoToken
	}
	return t, nil
}

// ErrUnknown is returned for a token that cannot be redeemed.
var ErrUnknown = errors.New("the invitation has expired or was already used, or the node that issued it has restarted: " +
	"create a new one with 'chronik secure invite'")

// Redeem fetches the token's payload from the issuing member. It succeeds only once.
func (t *Token) Redeem(ctx context.Context) ([]byte, error) {
	sealed, err := link.Visit(ctx, t.Links, t.name())
	if err != nil {
		return nil, fmt.Errorf("the node that issued the invitation does not respond at %s: %w", t.Links, err)
	}
	return t.open(sealed)
}

func (t *Token) open(sealed []byte) ([]byte, error) {
	gift, err := t.cipher().Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, ErrUnknown
	}
	return gift, nil
}

// name returns the invitation's identifier.
func (t *Token) name() link.Ticket { return t.derive("name") }

func (t *Token) cipher() cipher.AEAD {
	key := t.derive("key")
	block, _ := aes.NewCipher(key[:]) // the length is right
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

func (t *Token) derive(purpose string) [sha256.Size]byte {
	mac := hmac.New(sha256.New, t.secret[:])
	mac.Write([]byte(purpose))
	return [sha256.Size]byte(mac.Sum(nil))
}
