package metafsm

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/authz"
)

// accessLevel is the feature level from which the metadata hold the access policy.
const accessLevel = 4

// maxSuperUsers bounds the principals that commands have added, and those they have removed.
const maxSuperUsers = 1000

// Keys of the broker configuration in which a node publishes its [AccessFlags]. Level 2 stores any
// key, and older nodes ignore these, so nodes learn each other's flags without a feature upgrade.
const (
	superUsersKey   = "chronik.flags.super.users"
	allowIfNoACLKey = "chronik.flags.allow.everyone.if.no.acl.found"
)

// IsAccessFlagKey reports whether a key of a broker's configuration holds its [AccessFlags].
// Clients must not change such a key.
func IsAccessFlagKey(key string) bool { return key == superUsersKey || key == allowIfNoACLKey }

// AccessFlags are the access settings that a node was started with.
type AccessFlags struct {
	SuperUsers   []string // as [authz.SuperUsers] returns them
	AllowIfNoACL bool
}

// IsSet reports whether the node has any of the settings.
func (f AccessFlags) IsSet() bool { return len(f.SuperUsers) > 0 || f.AllowIfNoACL }

// Equal reports whether two nodes have the same settings.
func (f AccessFlags) Equal(o AccessFlags) bool {
	return f.AllowIfNoACL == o.AllowIfNoACL && slices.Equal(f.SuperUsers, o.SuperUsers)
}

// Validate returns an error if the flags are too large to publish.
func (f AccessFlags) Validate() error {
	if !validOverrides(f.Publish(0).Set) {
		return errors.New("the list is longer than the limit of 32 KiB")
	}
	return nil
}

// Publish returns the command that records the flags as those of a broker.
func (f AccessFlags) Publish(broker int32) *SetBrokerConfig {
	c := &SetBrokerConfig{ID: broker}
	if f.AllowIfNoACL {
		c.Set = append(c.Set, Override{Key: allowIfNoACLKey, Value: "true"})
	} else {
		c.Unset = append(c.Unset, allowIfNoACLKey)
	}
	if len(f.SuperUsers) > 0 {
		c.Set = append(c.Set, Override{Key: superUsersKey, Value: strings.Join(f.SuperUsers, "\n")})
	} else {
		c.Unset = append(c.Unset, superUsersKey)
	}
	return c
}

// AccessFlags returns the settings that the broker has published.
func (b *Broker) AccessFlags() (f AccessFlags) {
	if users, ok := b.Override(superUsersKey); ok {
		f.SuperUsers = strings.Split(users, "\n")
	}
	_, f.AllowIfNoACL = b.Override(allowIfNoACLKey)
	return f
}

// Switch is an operator's decision about a boolean setting.
type Switch uint8

// The zero Switch makes no decision.
const (
	SwitchOn Switch = iota + 1
	SwitchOff
)

// or returns the decision, or otherwise if there is none.
func (s Switch) or(otherwise bool) bool { return s == SwitchOn || s != SwitchOff && otherwise }

// AccessOverrides are an operator's explicit changes. They take precedence over all flags.
type AccessOverrides struct {
	Enforce, AllowIfNoACL Switch
	Added, Removed        []string // super users
}

func (o *AccessOverrides) fields(x *codec) {
	small(x, &o.Enforce)
	small(x, &o.AllowIfNoACL)
	list(x, &o.Added, (*codec).str)
	list(x, &o.Removed, (*codec).str)
}

func (o *AccessOverrides) valid() bool {
	return max(o.Enforce, o.AllowIfNoACL) <= SwitchOff && max(len(o.Added), len(o.Removed)) <= maxSuperUsers &&
		!slices.ContainsFunc(slices.Concat(o.Added, o.Removed), func(p string) bool { return p == "" || len(p) > maxACLBytes })
}

// With returns the overrides after further changes.
func (o AccessOverrides) With(change AccessOverrides) AccessOverrides {
	return AccessOverrides{
		Enforce: cmp.Or(change.Enforce, o.Enforce), AllowIfNoACL: cmp.Or(change.AllowIfNoACL, o.AllowIfNoACL),
		Added: editSet(o.Added, change.Added, change.Removed), Removed: editSet(editSet(o.Removed, nil, change.Added), change.Removed, nil),
	}
}

// editSet returns the sorted union of set and add, without remove.
func editSet(set, add, remove []string) []string {
	all := slices.DeleteFunc(slices.Concat(set, add), func(s string) bool { return slices.Contains(remove, s) })
	if len(all) == 0 {
		return nil
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// access is the stored part of the access policy. It is empty below accessLevel.
type access struct {
	// firstUser is the user of the bundle that secured the cluster. It stays after the user is
	// deleted and after the bundle is replaced.
	firstUser string
	// superUsers are those of the nodes' flags when any node last had some.
	superUsers []string
	overrides  AccessOverrides
	revision   uint64 // of overrides
}

func (a *access) fields(x *codec) {
	x.str(&a.firstUser)
	list(x, &a.superUsers, (*codec).str)
	x.record(&a.overrides)
	x.u64(&a.revision)
}

func (s *state) checkAccess() error {
	if !s.image.access.overrides.valid() {
		return errors.New("the access policy is malformed")
	}
	return nil
}

// HasAccessPolicy reports whether the feature level allows [SetAccessPolicy] and [SetFirstUser].
func (i *Image) HasAccessPolicy() bool { return i.level >= accessLevel }

// FirstUser returns the user that [SetFirstUser] has recorded, or "".
func (i *Image) FirstUser() string { return i.access.firstUser }

// AccessOverrides returns the operator's changes and their revision, for [SetAccessPolicy].
func (i *Image) AccessOverrides() (AccessOverrides, uint64) {
	return i.access.overrides, i.access.revision
}

// LocalAccess is what a node adds to the policy even before the metadata hold it.
type LocalAccess struct {
	Broker    int32
	Flags     AccessFlags // replace those that Broker has published
	FirstUser string      // of its bundle, if that secures the cluster
}

// AccessPolicy returns the policy that results from the metadata, a node's own settings and an
// operator's overrides.
//
// The super users are those of all nodes' flags, or else the last ones that any node had, or else
// the first user. Only in the last case are PLAINTEXT listeners exempt. AllowIfNoACL needs the
// consent of all nodes that have flags.
func (i *Image) AccessPolicy(own LocalAccess, o AccessOverrides) authz.Policy {
	flags := i.mergedFlags(own)
	p := authz.Policy{SuperUsers: flags.SuperUsers, AllowIfNoACL: o.AllowIfNoACL.or(flags.AllowIfNoACL)}
	if len(p.SuperUsers) == 0 {
		p.SuperUsers = i.access.superUsers
	}
	if first := cmp.Or(i.access.firstUser, own.FirstUser); len(p.SuperUsers) == 0 && first != "" {
		p.SuperUsers, p.PlaintextExempt = []string{authz.UserType + first}, o.Enforce == 0
	}
	p.Enforced = o.Enforce.or(len(p.SuperUsers) > 0)
	p.SuperUsers = editSet(p.SuperUsers, o.Added, o.Removed)
	return p
}

// mergedFlags combines the flags of all nodes that have any.
func (i *Image) mergedFlags(own LocalAccess) AccessFlags {
	all, found := own.Flags, own.Flags.IsSet()
	for _, b := range i.brokers {
		if f := b.AccessFlags(); b.ID != own.Broker && f.IsSet() {
			all.SuperUsers = editSet(all.SuperUsers, f.SuperUsers, nil)
			all.AllowIfNoACL, found = f.AllowIfNoACL && (all.AllowIfNoACL || !found), true
		}
	}
	return all
}

// keepSuperUsers stores the super users of the nodes' flags, so that ACLs stay enforced when the
// last node with such flags loses them or is removed.
func (d *draft) keepSuperUsers() {
	if !d.image.HasAccessPolicy() {
		return
	}
	if users := d.image.mergedFlags(LocalAccess{}).SuperUsers; len(users) > 0 {
		d.image.access.superUsers = users
	}
}

// SetAccessPolicy replaces the operator's overrides. It is stale unless Revision is the current one.
type SetAccessPolicy struct {
	Overrides AccessOverrides
	Revision  uint64
}

func (c *SetAccessPolicy) kind() Kind { return KindSetAccessPolicy }

func (c *SetAccessPolicy) level() uint32 { return accessLevel }

func (c *SetAccessPolicy) fields(x *codec) { x.record(&c.Overrides); x.u64(&c.Revision) }

func (c *SetAccessPolicy) apply(d *draft) Result {
	a := &d.image.access
	switch {
	case !c.Overrides.valid():
		return refuse(kerr.InvalidRequest, "the access policy can add and remove at most %d super users each, of at most %d bytes", maxSuperUsers, maxACLBytes)
	case c.Revision != a.revision:
		return stale("the access policy was changed concurrently")
	}
	a.overrides = c.Overrides
	a.revision++
	return Result{}
}

// SetFirstUser creates a user if the cluster has never had one. If Secures is set and the cluster's
// first credentials came with the same Seed, now or earlier, it also records the user as
// [Image.FirstUser]. In all other cases it changes nothing.
type SetFirstUser struct {
	Credentials []Credential // of one user
	Seed        Secret       // see [Image.DecoySeed]
	Secures     bool
}

func (c *SetFirstUser) kind() Kind { return KindSetFirstUser }

func (c *SetFirstUser) level() uint32 { return accessLevel }

func (c *SetFirstUser) fields(x *codec) {
	list(x, &c.Credentials, recordOf[Credential])
	x.str((*string)(&c.Seed))
	x.boolean(&c.Secures)
}

func (c *SetFirstUser) apply(d *draft) Result {
	i := &d.image
	if len(c.Credentials) == 0 || !c.Credentials[0].valid() || c.Seed == "" || len(c.Seed) > maxSecretBytes {
		return refuse(kerr.InvalidRequest, "the first user needs a valid credential and a seed of at most %d bytes", maxSecretBytes)
	}
	if !i.HadUsers() {
		if res := (&SetCredentials{Set: c.Credentials, Seed: c.Seed}).apply(d); res.Code != 0 {
			return res
		}
	}
	if c.Secures && i.access.firstUser == "" && i.decoySeed == c.Seed {
		i.access.firstUser = c.Credentials[0].User
	}
	return Result{}
}

// HadUsers reports whether the cluster has ever had a user.
func (i *Image) HadUsers() bool { return i.decoySeed != "" || len(i.credentials) > 0 }
