package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// ParseSuperUsers returns the principals of Kafka's setting super.users. They are separated by
// semicolons or commas. A comma inside a certificate's subject, as in User:CN=alice,O=Acme, and a
// separator after a backslash are part of the principal.
func ParseSuperUsers(list []string) []string {
	var all []string
	for _, item := range splitUnescaped(strings.Join(list, ","), ';') {
		first := len(all)
		for _, part := range splitUnescaped(item, ',') {
			part = strings.TrimSpace(part)
			last := len(all) - 1
			switch {
			case part == "":
			case last >= first && strings.Contains(all[last], "=") && strings.Contains(part, "=") && !strings.HasPrefix(part, authz.UserType):
				all[last] += "," + part
			default:
				all = append(all, part)
			}
		}
	}
	return all
}

// splitUnescaped splits s at each separator that no backslash escapes.
func splitUnescaped(s string, separator byte) (parts []string) {
	start := 0
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case separator:
			parts, start = append(parts, s[start:i]), i+1
		}
	}
	return append(parts, s[start:])
}

// hasBundle reports whether the node's first user enables ACLs, as that of a bundle does.
func (c *Config) hasBundle() bool { return c.FirstUserSeed != "" && len(c.FirstUser) > 0 }

// accessFlags returns the node's own access settings, or an error if they are invalid.
func (c *Config) accessFlags() (metafsm.AccessFlags, error) {
	users, err := authz.SuperUsers(c.SuperUsers)
	flags := metafsm.AccessFlags{SuperUsers: users, AllowIfNoACL: c.AllowEveryoneIfNoACLFound}
	if err = errors.Join(err, flags.Validate()); err != nil {
		return flags, fmt.Errorf("super-users: %w", err)
	}
	if flags.AllowIfNoACL && len(users) == 0 && !c.hasBundle() {
		return flags, errors.New("allow-everyone-if-no-acl-found has no effect without super-users")
	}
	return flags, nil
}

// plaintextListeners returns the names of the listeners with the protocol PLAINTEXT.
func (c *Config) plaintextListeners() (names []string) {
	for i := range c.Listeners {
		if c.Listeners[i].Protocol == ProtocolPlain {
			names = append(names, c.Listeners[i].Name)
		}
	}
	return names
}

// policyState is what a node keeps to apply the cluster's access policy.
type policyState struct {
	// current is set once the node has registered: its metadata are then at least as new as its start.
	current atomic.Bool
	cache   atomic.Pointer[appliedPolicy]
	// saved is the content of policyFile.
	saved atomic.Pointer[savedPolicy]
	// changed signals a new metadata image.
	changed chan struct{}
}

// appliedPolicy is the policy for one metadata image.
type appliedPolicy struct {
	image      *metafsm.Image
	current    bool
	policy     authz.Policy
	authorizer *authz.Authorizer
}

// authorizer returns the authorizer for the effective access policy, or nil if ACLs are not
// enforced. It may be called at any time, also while the node starts. It returns the same pointer
// while the policy is the same, and allocates only on the first call after a metadata change.
func (b *Broker) authorizer() *authz.Authorizer { return b.applied().authorizer }

func (b *Broker) applied() *appliedPolicy {
	current := b.policy.current.Load()
	image, old := b.node.Image.Load(), b.policy.cache.Load()
	if old != nil && old.image == image && old.current == current {
		return old
	}
	a := &appliedPolicy{image: image, current: current}
	if current {
		a.policy = b.policyOf(image)
	} else {
		a.policy = b.startingPolicy(image)
	}
	if old != nil && old.policy.Equal(&a.policy) {
		a.authorizer = old.authorizer
	} else {
		a.authorizer = a.policy.Authorizer()
	}
	b.policy.cache.Store(a)
	return a
}

// startingPolicy returns the policy for the admin API of a node whose metadata may be missing or
// partly replayed.
func (b *Broker) startingPolicy(image *metafsm.Image) authz.Policy {
	if saved := b.policy.saved.Load(); saved != nil && (image == nil || image.Version() < saved.Version) {
		return saved.Policy
	}
	if image == nil {
		image = metafsm.New().Image()
	}
	p := b.policyOf(image)
	if b.cfg.AdminAccess.Login && image.Broker(b.node.ID()) == nil { // the image predates this node
		p.Enforced = true
	}
	return p
}

// policyOf returns the policy that the node applies with an image.
func (b *Broker) policyOf(image *metafsm.Image) authz.Policy {
	overrides, _ := image.AccessOverrides()
	p := image.AccessPolicy(b.localAccess(image), overrides)
	// Nodes of older releases do not publish their flags. ACLs can only be created while they are
	// enforced, so a secured node assumes that these nodes enforce them.
	older := func(n *metafsm.Broker) bool { return n.MaxLevel < policyLevel && n.ID != b.node.ID() }
	if !p.Enforced && b.cfg.hasBundle() && len(image.ACLs().All()) > 0 && slices.ContainsFunc(image.Brokers(), older) {
		p.Enforced = true
	}
	return p
}

// policyLevel is the feature level of the replicated access policy.
const policyLevel = 4

// localAccess returns what the node's own settings add to the policy.
func (b *Broker) localAccess(image *metafsm.Image) metafsm.LocalAccess {
	users, _ := authz.SuperUsers(b.cfg.SuperUsers) // validated at start
	flags := metafsm.AccessFlags{SuperUsers: users, AllowIfNoACL: b.cfg.AllowEveryoneIfNoACLFound}
	own := metafsm.LocalAccess{Broker: b.node.ID(), Flags: flags}
	// A bundle secures the cluster only if its first user is, or will be, the cluster's first.
	if b.cfg.hasBundle() && (!image.HadUsers() || image.DecoySeed() == b.cfg.FirstUserSeed) {
		own.FirstUser = b.cfg.FirstUser[0].User
	}
	return own
}
