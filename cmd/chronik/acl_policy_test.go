package main

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
)

// Goal: --super-users names any certificate subject, and still reads the forms of other lists.
func TestSuperUsersFlag(t *testing.T) {
	t.Parallel()
	two := []string{"User:a", "User:b"}
	for given, want := range map[string][]string{
		"": nil, "User:a;User:b": two, "User:a, User:b;": two, "User:a User:b": two, "User:a\nUser:b\n": two,
		`"User:a","User:b"`: two, `'User:a' 'User:b'`: two, `"User:a;User:b"`: two,
		"User:CN=ops,O=Acme Corp;User:b": {"User:CN=ops,O=Acme Corp", "User:b"},
		"User:CN=ops, O=Acme":            {"User:CN=ops,O=Acme"},
		`User:CN=Doe\, Jo,O=A\;B,User:b`: {`User:CN=Doe\, Jo,O=A\;B`, "User:b"},
		`User:CN=Jo \"J\" O'Neil,O=Acme`: {`User:CN=Jo \"J\" O'Neil,O=Acme`},
	} {
		var s settings
		flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
		s.add(flags)
		typedFlags(flags)
		require.NoError(t, flags.Set("super-users", given), given)
		require.Equal(t, want, broker.ParseSuperUsers(s.superUsers), given)
	}
}

// Goal: 'acl add' rejects a host that no client's address can match.
func TestACLHosts(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"*", "10.1.2.3", "10.0.0.0/8", "::1", "0:0:0:0:0:0:0:1", "fd00::/8", "::ffff:10.1.2.3"} {
		require.NoError(t, checkACLHost(host), host)
	}
	for _, host := range []string{"", "localhost", "10.1.*", "*.example.com", "10.1.2.3:9092", "[::1]", "10.0.0.0/33", "::ffff:10.0.0.0/104"} {
		require.ErrorContains(t, checkACLHost(host), "never matches", host)
	}
}
