package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"chronik/cluster/metafsm"
)

// firstUserWait bounds how long a start waits for the first user. It goes on without, and the
// user comes later.
const firstUserWait = 5 * time.Second

// errNoUsersYet is why a cluster of an earlier version has no users.
var errNoUsersYet = errors.New("the cluster takes users after 'chronik cluster features upgrade'")

// ensureUser makes the first user before clients can connect, or else as soon as it is possible.
func (b *Broker) ensureUser(ctx context.Context) {
	if len(b.cfg.FirstUser) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstUserWait)
	defer cancel()
	err := b.makeFirstUser(ctx)
	if err == nil {
		return
	}
	b.log.Warn().Err(err).Msg("nobody can log in yet: the first user could not be made, which is tried again")
	b.servers.wg.Go(func() {
		for b.node.Living.Err() == nil && b.makeFirstUser(b.node.Living) != nil {
			select {
			case <-time.After(time.Second):
			case <-b.node.Living.Done():
			}
		}
	})
}

// makeFirstUser gives the cluster the user of the settings if it has none. All founders have the
// same one, and so it does not matter whose comes first.
func (b *Broker) makeFirstUser(ctx context.Context) error {
	image := b.node.Image.Load()
	switch {
	case len(image.Credentials()) > 0:
		return nil
	case !image.HasCredentials():
		return errNoUsersYet
	}
	seed := b.cfg.FirstUserSeed
	if seed == "" {
		random := make([]byte, 32)
		rand.Read(random)
		seed = metafsm.Secret(random)
	}
	res, err := b.node.Client().Propose(ctx, &metafsm.SetCredentials{Set: b.cfg.FirstUser, Seed: seed})
	if err == nil && res.Code != 0 {
		err = errors.New(res.Message)
	}
	if err == nil {
		b.log.Info().Str("user", b.cfg.FirstUser[0].User).Msg("the cluster has its first user")
	}
	return err
}
