package sasl

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"

	"chronik/protocol/scram"
)

// scramExchange is a SCRAM authentication that awaits the client's final message.
type scramExchange struct {
	*scram.Exchange
	mechanism scram.Mechanism
	keys      scram.Keys // those of the challenge
}

// beginSCRAM processes the client's first message and returns the challenge.
func (g *Gate) beginSCRAM(mechanism string, first []byte) ([]byte, *scramExchange, error) {
	begun, err := scram.Begin(first)
	if err != nil {
		return nil, nil, err
	}
	if begun.Token {
		return nil, nil, errors.New("delegation tokens are not supported")
	}
	e := &scramExchange{Exchange: begun, mechanism: scram.SHA256}
	if mechanism == scram.SHA512.String() {
		e.mechanism = scram.SHA512
	}
	image := g.opts.Image()
	e.keys = decoyOf(image, e.User, e.mechanism) // for every user, so that both cases take equally long
	if c := image.Credential(e.User, e.mechanism); c != nil {
		e.keys = c.Keys()
	}
	nonce := make([]byte, SaltBytes)
	rand.Read(nonce)
	return e.Challenge(&e.keys, base64.RawStdEncoding.EncodeToString(nonce)), e, nil
}

// finishSCRAM verifies the client's final message and returns the server's.
func (g *Gate) finishSCRAM(e *scramExchange, last []byte) ([]byte, identity, error) {
	answer, err := e.Finish(last)
	if err != nil {
		return nil, identity{}, fmt.Errorf("user %q: %w", e.User, err)
	}
	image := g.opts.Image()
	if c := image.Credential(e.User, e.mechanism); c == nil || string(c.StoredKey) != string(e.keys.StoredKey) {
		return nil, identity{}, fmt.Errorf("user %q: the password was changed or deleted during the exchange", e.User)
	}
	return answer, g.passwordIdentity(image, e.User, e.mechanism.String()), nil
}
