package authz

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	topic    = kmsg.ACLResourceTypeTopic
	literal  = kmsg.ACLResourcePatternTypeLiteral
	prefixed = kmsg.ACLResourcePatternTypePrefixed
	allow    = kmsg.ACLPermissionTypeAllow
	deny     = kmsg.ACLPermissionTypeDeny
)

func rulesFrom(acls ...ACL) *Rules {
	var all []*ACL
	for i := range acls {
		all = append(all, &acls[i])
	}
	slices.SortFunc(all, (*ACL).Compare)
	return NewRules(slices.CompactFunc(all, func(a, b *ACL) bool { return *a == *b }))
}

// judge is Kafka's description of its decisions, word by word, over all ACLs.
func judge(acls []*ACL, super []string, open bool, user, host string, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	if slices.Contains(super, "User:"+user) {
		return true
	}
	covered, allowed := false, false
	for _, a := range acls {
		if a.Type != kind {
			continue
		}
		switch {
		case a.Pattern == literal && a.Name == name, a.Pattern == literal && a.Name == "*", a.Pattern == prefixed && strings.HasPrefix(name, a.Name):
			covered = true
		default:
			continue
		}
		if a.Principal != "User:"+user && a.Principal != "User:*" {
			continue
		}
		if strings.Contains(a.Host, "/") {
			_, hosts, _ := net.ParseCIDR(a.Host)
			if !hosts.Contains(net.ParseIP(host)) {
				continue
			}
		} else if a.Host != "*" && !net.ParseIP(a.Host).Equal(net.ParseIP(host)) {
			continue
		}
		hit := a.Operation == op || a.Operation == kmsg.ACLOperationAll
		if a.Permission == deny {
			if hit {
				return false
			}
			continue
		}
		switch a.Operation {
		case kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter:
			hit = hit || op == kmsg.ACLOperationDescribe
		case kmsg.ACLOperationAlterConfigs:
			hit = hit || op == kmsg.ACLOperationDescribeConfigs
		default:
		}
		allowed = allowed || hit
	}
	return allowed || !covered && open
}

// Goal: the index and the explanation decide as the simple judge does. Method: random ACLs and
// questions from few letters, hosts and users, so that all meet.
func TestDecisionsEqualANaiveJudge(t *testing.T) {
	t.Parallel()
	pick := func(rng *rand.Rand, all ...string) string { return all[rng.IntN(len(all))] }
	name := func(rng *rand.Rand) string {
		var b strings.Builder
		for range 1 + rng.IntN(4) {
			b.WriteString(pick(rng, "a", "a", "b", "b", "*"))
		}
		return b.String()
	}
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 7))
		var acls []ACL
		for range rng.IntN(30) {
			acls = append(acls, ACL{
				Type: topic + kmsg.ACLResourceType(rng.IntN(2)), Pattern: literal + kmsg.ACLResourcePatternType(rng.IntN(2)), Name: name(rng),
				Principal: pick(rng, "User:x", "User:y", "User:*", "Group:x"), Host: pick(rng, "*", "10.0.0.1", "10.0.0.0/8", "::1", "fd00::/8", "0:0:0:0:0:0:0:1", "host"),
				Operation:  kmsg.ACLOperationAll + kmsg.ACLOperation(rng.IntN(14)),
				Permission: []kmsg.ACLPermissionType{allow, allow, deny}[rng.IntN(3)],
			})
		}
		rules, super, open := rulesFrom(acls...), []string{"User:root"}, seed%2 == 0
		a, err := New(super, open)
		require.NoError(t, err)
		for range 100 {
			user, host, kind, name := pick(rng, "x", "y", "z", "root"), pick(rng, "10.0.0.1", "10.9.9.9", "192.0.2.1", "::1", "fd00::7"), topic+kmsg.ACLResourceType(rng.IntN(3)), name(rng)
			c := ClientOf(user, &net.TCPAddr{IP: net.ParseIP(host)})
			allowed := a.Allowed(rules, c, kind, name)
			for op := kmsg.ACLOperationRead; op <= TwoPhaseCommit; op++ {
				want := judge(rules.All(), super, open, user, host, op, kind, name)
				d := a.Explain(rules, c, op, kind, name)
				if want != allowed.Has(op) || want != d.Allowed || (d.Reason == Denied || d.Reason == AllowedBy) != (d.ACL != nil) {
					t.Fatalf("seed %d: %s from %s, %v on %v %s is %t, not %t and %+v\n%+v", seed, user, host, op, kind, name, want, allowed.Has(op), d, acls)
				}
			}
		}
	}
}

// Goal: a nil authorizer, as of a node without one, allows everything; super users have a type.
func TestAuthorizers(t *testing.T) {
	t.Parallel()
	var none *Authorizer
	require.True(t, none.Allowed(nil, Client{}, topic, "t").Has(kmsg.ACLOperationWrite))
	require.True(t, none.AllowsAny(nil, Client{}, kmsg.ACLOperationWrite, topic))
	for _, wrong := range []string{"admin", "User:", "Group:a", ""} {
		_, err := New([]string{wrong}, false)
		require.ErrorContains(t, err, "User:NAME")
	}
}

// Goal: who may write to some topic gets a producer id, unless denials cover all of them.
func TestAnyTopic(t *testing.T) {
	t.Parallel()
	rule := func(p kmsg.ACLPermissionType, pattern kmsg.ACLResourcePatternType, name string) ACL {
		return ACL{topic, pattern, name, "User:x", "*", kmsg.ACLOperationWrite, p}
	}
	a, err := New(nil, false)
	require.NoError(t, err)
	for _, c := range []struct {
		want bool
		acls []ACL
	}{
		{false, nil},
		{true, []ACL{rule(allow, literal, "a")}},
		{true, []ACL{rule(allow, literal, "*"), rule(deny, prefixed, "*"), rule(deny, prefixed, "a")}},
		{false, []ACL{rule(allow, literal, "*"), rule(deny, literal, "*")}},
		{false, []ACL{rule(allow, literal, "ab"), rule(deny, literal, "ab")}},
		{false, []ACL{rule(allow, literal, "ab"), rule(deny, prefixed, "a")}},
		{false, []ACL{rule(allow, prefixed, "ab"), rule(deny, prefixed, "ab")}},
		{true, []ACL{rule(allow, prefixed, "ab"), rule(deny, literal, "ab")}},
		{true, []ACL{rule(allow, prefixed, "ab"), rule(deny, prefixed, "abc")}},
		{false, []ACL{{topic, literal, "a", "User:y", "*", kmsg.ACLOperationWrite, allow}}},
		{false, []ACL{{topic, literal, "a", "User:x", "*", kmsg.ACLOperationRead, allow}}},
		{false, []ACL{{topic, literal, "a", "User:x", "10.0.0.2", kmsg.ACLOperationWrite, allow}}},
		{true, []ACL{{topic, literal, "a", "User:*", "10.0.0.1", kmsg.ACLOperationAll, allow}}},
	} {
		client := Client{User: "x", Host: netip.MustParseAddr("10.0.0.1")}
		require.Equal(t, c.want, a.AllowsAny(rulesFrom(c.acls...), client, kmsg.ACLOperationWrite, topic), "%+v", c.acls)
	}
}

// Goal: filters choose as Kafka's do.
func TestFilters(t *testing.T) {
	t.Parallel()
	a := ACL{topic, prefixed, "or", "User:x", "*", kmsg.ACLOperationRead, allow}
	any := Filter{Type: 1, Pattern: 1, Operation: 1, Permission: 1}
	with := func(change func(*Filter)) Filter { f := any; change(&f); return f }
	for want, all := range map[bool][]Filter{
		true: {
			any, with(func(f *Filter) { f.Name = new("or") }), with(func(f *Filter) { f.Pattern, f.Name = kmsg.ACLResourcePatternTypeMatch, new("orders") }),
			with(func(f *Filter) { f.Pattern = prefixed }), with(func(f *Filter) { f.Principal, f.Host = new("User:x"), new("*") }),
			with(func(f *Filter) { f.Operation, f.Permission = kmsg.ACLOperationRead, allow }),
		},
		false: {
			with(func(f *Filter) { f.Name = new("orders") }), with(func(f *Filter) { f.Pattern, f.Name = kmsg.ACLResourcePatternTypeMatch, new("o") }),
			with(func(f *Filter) { f.Pattern = literal }), with(func(f *Filter) { f.Principal = new("User:*") }), with(func(f *Filter) { f.Host = new("") }),
			with(func(f *Filter) { f.Operation = kmsg.ACLOperationAll }), with(func(f *Filter) { f.Permission = deny }), with(func(f *Filter) { f.Type = 3 }),
		},
	} {
		for _, f := range all {
			require.Empty(t, f.Problem())
			require.Equal(t, want, f.Matches(&a), "%+v", f)
		}
	}
	require.NotEmpty(t, new(Filter).Problem())
	wild := ACL{topic, literal, "*", "User:x", "*", kmsg.ACLOperationRead, allow}
	require.True(t, (&Filter{Type: topic, Pattern: kmsg.ACLResourcePatternTypeMatch, Name: new("t"), Operation: 1, Permission: 1}).Matches(&wild))
}

// Goal: what Kafka refuses to keep is refused.
func TestProblems(t *testing.T) {
	t.Parallel()
	good := ACL{topic, literal, "t", "User:x", "*", kmsg.ACLOperationRead, allow}
	require.Empty(t, good.Problem())
	for _, change := range []func(*ACL){
		func(a *ACL) { a.Type = 1 }, func(a *ACL) { a.Type = 8 }, func(a *ACL) { a.Pattern = 2 }, func(a *ACL) { a.Pattern = 5 },
		func(a *ACL) { a.Name = "" }, func(a *ACL) { a.Type = kmsg.ACLResourceTypeCluster }, func(a *ACL) { a.Principal = "x" },
		func(a *ACL) { a.Host = "" }, func(a *ACL) { a.Host = "10.0.0.0/33" }, func(a *ACL) { a.Operation = 1 }, func(a *ACL) { a.Operation = 16 },
		func(a *ACL) { a.Permission = 1 }, func(a *ACL) { a.Name = strings.Repeat("x", maxTextBytes+1) },
	} {
		bad := good
		change(&bad)
		require.NotEmpty(t, bad.Problem(), "%+v", bad)
	}
}

// many returns a hundred thousand ACLs: of many users for few topics, and of few for many.
func many() *Rules {
	var acls []ACL
	for i := range 50_000 {
		acls = append(acls,
			ACL{topic, prefixed, fmt.Sprintf("team%d.", i%500), fmt.Sprintf("User:u%d", i), "*", kmsg.ACLOperationAll, allow},
			ACL{topic, literal, fmt.Sprintf("topic%d", i), fmt.Sprintf("User:u%d", i%10), "10.0.0.0/8", kmsg.ACLOperationRead, allow})
	}
	return rulesFrom(acls...)
}

func TestDecisionsDoNotAllocate(t *testing.T) {
	rules, c := many(), Client{User: "u7", Host: netip.MustParseAddr("10.0.0.1")}
	a, err := New([]string{"User:admin"}, false)
	require.NoError(t, err)
	require.True(t, a.Allowed(rules, c, topic, "team7.orders").Has(kmsg.ACLOperationWrite))
	require.Zero(t, testing.AllocsPerRun(100, func() { a.Allowed(rules, c, topic, "team7.orders") }))
}

func BenchmarkAllowed(b *testing.B) {
	rules, c := many(), Client{User: "u7", Host: netip.MustParseAddr("10.0.0.1")}
	a, err := New([]string{"User:admin"}, false)
	require.NoError(b, err)
	a.Allowed(rules, c, topic, "t")
	for _, name := range []string{"team7.orders", "topic7", "other"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				a.Allowed(rules, c, topic, name)
			}
		})
	}
}

func BenchmarkIndex(b *testing.B) {
	all := many().All()
	b.ReportAllocs()
	for b.Loop() {
		NewRules(all).index()
	}
}
