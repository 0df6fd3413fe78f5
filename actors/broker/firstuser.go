package broker

import (
	"context"
	"crypto/rand"

	"chronik/cluster/metafsm"
)

// ensureFirstUser creates the configured first user if the cluster has never had a user, and from
// feature level 4 on records that the bundle has secured the cluster. All founders have the same
// first user, so it does not matter which of them is first.
func (b *Broker) ensureFirstUser(ctx context.Context) error {
	image := b.node.Image.Load()
	if len(b.cfg.FirstUser) == 0 || !image.HasCredentials() {
		return nil
	}
	create := !image.HadUsers()
	record := image.HasAccessPolicy() && image.FirstUser() == "" && b.localAccess(image).FirstUser != ""
	if !create && !record {
		return nil
	}
	seed := b.cfg.FirstUserSeed
	if seed == "" {
		seed = randomSeed()
	}
	var cmd metafsm.Command = &metafsm.SetCredentials{Set: b.cfg.FirstUser, Seed: seed}
	if image.HasAccessPolicy() {
		cmd = &metafsm.SetFirstUser{Credentials: b.cfg.FirstUser, Seed: seed, Secures: b.cfg.hasBundle()}
	}
	res, err := b.node.Propose(ctx, cmd)
	if err == nil && create && res.Code == 0 {
		b.log.Info().Str("user", b.cfg.FirstUser[0].User).Msg("the cluster has its first user")
		b.auditChange("CreateFirstUser", b.cfg.FirstUser[0].User)
	}
	return err
}

// randomSeed returns a value for [metafsm.Image.DecoySeed].
func randomSeed() metafsm.Secret {
	random := make([]byte, 32)
	rand.Read(random)
	return metafsm.Secret(random)
}
