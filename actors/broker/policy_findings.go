package broker

import (
	"fmt"
	"slices"
	"strings"

	"chronik/actors/health/doctor"
	"chronik/actors/serve/conn"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

const anonymous = authz.UserType + conn.Anonymous

// accessWeaknesses returns the problems of the access policy.
func (b *Broker) accessWeaknesses() []doctor.Weakness {
	a := b.applied()
	if a.image == nil {
		return nil
	}
	return append(b.cfg.policyWeaknesses(a.image, &a.policy), flagWeaknesses(a.image, &a.policy)...)
}

func (c *Config) policyWeaknesses(image *metafsm.Image, p *authz.Policy) (out []doctor.Weakness) {
	if !p.Enforced {
		if o, _ := image.AccessOverrides(); !c.hasBundle() && (o.Enforce != metafsm.SwitchOff || !c.authenticatesAny()) {
			return nil
		}
		return []doctor.Weakness{{
			Subject: "ACL enforcement", Problem: "ACLs are not enforced: every client that can connect may do everything",
			Advice: "run 'chronik acl policy set --enforce --add-super-user User:NAME', or below feature level 4 restart a node with --super-users",
		}}
	}
	if !c.hasUsableSuperUser(image, p) {
		out = append(out, doctor.Weakness{
			Subject: "super users",
			Problem: fmt.Sprintf("no super user can authenticate (super users: %s)", listOrNone(p.SuperUsers)),
			Advice:  "restart a node with --super-users that names an existing user, or stop a node, run 'chronik acl recover' on its data directory and start it",
		})
	}
	if slices.Contains(p.SuperUsers, anonymous) {
		out = append(out, doctor.Weakness{
			Subject: "anonymous super user", Problem: anonymous + " is a super user: clients that do not authenticate may do everything",
			Advice: "remove it from --super-users, or run 'chronik acl policy set --remove-super-user " + anonymous + "'",
		})
	}
	if names := c.plaintextListeners(); p.PlaintextExempt && len(names) > 0 {
		list := strings.Join(names, ", ")
		out = append(out, doctor.Weakness{
			Subject: "migration listener " + list, Problem: "ACLs do not apply on migration listener " + list + ": its clients may do everything",
			Advice: "when its clients have moved, remove it from --listeners, or run 'chronik acl policy set --enforce' to treat them as " + anonymous,
		})
	}
	return out
}

// flagWeaknesses reports nodes whose flags differ from the cluster's policy. Nodes without flags
// agree with any policy.
func flagWeaknesses(image *metafsm.Image, p *authz.Policy) []doctor.Weakness {
	overrides, _ := image.AccessOverrides()
	var nodes []string
	for _, n := range image.Brokers() {
		f := n.AccessFlags()
		if !f.IsSet() {
			continue
		}
		extra := slices.ContainsFunc(f.SuperUsers, func(user string) bool { return !slices.Contains(p.SuperUsers, user) })
		missing := len(f.SuperUsers) > 0 && slices.ContainsFunc(p.SuperUsers, func(user string) bool {
			return !slices.Contains(f.SuperUsers, user) && !slices.Contains(overrides.Added, user)
		})
		if !p.Enforced || extra || missing || f.AllowIfNoACL && !p.AllowIfNoACL {
			nodes = append(nodes, fmt.Sprintf("node %s has super users %s and allow-everyone-if-no-acl-found=%t", n.Display(), listOrNone(f.SuperUsers), f.AllowIfNoACL))
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	return []doctor.Weakness{{
		Subject: "access flags",
		Problem: "the flags of some nodes disagree with the access policy that all nodes apply: " + strings.Join(nodes, "; "),
		Advice:  "compare them with 'chronik acl policy', then restart the nodes with matching --super-users and --allow-everyone-if-no-acl-found",
	}}
}

func listOrNone(principals []string) string {
	if len(principals) == 0 {
		return "none"
	}
	return strings.Join(principals, ";")
}

// hasUsableSuperUser reports whether any super user can authenticate at this node. The node cannot
// know which certificates and tokens were issued, so it counts every principal that one could name.
func (c *Config) hasUsableSuperUser(image *metafsm.Image, p *authz.Policy) bool {
	open := slices.ContainsFunc(c.Listeners, func(l Listener) bool { return !c.authenticatesOn(&l) })
	passwords := c.AdminAccess.Login || slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.usesSASL() })
	certificates := c.KafkaTLS.ClientCA != "" || c.AdminAccess.ClientCA != ""
	return slices.ContainsFunc(p.SuperUsers, func(principal string) bool {
		user := strings.TrimPrefix(principal, authz.UserType)
		if principal == anonymous {
			return open
		}
		return passwords && (image.Credential(user, scram.SHA256) != nil || image.Credential(user, scram.SHA512) != nil) ||
			certificates && (c.KafkaTLS.Principals != "" || strings.Contains(user, "=")) ||
			c.Login.OAuth.Enabled()
	})
}
