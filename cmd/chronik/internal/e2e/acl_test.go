package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/acl"
	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/tier"
)

// Goal: rules are made, listed, explained and removed as the manual says, and hold for other
// commands. Method: a node that gets its super user first, and then is started again with ACLs.
func TestACLCommands(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	listeners := []string{"--listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"}
	password := writeText(t, "secret")
	n := startNode(t, dir, listeners...)
	n.chronik(t, "", "acl", "list").fails(t, cli.ExitFailure, "--super-users")
	for _, user := range []string{"admin", "bob"} {
		n.chronik(t, "", "user", "create", user, "--password-file", password).ok(t)
	}
	n.stop(t)

	n = startNode(t, dir, append(listeners, "--super-users", "User:admin")...)
	as := func(user string, args ...string) []string {
		return append(args, "--bootstrap", n.Fact("kafka.SASL_PLAINTEXT"), "--sasl-user", user, "--sasl-password-file", password)
	}
	admin := func(args ...string) []string { return as("admin", args...) }
	n.chronik(t, "a\n", admin("produce", "orders-eu")...).ok(t)
	n.chronik(t, "", "acl", "list").fails(t, cli.ExitFailure, "CLUSTER_AUTHORIZATION_FAILED")
	n.chronik(t, "", as("bob", "consume", "orders-eu", "--until-end")...).fails(t, cli.ExitFailure, "TOPIC_AUTHORIZATION_FAILED")

	require.Contains(t, n.chronik(t, "", admin("acl", "explain", "bob", "read", "topic:orders-eu")...).ok(t).out,
		"denied: there is no ACL for topic:orders-eu\nTo allow it: chronik acl add bob read topic:orders-eu\n")
	require.Equal(t, "added: allow User:bob read topic:orders*\nadded: allow User:bob read group:billing\n",
		n.chronik(t, "", admin("acl", "add", "bob", "read", "topic:orders*", "group:billing")...).ok(t).out)
	require.Equal(t, "a\n", n.chronik(t, "", as("bob", "consume", "orders-eu", "--until-end", "--from-beginning")...).ok(t).out)
	require.Equal(t, "allowed: by the ACL: allow User:bob read topic:orders*\n",
		n.chronik(t, "", admin("acl", "explain", "bob", "describe", "topic:orders-eu")...).ok(t).out)
	require.Contains(t, n.chronik(t, "", admin("acl", "explain", "admin", "alter", "cluster")...).ok(t).out, "admin is a super user")
	n.chronik(t, "", admin("acl", "add", "*", "read", "topic:orders-eu", "--deny", "--host", "127.0.0.0/8")...).ok(t)
	d := into[acl.DecisionInfo](t, n.chronik(t, "", admin("acl", "explain", "bob", "read", "topic:orders-eu", "--host", "127.0.0.1", "--json")...))
	require.Equal(t, acl.DecisionInfo{Allowed: false, Reason: "by the ACL: deny User:* read topic:orders-eu from 127.0.0.0/8", Rule: &acl.Info{Principal: "User:*", Permission: "deny", Operation: "read", Resource: "topic:orders-eu", Host: "127.0.0.0/8"}}, d)

	require.Len(t, into[[]acl.Info](t, n.chronik(t, "", admin("acl", "list", "--json")...)), 3)
	require.Len(t, into[[]acl.Info](t, n.chronik(t, "", admin("acl", "list", "bob", "--json")...)), 2)
	require.Len(t, into[[]acl.Info](t, n.chronik(t, "", admin("acl", "list", "--resource", "topic:orders-eu", "--json")...)), 2)
	n.chronik(t, "", admin("acl", "remove", "bob", "write", "topic:orders*")...).fails(t, cli.ExitFailure, "no ACL matches")
	n.chronik(t, "", admin("acl", "remove", "*", "read", "topic:orders-eu", "--deny")...).ok(t)
	n.chronik(t, "", admin("acl", "remove", "bob")...).fails(t, cli.ExitUsage, "needs --yes")
	require.Len(t, into[[]acl.Info](t, n.chronik(t, "", admin("acl", "remove", "bob", "--yes", "--json")...)), 2)
	require.Empty(t, into[[]acl.Info](t, n.chronik(t, "", admin("acl", "list", "--json")...)))
	require.Contains(t, n.log.String(), "ANONYMOUS")
}
