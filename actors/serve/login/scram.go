package login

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
	keys := append(g.keysOf(e.User, mechanism), g.decoyOf(e.User, e.mechanism))
	nonce := make([]byte, SaltBytes)
	rand.Read(nonce)
	return e.Challenge(&keys[0], base64.RawStdEncoding.EncodeToString(nonce)), e, nil
}

// finishSCRAM verifies the client's final message and returns the server's.
func (g *Gate) finishSCRAM(e *scramExchange, last []byte) ([]byte, identity, error) {
	answer, err := e.Finish(last)
	if err != nil {
		return nil, identity{}, fmt.Errorf("user %q: %w", e.User, err)
	}
	return answer, g.passwordIdentity(e.User, e.mechanism.String()), nil
}
