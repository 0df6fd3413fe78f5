// Package scram implements the server side of SCRAM (RFC 5802) as Kafka uses it, and the stored
// form of passwords. The caller supplies nonces and salts.
package scram

import (
	"bytes"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"strings"
	"unicode/utf8"
)

// Mechanism is a SCRAM mechanism, by its number in Kafka's protocol.
type Mechanism uint8

// The mechanisms.
const (
	SHA256 Mechanism = 1
	SHA512 Mechanism = 2
)

// Bounds of the PBKDF2 iteration count.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// Mechanisms returns the supported mechanisms.
func Mechanisms() []Mechanism { return []Mechanism{SHA256, SHA512} }

// String returns the SASL name of the mechanism.
func (m Mechanism) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	}
	return fmt.Sprintf("mechanism %d", uint8(m))
}

// Known reports whether the mechanism is supported.
func (m Mechanism) Known() bool { return m == SHA256 || m == SHA512 }

func (m Mechanism) hash() func() hash.Hash {
	if m == SHA512 {
		return sha512.New
	}
	return sha256.New
}

// Size returns the length of keys and salted passwords.
func (m Mechanism) Size() int { return m.hash()().Size() }

func (m Mechanism) mac(key, message []byte) []byte {
	h := hmac.New(m.hash(), key)
	h.Write(message)
	return h.Sum(nil)
}

// Salted hashes a password. It takes milliseconds of CPU time.
func (m Mechanism) Salted(password string, salt []byte, iterations int) ([]byte, error) {
	return pbkdf2.Key(m.hash(), password, salt, iterations, m.Size())
}

// Keys are the stored form of a password. They suffice to impersonate the server, but not
// the user.
type Keys struct {
	Mechanism         Mechanism
	Iterations        int
	Salt              []byte
	StoredKey, Server []byte
}

// KeysOf returns the keys for a salted password.
func (m Mechanism) KeysOf(salted, salt []byte, iterations int) Keys {
	h := m.hash()()
	h.Write(m.mac(salted, []byte("Client Key")))
	return Keys{Mechanism: m, Iterations: iterations, Salt: salt, StoredKey: h.Sum(nil), Server: m.mac(salted, []byte("Server Key"))}
}

// Matches reports whether the keys were derived from password. It costs as much as Salted.
func (k *Keys) Matches(password string) bool {
	salted, err := k.Mechanism.Salted(password, k.Salt, k.Iterations)
	if err != nil {
		return false
	}
	of := k.Mechanism.KeysOf(salted, k.Salt, k.Iterations)
	return subtle.ConstantTimeCompare(of.StoredKey, k.StoredKey) == 1
}

// Exchange is one authentication. The caller transports its messages.
type Exchange struct {
	User  string
	Token bool // User is a delegation token's id

	keys      Keys
	header    string // the GS2 header of the first message
	nonce     string
	firstBare []byte
	challenge []byte
}

// Errors of an exchange. None reveals whether a user exists.
var (
	errMalformed = errors.New("malformed SCRAM message")
	// ErrProof means that the client does not know the password.
	ErrProof = errors.New("wrong password")
)

// Begin reads the client's first message.
func Begin(first []byte) (*Exchange, error) {
	binding, rest, ok := bytes.Cut(first, []byte(","))
	if !ok || string(binding) != "n" && string(binding) != "y" {
		return nil, fmt.Errorf("%w: channel binding is not supported", errMalformed)
	}
	authorize, bare, ok := bytes.Cut(rest, []byte(","))
	if !ok {
		return nil, errMalformed
	}
	fields := strings.Split(string(bare), ",")
	if len(fields) < 2 || !strings.HasPrefix(fields[0], "n=") || !strings.HasPrefix(fields[1], "r=") || !validNonce(fields[1][2:]) {
		return nil, errMalformed
	}
	user, err := unescape(fields[0][2:])
	if err != nil {
		return nil, errMalformed
	}
	if len(authorize) > 0 {
		name, ok := strings.CutPrefix(string(authorize), "a=")
		as, err := unescape(name)
		if !ok || err != nil {
			return nil, fmt.Errorf("%w: invalid authorization id", errMalformed)
		}
		if as != user {
			return nil, errors.New("the authorization id differs from the user name")
		}
	}
	e := &Exchange{User: user, header: string(first[:len(first)-len(bare)]), nonce: fields[1][2:], firstBare: bytes.Clone(bare)}
	for _, extension := range fields[2:] {
		e.Token = e.Token || strings.EqualFold(extension, "tokenauth=true")
	}
	return e, nil
}

// validNonce reports whether s is a non-empty string of printable ASCII.
func validNonce(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < '!' || r > '~' })
}

// unescape decodes a saslname: non-empty UTF-8 without NUL, in which =3D and =2C stand for = and ,.
func unescape(s string) (string, error) {
	if s == "" || !utf8.ValidString(s) || strings.Contains(s, "\x00") || strings.Count(s, "=") != strings.Count(s, "=3D")+strings.Count(s, "=2C") {
		return "", errMalformed
	}
	return strings.NewReplacer("=3D", "=", "=2C", ",").Replace(s), nil
}

// Challenge returns the server's first message. nonce is a random text without a comma.
func (e *Exchange) Challenge(keys *Keys, nonce string) []byte {
	e.keys, e.nonce = *keys, e.nonce+nonce
	e.challenge = fmt.Appendf(nil, "r=%s,s=%s,i=%d", e.nonce, base64.StdEncoding.EncodeToString(keys.Salt), keys.Iterations)
	return e.challenge
}

// Finish checks the client's last message and returns the server's.
func (e *Exchange) Finish(last []byte) ([]byte, error) {
	at := bytes.LastIndex(last, []byte(",p="))
	if at < 0 {
		return nil, errMalformed
	}
	unproven := last[:at]
	proof, err := base64.StdEncoding.DecodeString(string(last[at+3:]))
	fields := strings.Split(string(unproven), ",")
	if err != nil || len(fields) < 2 || !strings.HasPrefix(fields[0], "c=") || !strings.HasPrefix(fields[1], "r=") {
		return nil, errMalformed
	}
	if !e.repeatsHeader(fields[0][2:]) {
		return nil, fmt.Errorf("%w: c= does not repeat the header of the first message", errMalformed)
	}
	m := e.keys.Mechanism
	if fields[1][2:] != e.nonce || len(proof) != m.Size() {
		return nil, ErrProof // a response to another challenge (CVE-2024-56128)
	}
	message := bytes.Join([][]byte{e.firstBare, e.challenge, unproven}, []byte(","))
	subtle.XORBytes(proof, proof, m.mac(e.keys.StoredKey, message))
	h := m.hash()()
	h.Write(proof)
	if subtle.ConstantTimeCompare(h.Sum(nil), e.keys.StoredKey) != 1 {
		return nil, ErrProof
	}
	return append([]byte("v="), base64.StdEncoding.EncodeToString(m.mac(e.keys.Server, message))...), nil
}

// repeatsHeader reports whether the value of c= is the header of the first message (RFC 5802,
// section 6). franz-go omits the authorization id there. That is accepted, because the id can only
// be the user name, which the proof covers.
func (e *Exchange) repeatsHeader(encoded string) bool {
	header, err := base64.StdEncoding.DecodeString(encoded)
	return err == nil && (string(header) == e.header || string(header) == e.header[:1]+",,")
}
