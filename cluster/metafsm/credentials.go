package metafsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol/scram"
)

const (
	// credentialsLevel is the feature level that introduces users.
	credentialsLevel = 2
	// supersededLevel is the feature level from which the cluster records which of a user's
	// credentials was set last.
	supersededLevel = 4
)

// Limits of users.
const (
	maxCredentials = 100_000
	maxUserName    = 255
	maxSecretBytes = 255
)

// HasCredentials reports whether the feature level allows [SetCredentials].
func (i *Image) HasCredentials() bool { return i.level >= credentialsLevel }

// Secret holds bytes that never appear in a log, dump or error.
type Secret string

const hidden = "(hidden)"

// String returns a placeholder.
func (Secret) String() string { return hidden }

// GoString returns the placeholder for %#v.
func (Secret) GoString() string { return hidden }

// MarshalText returns the placeholder for JSON.
func (Secret) MarshalText() ([]byte, error) { return []byte(hidden), nil }

// Credential is the stored verifier of a user's password for one SCRAM mechanism.
type Credential struct {
	User       string
	Mechanism  scram.Mechanism
	Iterations int32
	Salt       Secret
	StoredKey  Secret
	ServerKey  Secret

	// superseded is part of snapshots, never of commands; see [Credential.Superseded].
	superseded bool
	// lineage stays the same across password changes; see [Credential.Continues]. It is local to
	// a replica and is not persisted.
	lineage uint64
}

// Superseded reports whether the user's credential for the other mechanism was set later, and so
// may hold a newer password. It is false for changes made below feature level 4.
func (c *Credential) Superseded() bool { return c.superseded }

// Continues reports whether c is earlier, or replaced it by password changes alone. It is false if
// the credential was deleted in between. Both must come from the same [Machine]. A snapshot
// does not show how a password was replaced, so a change that arrives in one counts as a deletion.
func (c *Credential) Continues(earlier *Credential) bool {
	return c.Mechanism == earlier.Mechanism && (c.lineage == earlier.lineage || c.StoredKey == earlier.StoredKey)
}

// Keys returns the credential in the form that a SCRAM exchange needs.
func (c *Credential) Keys() scram.Keys {
	return scram.Keys{
		Mechanism: c.Mechanism, Iterations: int(c.Iterations), Salt: []byte(c.Salt), StoredKey: []byte(c.StoredKey), Server: []byte(c.ServerKey),
	}
}

// NewCredential returns the credential that a user's keys make.
func NewCredential(user string, k *scram.Keys) Credential {
	return Credential{
		User: user, Mechanism: k.Mechanism, Iterations: int32(k.Iterations), Salt: Secret(k.Salt), StoredKey: Secret(k.StoredKey), ServerKey: Secret(k.Server), //nolint:gosec // small
	}
}

// CredentialKey names a credential.
type CredentialKey struct {
	User      string
	Mechanism scram.Mechanism
}

func (c *Credential) compare(k CredentialKey) int {
	return cmp.Or(strings.Compare(c.User, k.User), cmp.Compare(c.Mechanism, k.Mechanism))
}

// Credentials returns all credentials, sorted by user and mechanism.
func (i *Image) Credentials() []*Credential { return i.credentials }

// Credential returns a user's credential for a mechanism, or nil.
func (i *Image) Credential(user string, m scram.Mechanism) *Credential {
	at, ok := slices.BinarySearchFunc(i.credentials, CredentialKey{user, m}, (*Credential).compare)
	if !ok {
		return nil
	}
	return i.credentials[at]
}

// CredentialsOf returns a user's credentials, sorted by mechanism. The caller must not modify them.
func (i *Image) CredentialsOf(user string) []*Credential { return credentialsOf(i.credentials, user) }

func credentialsOf(all []*Credential, user string) []*Credential {
	from, _ := slices.BinarySearchFunc(all, CredentialKey{User: user}, (*Credential).compare)
	to := from
	for to < len(all) && all[to].User == user {
		to++
	}
	return all[from:to:to]
}

// DecoySeed returns the secret from which nodes derive salts for users that do not exist, so that
// clients cannot distinguish them from real users. It is empty until the first user is created.
func (i *Image) DecoySeed() Secret { return i.decoySeed }

// SetCredentials adds, replaces and deletes credentials, deletions last. Deleting a missing
// credential has no effect.
type SetCredentials struct {
	Set    []Credential
	Delete []CredentialKey
	Seed   Secret // random; the first one is kept, see [Image.DecoySeed]
}

func (c *SetCredentials) kind() Kind { return KindSetCredentials }

func (c *SetCredentials) level() uint32 { return credentialsLevel }

func (c *SetCredentials) fields(x *codec) {
	list(x, &c.Set, recordOf[Credential])
	list(x, &c.Delete, recordOf[CredentialKey])
	x.str((*string)(&c.Seed))
}

func (c *Credential) fields(x *codec) {
	x.str(&c.User)
	small(x, &c.Mechanism)
	x.i32(&c.Iterations)
	x.str((*string)(&c.Salt))
	x.str((*string)(&c.StoredKey))
	x.str((*string)(&c.ServerKey))
	if x.level >= supersededLevel {
		x.boolean(&c.superseded)
	}
}

func (k *CredentialKey) fields(x *codec) { x.str(&k.User); small(x, &k.Mechanism) }

func (c *SetCredentials) apply(d *draft) Result {
	all := slices.Clone(d.image.credentials)
	for i := range c.Set {
		n := c.Set[i]
		if !n.valid() {
			return refuse(kerr.UnacceptableCredential, "the credential of user %q is malformed", n.User)
		}
		n.superseded, n.lineage = false, d.image.version+1
		at, found := slices.BinarySearchFunc(all, CredentialKey{n.User, n.Mechanism}, (*Credential).compare)
		if found {
			n.lineage = all[at].lineage
			all[at] = &n
		} else {
			all = slices.Insert(all, at, &n)
		}
	}
	if d.image.level >= supersededLevel {
		c.supersede(all)
	}
	for _, k := range c.Delete {
		if at, found := slices.BinarySearchFunc(all, k, (*Credential).compare); found {
			all = slices.Delete(all, at, at+1)
			mark(credentialsOf(all, k.User), func(*Credential) bool { return false }) // the only one left
		}
	}
	if len(all) > maxCredentials {
		return refuse(kerr.PolicyViolation, "a cluster can have at most %d credentials", maxCredentials)
	}
	if d.image.decoySeed == "" && len(c.Seed) <= maxSecretBytes {
		d.image.decoySeed = c.Seed
	}
	d.image.credentials = all
	return Result{}
}

// supersede marks the credentials that c leaves unchanged while it sets another of the same user.
func (c *SetCredentials) supersede(all []*Credential) {
	set := make(map[CredentialKey]bool, len(c.Set))
	for i := range c.Set {
		set[CredentialKey{c.Set[i].User, c.Set[i].Mechanism}] = true
	}
	for i := range c.Set {
		mark(credentialsOf(all, c.Set[i].User), func(o *Credential) bool { return !set[CredentialKey{o.User, o.Mechanism}] })
	}
}

// mark sets the superseded flags. It replaces the credentials, which earlier images share.
func mark(credentials []*Credential, superseded func(*Credential) bool) {
	for at, c := range credentials {
		changed := *c
		changed.superseded = superseded(c)
		credentials[at] = &changed
	}
}

// valid reports whether a credential can be stored.
func (c *Credential) valid() bool {
	return c.User != "" && len(c.User) <= maxUserName && c.Mechanism.Known() && c.Iterations >= scram.MinIterations && c.Iterations <= scram.MaxIterations &&
		len(c.Salt) > 0 && len(c.Salt) <= maxSecretBytes && len(c.StoredKey) == c.Mechanism.Size() && len(c.ServerKey) == c.Mechanism.Size()
}
