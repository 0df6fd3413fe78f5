package metafsm

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// rotationLevel is the feature level that adds [RotateSecrets].
const rotationLevel = 4

// CanRotateSecrets reports whether the cluster's feature level allows [RotateSecrets].
func (i *Image) CanRotateSecrets() bool { return i.level >= rotationLevel }

// RotateSecrets is the last step of replacing the cluster's bundle: it sets the first user's
// credentials and the seed of [Image.DecoySeed]. A repetition changes nothing, so it cannot undo
// a later change of the password.
type RotateSecrets struct {
	Set  []Credential
	Seed Secret
	// Former is the seed that the proposer saw. A delayed command cannot undo a later rotation.
	Former Secret
	// Members are the brokers that the proposer has found to reject the old bundle.
	Members []int32
}

func (c *RotateSecrets) kind() Kind { return KindRotateSecrets }

func (c *RotateSecrets) level() uint32 { return rotationLevel }

func (c *RotateSecrets) fields(x *codec) {
	list(x, &c.Set, recordOf[Credential])
	x.str((*string)(&c.Seed))
	x.str((*string)(&c.Former))
	list(x, &c.Members, (*codec).i32)
}

func (c *RotateSecrets) apply(d *draft) Result {
	switch {
	case len(c.Set) == 0 || c.Seed == "" || len(c.Seed) > maxSecretBytes:
		return refuse(kerr.InvalidRequest, "a rotation needs credentials and a seed of at most %d bytes", maxSecretBytes)
	case d.image.decoySeed == c.Seed:
		return Result{}
	case d.image.decoySeed != c.Former:
		return refuse(kerr.InvalidUpdateVersion, "the cluster's secrets have changed since the rotation was proposed")
	}
	for _, b := range d.image.brokers {
		if !slices.Contains(c.Members, b.ID) {
			return refuse(kerr.InvalidUpdateVersion, "node %s has joined since the rotation was proposed", b.Display())
		}
	}
	// Unlike a password change, deleting the user ends its sessions; see [Credential.Continues].
	var old []CredentialKey
	for _, k := range d.image.CredentialsOf(c.Set[0].User) {
		old = append(old, CredentialKey{k.User, k.Mechanism})
	}
	for _, step := range []*SetCredentials{{Delete: old}, {Set: c.Set}} {
		if res := step.apply(d); res.Code != 0 {
			return res
		}
	}
	d.image.decoySeed = c.Seed
	return Result{}
}
