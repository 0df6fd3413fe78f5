package broker

import (
	"chronik/actors/peers/rotation"
	"chronik/cluster/metafsm"
)

// backupSecrets returns the bundle's secrets for the credentials in backups, the current one
// first. They do not depend on whether the cluster had users before it was given the bundle.
func (b *Broker) backupSecrets() []metafsm.Secret {
	if store := b.cfg.Rotation; store != nil {
		s := store.Secrets()
		current := s.Seed
		if n := len(s.FormerSeeds); n > 0 && store.State().Phase == rotation.TrustBoth {
			current = s.FormerSeeds[n-1] // the successor may still be abandoned
		}
		return append([]metafsm.Secret{current, s.Seed}, s.FormerSeeds...)
	}
	if b.cfg.FirstUserSeed == "" {
		return nil
	}
	return []metafsm.Secret{b.cfg.FirstUserSeed}
}
