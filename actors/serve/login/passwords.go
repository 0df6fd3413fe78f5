package login

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"chronik/protocol/scram"
)

// SaltBytes is the length of the salts that Chronik generates.
const SaltBytes = 24

// keysOf returns a user's keys for a mechanism, or all of them for [Plain].
func (g *Gate) keysOf(user, mechanism string) (all []scram.Keys) {
	image := g.opts.Image()
	for _, m := range scram.Mechanisms() {
		if mechanism != Plain && mechanism != m.String() {
			continue
		}
		if c := image.Credential(user, m); c != nil {
			all = append(all, c.Keys())
		}
	}
	return all
}

// decoyOf returns keys that match no password, for a user that does not exist. They are the same
// on every node and for every attempt.
func (g *Gate) decoyOf(user string, m scram.Mechanism) scram.Keys {
	seed := hmac.New(sha256.New, []byte(g.opts.Image().DecoySeed()))
	seed.Write([]byte(user))
	seed.Write([]byte{byte(m)})
	salt := seed.Sum(nil)[:SaltBytes]
	return scram.Keys{Mechanism: m, Iterations: scram.MinIterations, Salt: salt, StoredKey: make([]byte, m.Size()), Server: make([]byte, m.Size())}
}

// passwordIdentity returns the identity of a user that authenticated with a password.
func (g *Gate) passwordIdentity(user, mechanism string) identity {
	return identity{user: user, revoked: func() error {
		if len(g.keysOf(user, mechanism)) == 0 {
			return fmt.Errorf("user %s was deleted", user)
		}
		return nil
	}}
}
