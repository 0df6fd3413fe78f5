package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// keysTag returns the value of [scram.KeysTag], nil if it is not there.
func keysTag(tags *kmsg.Tags) (value []byte) {
	tags.Each(func(key uint32, val []byte) {
		if key == scram.KeysTag {
			value = val
		}
	})
	return value
}

// backupSecrets returns the secrets that decrypt credentials in backups. The first one encrypts.
// The cluster's own seed comes last: it is the only one without a bundle, and older releases
// always used it.
func (h *Handler) backupSecrets(image *metafsm.Image) []metafsm.Secret {
	var secrets []metafsm.Secret
	if of := h.opts.Config.BackupSecrets; of != nil {
		secrets = of()
	}
	return append(slices.Clip(secrets), image.DecoySeed())
}

// inOrderOfChange returns the credentials with each user's latest one last. A restore sets them in
// this order, and so PLAIN accepts the same password afterwards.
func inOrderOfChange(all []*metafsm.Credential) []*metafsm.Credential {
	all = slices.Clone(all)
	for i := 1; i < len(all); i++ {
		if all[i].Superseded() && all[i-1].User == all[i].User {
			all[i-1], all[i] = all[i], all[i-1]
		}
	}
	return all
}

// planKeys is planUpsertion for the sealed keys from a backup.
func planKeys(image *metafsm.Image, cmd *metafsm.SetCredentials, u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion, sealed []byte, secrets []metafsm.Secret) itemResult {
	for _, secret := range secrets {
		keys, err := scram.OpenKeys(scram.Mechanism(u.Mechanism), int(u.Iterations), u.Name, string(secret), sealed) //nolint:gosec // an unknown one is rejected
		if err == nil {
			return planCredential(image, cmd, metafsm.NewCredential(u.Name, &keys))
		}
	}
	return rejection(kerr.UnacceptableCredential, "The credential is encrypted and can be restored only by a cluster with the same bundle")
}
