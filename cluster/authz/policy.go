package authz

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Policy is how a cluster applies its ACLs. The zero value allows everything.
type Policy struct {
	// Enforced makes every principal but the super users need ACLs.
	Enforced bool
	// SuperUsers are sorted principals, such as User:admin, that may do everything.
	SuperUsers []string
	// AllowIfNoACL is Kafka's allow.everyone.if.no.acl.found.
	AllowIfNoACL bool
	// PlaintextExempt leaves PLAINTEXT listeners unrestricted during a migration.
	PlaintextExempt bool
}

// Equal reports whether two policies are the same.
func (p *Policy) Equal(o *Policy) bool {
	return p.Enforced == o.Enforced && p.AllowIfNoACL == o.AllowIfNoACL && p.PlaintextExempt == o.PlaintextExempt &&
		slices.Equal(p.SuperUsers, o.SuperUsers)
}

// Authorizer returns the authorizer that applies the policy, or nil if ACLs are not enforced.
func (p *Policy) Authorizer() *Authorizer {
	if !p.Enforced {
		return nil
	}
	a := &Authorizer{policy: *p}
	for _, principal := range p.SuperUsers {
		if user, ok := strings.CutPrefix(principal, UserType); ok {
			a.super = append(a.super, user)
		}
	}
	slices.Sort(a.super)
	return a
}

// Policy returns the policy that the authorizer applies. The caller must not modify it.
func (a *Authorizer) Policy() Policy {
	if a == nil {
		return Policy{}
	}
	return a.policy
}

// ExemptsPlaintext reports whether clients of PLAINTEXT listeners need no ACLs.
func (a *Authorizer) ExemptsPlaintext() bool { return a == nil || a.policy.PlaintextExempt }

// SuperUsers validates principals and returns them trimmed, sorted and without duplicates.
func SuperUsers(principals []string) ([]string, error) {
	var all []string
	for _, principal := range principals {
		principal = strings.TrimSpace(principal)
		user, ok := strings.CutPrefix(principal, UserType)
		switch {
		case len(principal) > maxTextBytes:
			return nil, fmt.Errorf("a super user's name is longer than the limit of %d bytes", maxTextBytes)
		case !ok || user == "" || strings.ContainsFunc(user, unicode.IsControl):
			return nil, fmt.Errorf("super user %q is not of the form User:NAME", principal)
		}
		all = append(all, principal)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
