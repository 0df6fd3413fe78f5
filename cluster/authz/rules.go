package authz

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Rules is an immutable snapshot of a cluster's ACLs. Results can be cached for as long as the
// pointer is the same.
type Rules struct {
	all []*ACL
	// The index is built on first use, because many nodes never need it.
	once  sync.Once
	types [kmsg.ACLResourceTypeUser + 1]patterns
}

// NewRules returns the rules for a list of ACLs, which must be sorted by [ACL.Compare], free of
// duplicates and never modified afterwards.
func NewRules(sorted []*ACL) *Rules { return &Rules{all: sorted} }

// All returns the ACLs, sorted.
func (r *Rules) All() []*ACL {
	if r == nil {
		return nil
	}
	return r.all
}

// With returns the rules after adding and then removing ACLs, or r itself if nothing changes.
// Adding an existing ACL or removing a missing one has no effect.
func (r *Rules) With(add, remove []ACL) *Rules {
	all := edit(edit(r.All(), add, true), remove, false)
	if len(all) == len(r.All()) && slices.Equal(all, r.All()) {
		return r
	}
	return NewRules(all)
}

// edit returns the sorted list with others added or removed.
func edit(all []*ACL, others []ACL, add bool) []*ACL {
	if len(others) == 0 {
		return all
	}
	sorted := make([]*ACL, len(others))
	for i := range others {
		sorted[i] = new(others[i])
	}
	slices.SortFunc(sorted, (*ACL).Compare)
	sorted = slices.CompactFunc(sorted, func(a, b *ACL) bool { return *a == *b })
	out := make([]*ACL, 0, len(all)+len(sorted))
	for _, a := range sorted {
		at, found := slices.BinarySearchFunc(all, a, (*ACL).Compare)
		if found == add {
			continue
		}
		out = append(out, all[:at]...)
		if all = all[at:]; add {
			out = append(out, a)
		} else {
			all = all[1:]
		}
	}
	return append(out, all...)
}

// patterns are the ACLs for one type of resource.
type patterns struct {
	literal  map[string][]rule
	wildcard []rule
	prefixes []prefix // sorted by text
}

// prefix is a prefixed resource pattern.
type prefix struct {
	text string
	// parent is the index of the longest other prefix that this one begins with, -1 if
	// there is none.
	parent int
	rules  []rule
}

// rule is a parsed ACL of a user. The rules of one pattern are sorted by user.
type rule struct {
	user       string // * matches every user
	hosts      netip.Prefix
	anyHost    bool
	operations Operations
	deny       bool
}

func (r *Rules) index() {
	for at := 0; at < len(r.all); {
		first := r.all[at]
		end := at + 1
		for end < len(r.all) && r.all[end].Type == first.Type && r.all[end].Name == first.Name && r.all[end].Pattern == first.Pattern {
			end++
		}
		r.types[first.Type].add(first, rulesOf(r.all[at:end]))
		at = end
	}
}

func (p *patterns) add(a *ACL, rules []rule) {
	switch {
	case a.Pattern == kmsg.ACLResourcePatternTypePrefixed:
		parent := len(p.prefixes) - 1
		for parent >= 0 && !strings.HasPrefix(a.Name, p.prefixes[parent].text) {
			parent = p.prefixes[parent].parent
		}
		p.prefixes = append(p.prefixes, prefix{a.Name, parent, rules})
	case a.Name == Wildcard:
		p.wildcard = rules
	default:
		if p.literal == nil {
			p.literal = make(map[string][]rule)
		}
		p.literal[a.Name] = rules
	}
}

// rulesOf returns the rules of one pattern, never nil. An ACL whose principal is not a user or
// whose host is not an address matches no client, but the resource still counts as having an ACL.
func rulesOf(acls []*ACL) []rule {
	rules := make([]rule, 0, len(acls))
	for _, a := range acls {
		user, isUser := strings.CutPrefix(a.Principal, UserType)
		hosts, isAddress := hostsOf(a.Host)
		if isUser && (isAddress || a.Host == Wildcard) {
			rules = append(rules, rule{user, hosts, a.Host == Wildcard, a.granted(), a.Permission == kmsg.ACLPermissionTypeDeny})
		}
	}
	slices.SortStableFunc(rules, func(a, b rule) int { return strings.Compare(a.user, b.user) })
	return rules
}

// hostsOf returns the addresses that an ACL's host stands for.
func hostsOf(host string) (netip.Prefix, bool) {
	if hosts, err := netip.ParsePrefix(host); err == nil {
		return hosts, true
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return netip.Prefix{}, false
	}
	addr = addr.Unmap().WithZone("")
	return netip.PrefixFrom(addr, addr.BitLen()), true
}

// verdict is the result of the rules of a resource for one client.
type verdict struct {
	allow, deny Operations
	covered     bool // the resource has rules, possibly only for other users
}

func (r *Rules) judge(c Client, kind kmsg.ACLResourceType, name string) (v verdict) {
	if r == nil || len(r.all) == 0 {
		return v
	}
	r.once.Do(r.index)
	p := &r.types[kind]
	v.apply(c, p.wildcard)
	v.apply(c, p.literal[name])
	// The last prefix that sorts at or before the name is either the name's longest prefix or
	// extends all of its prefixes, because every string between a prefix and the name starts with
	// that prefix. Its parent chain therefore contains every match.
	at, found := slices.BinarySearchFunc(p.prefixes, name, func(p prefix, name string) int { return strings.Compare(p.text, name) })
	if !found {
		at--
	}
	for ; at >= 0; at = p.prefixes[at].parent {
		if strings.HasPrefix(name, p.prefixes[at].text) {
			v.apply(c, p.prefixes[at].rules)
		}
	}
	return v
}

func (v *verdict) apply(c Client, rules []rule) {
	if rules == nil {
		return
	}
	v.covered = true
	v.applyOf(c, rules, Wildcard)
	if c.User != Wildcard {
		v.applyOf(c, rules, c.User)
	}
}

func (v *verdict) applyOf(c Client, rules []rule, user string) {
	at, _ := slices.BinarySearchFunc(rules, user, func(r rule, user string) int { return cmp.Compare(r.user, user) })
	for ; at < len(rules) && rules[at].user == user; at++ {
		switch r := &rules[at]; {
		case !r.anyHost && !r.hosts.Contains(c.Host):
		case r.deny:
			v.deny |= r.operations
		default:
			v.allow |= r.operations
		}
	}
}
