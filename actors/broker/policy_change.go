package broker

import (
	"context"
	"slices"

	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

// policyPort gives the admin API the access policy.
type policyPort struct{ b *Broker }

// Policy implements admin.Policies.
func (port policyPort) Policy() (*adminapi.AccessPolicy, error) {
	image, err := port.b.node.Served()
	if err != nil {
		return nil, err
	}
	p := port.b.policyOf(image)
	o, _ := image.AccessOverrides()
	out := &adminapi.AccessPolicy{
		Enforced: p.Enforced, SuperUsers: append([]string{}, p.SuperUsers...), AllowIfNoACL: p.AllowIfNoACL, PlaintextExempt: p.PlaintextExempt,
		Changeable: image.HasAccessPolicy(), Flags: []adminapi.PolicyFlags{},
		Overrides: adminapi.PolicyOverrides{Enforce: boolOf(o.Enforce), AllowIfNoACL: boolOf(o.AllowIfNoACL), AddSuperUsers: o.Added, RemoveSuperUsers: o.Removed},
	}
	for _, n := range image.Brokers() {
		if f := n.AccessFlags(); f.IsSet() {
			out.Flags = append(out.Flags, adminapi.PolicyFlags{
				Node: n.ID, Label: n.Label, SuperUsers: append([]string{}, f.SuperUsers...), AllowIfNoACL: f.AllowIfNoACL,
			})
		}
	}
	return out, nil
}

// ChangePolicy implements admin.Policies.
func (port policyPort) ChangePolicy(ctx context.Context, c *adminapi.PolicyChange) (*adminapi.AccessPolicy, error) {
	b := port.b
	if _, err := b.node.Served(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, policyTimeout)
	defer cancel()
	err := b.overridePolicy(ctx, func(image *metafsm.Image) (metafsm.AccessOverrides, error) { return b.planPolicy(image, c) })
	if err != nil {
		return nil, err
	}
	return port.Policy()
}

// overridePolicy stores the overrides that plan derives from the newest metadata. It plans again
// after a concurrent change.
func (b *Broker) overridePolicy(ctx context.Context, plan func(*metafsm.Image) (metafsm.AccessOverrides, error)) error {
	for {
		image, err := b.node.PresentImage(ctx)
		if err != nil {
			return err
		}
		overrides, err := plan(image)
		if err != nil {
			return err
		}
		_, revision := image.AccessOverrides()
		res, err := b.node.Propose(ctx, &metafsm.SetAccessPolicy{Overrides: overrides, Revision: revision})
		switch {
		case res.Stale:
		case res.Code != 0:
			return adminapi.Refuse("%s", res.Message)
		default:
			return err
		}
	}
}

// planPolicy returns the overrides after a change, or an [adminapi.Refusal].
func (b *Broker) planPolicy(image *metafsm.Image, c *adminapi.PolicyChange) (o metafsm.AccessOverrides, err error) {
	if !image.HasAccessPolicy() {
		return o, adminapi.Refuse("changing the access policy needs feature level %d: run 'chronik cluster features upgrade', or restart the nodes with other flags", policyLevel)
	}
	change := metafsm.AccessOverrides{Enforce: switchOf(c.Enforce), AllowIfNoACL: switchOf(c.AllowIfNoACL)}
	if change.Added, err = authz.SuperUsers(c.AddSuperUsers); err != nil {
		return o, adminapi.Refuse("%v", err)
	}
	if change.Removed, err = authz.SuperUsers(c.RemoveSuperUsers); err != nil {
		return o, adminapi.Refuse("%v", err)
	}
	earlier, _ := image.AccessOverrides()
	if !c.Reset {
		o = earlier
	}
	own := b.localAccess(image)
	before := image.AccessPolicy(own, o)
	for _, user := range change.Removed {
		switch {
		case slices.Contains(change.Added, user):
			return o, adminapi.Refuse("super user %q cannot be both added and removed", user)
		case !slices.Contains(before.SuperUsers, user) && !slices.Contains(earlier.Removed, user):
			return o, adminapi.Refuse("%q is not a super user: 'chronik acl policy' lists them", user)
		}
	}
	o = o.With(change)
	if after := image.AccessPolicy(own, o); !c.Force && after.Enforced && !b.cfg.hasUsableSuperUser(image, &after) {
		return o, adminapi.Refuse("the change leaves no super user that can authenticate at this node: create one with 'chronik user create' and add it with --add-super-user, or use --force")
	}
	return o, nil
}

func switchOf(v *bool) metafsm.Switch {
	switch {
	case v == nil:
		return 0
	case *v:
		return metafsm.SwitchOn
	}
	return metafsm.SwitchOff
}

func boolOf(s metafsm.Switch) *bool {
	if s == 0 {
		return nil
	}
	return new(s == metafsm.SwitchOn)
}
