package broker

import "chronik/cluster/metafsm"

// backupSecrets returns the bundle's secrets for the credentials in backups, the current one
// first. They do not depend on whether the cluster had users before it was given the bundle.
func (b *Broker) backupSecrets() []metafsm.Secret {
	if b.cfg.FirstUserSeed == "" {
		return nil
	}
	return []metafsm.Secret{b.cfg.FirstUserSeed}
}
