package sasl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// plain verifies a PLAIN message: authorization id, user name and password, separated by NUL.
func (g *Gate) plain(r *conn.Request, token []byte) (identity, error) {
	parts := bytes.Split(token, []byte{0})
	if len(parts) != 3 || len(parts[1]) == 0 || len(parts[2]) == 0 {
		return identity{}, errors.New("malformed PLAIN message")
	}
	user, password := string(parts[1]), string(parts[2])
	if as := string(parts[0]); as != "" && as != user {
		return identity{}, errors.New("the authorization id differs from the user name")
	}
	image, err := g.verify(r.Conn.Context(), r.Conn.RemoteAddr().String(), user, password)
	if err != nil {
		return identity{}, fmt.Errorf("user %q: %w", user, err)
	}
	return g.passwordIdentity(image, user, Plain), nil
}

// Check returns nil if password is the user's current one. A failure takes equally long whether
// or not the user exists. The caller must follow it with [Gate.Hold]. from is the client's
// host:port.
func (g *Gate) Check(ctx context.Context, from, user, password string) error {
	_, err := g.verify(ctx, from, user, password)
	return err
}

// verify implements Check, and returns the image in which the password is valid.
func (g *Gate) verify(ctx context.Context, from, user, password string) (*metafsm.Image, error) {
	image := g.opts.Image()
	for {
		a := attempt{from: from, user: user, password: password, credentials: latestOf(image, user), image: image}
		spent, err := g.hasher.verify(ctx, &a)
		if err != nil {
			// Clients that retry after the response then use at most half of the hashing capacity.
			g.refusals.charge(2 * spent)
			return nil, err
		}
		// The password may have changed while the attempt was queued.
		image = g.opts.Image()
		if slices.EqualFunc(a.credentials, latestOf(image, user), func(x, y *metafsm.Credential) bool { return x.StoredKey == y.StoredKey }) {
			return image, nil
		}
	}
}

// latestOf returns the credentials that a plaintext password must match: the one that was set
// last, or all of the user's if their order is unknown. An old password thus stops working when
// it is changed for either SCRAM mechanism.
func latestOf(image *metafsm.Image, user string) []*metafsm.Credential {
	return slices.DeleteFunc(slices.Clone(image.CredentialsOf(user)), (*metafsm.Credential).Superseded)
}
