package sasl

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// SaltBytes is the length of the salts that Chronik generates.
const SaltBytes = 24

// javaSalt is the alphabet of the salts that Kafka's Java tools generate.
const javaSalt = "0123456789abcdefghijklmnopqrstuvwxyz"

// decoyOf returns keys that match no password, for a user that has no credential for m. They are
// the same on every node and for every attempt. A SCRAM challenge shows the iteration count and
// the salt, so the decoy takes the count and the form of the salt from a real credential.
func decoyOf(image *metafsm.Image, user string, m scram.Mechanism) scram.Keys {
	mac := hmac.New(sha256.New, []byte(image.DecoySeed()))
	mac.Write([]byte(user))
	mac.Write([]byte{byte(m)})
	seed := mac.Sum(nil)
	keys := scram.Keys{Mechanism: m, Iterations: scram.MinIterations, Salt: seed[:SaltBytes], StoredKey: make([]byte, m.Size()), Server: make([]byte, m.Size())}
	model := modelOf(image, user, m)
	if model == nil {
		return keys
	}
	keys.Iterations = int(model.Iterations)
	keys.Salt = append(keys.Salt, sha3.SumSHAKE256(seed, len(model.Salt))...)[:len(model.Salt)]
	if strings.Trim(string(model.Salt), javaSalt) == "" {
		for i, b := range keys.Salt {
			keys.Salt[i] = javaSalt[int(b)%len(javaSalt)]
		}
	}
	return keys
}

// modelOf returns the credential that the decoys of a name imitate, or nil if there are no users.
func modelOf(image *metafsm.Image, user string, m scram.Mechanism) *metafsm.Credential {
	all := image.Credentials()
	if len(all) == 0 {
		return nil
	}
	mac := hmac.New(sha256.New, []byte(image.DecoySeed()))
	mac.Write([]byte(user))
	mac.Write([]byte{0})
	// Scaling, unlike a remainder, keeps most names at their model when a user is added.
	model := all[uint64(binary.BigEndian.Uint32(mac.Sum(nil)))*uint64(len(all))>>32]
	if same := image.Credential(model.User, m); same != nil {
		return same
	}
	return model
}

// passwordIdentity returns the identity of a user whose password was verified against image. It
// survives password changes, as in Kafka. It is revoked when the user's credential for the
// mechanism is deleted, or all of them for [Plain], even if the user is created again.
func (g *Gate) passwordIdentity(image *metafsm.Image, user, mechanism string) identity {
	held := slices.Clone(image.CredentialsOf(user)) // a copy does not retain those of all other users
	return identity{user: user, revoked: func() error {
		current := g.opts.Image().CredentialsOf(user)
		for _, c := range current {
			if (mechanism == Plain || mechanism == c.Mechanism.String()) && slices.ContainsFunc(held, c.Continues) {
				held = append(held[:0], current...)
				return nil
			}
		}
		return fmt.Errorf("user %q was deleted", user)
	}}
}
