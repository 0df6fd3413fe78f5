package scram

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
)

// KeysTag is the tagged field by which backups read and restore sealed keys. Kafka's own requests
// never return keys and accept only salted passwords.
const KeysTag = 20_000

// errSealed means that keys were sealed with another secret.
var errSealed = errors.New("the credential is encrypted and can be restored only by a cluster with the same bundle")

// Seal encrypts a user's keys with a secret.
func (k *Keys) Seal(user, secret string) ([]byte, error) {
	box, err := sealer(secret)
	if err != nil {
		return nil, err
	}
	text := make([]byte, 0, 2*k.Mechanism.Size()+len(k.Salt))
	text = append(append(append(text, k.StoredKey...), k.Server...), k.Salt...)
	return box.Seal(nil, nil, text, k.Mechanism.label(user, k.Iterations)), nil
}

// OpenKeys decrypts what [Keys.Seal] returned for the same user.
func OpenKeys(m Mechanism, iterations int, user, secret string, sealed []byte) (Keys, error) {
	box, err := sealer(secret)
	if err != nil {
		return Keys{}, err
	}
	b, err := box.Open(nil, nil, sealed, m.label(user, iterations))
	if n := m.Size(); err == nil && len(b) > 2*n {
		return Keys{Mechanism: m, Iterations: iterations, StoredKey: b[:n:n], Server: b[n : 2*n : 2*n], Salt: b[2*n:]}, nil
	}
	return Keys{}, errSealed
}

// label returns the additional authenticated data of sealed keys.
func (m Mechanism) label(user string, iterations int) []byte {
	return fmt.Appendf(nil, "%d %d %s", m, iterations, user)
}

// sealer returns a cipher that generates its own random nonces.
func sealer(secret string) (cipher.AEAD, error) {
	if secret == "" {
		return nil, errSealed
	}
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, "keys of passwords in backups", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
