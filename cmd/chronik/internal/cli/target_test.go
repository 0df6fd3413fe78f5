package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/access"
)

// Goal: the address comes from the first source that names a cluster, and a file's credentials go
// only to its own cluster unless the command line combines the two.
func TestChooseTarget(t *testing.T) {
	var (
		brokers = access.Settings{access.Bootstrap: "f1:9092,f2"}
		both    = access.Settings{access.Bootstrap: "f1:9092", access.AdminServers: "f1:9700"}
		ownCA   = access.Settings{access.Bootstrap: "f1:9092", access.Protocol: "SSL", access.TrustFile: "ca.pem"}
		noAddr  = access.Settings{access.User: "alice"}
	)
	for _, c := range []struct {
		name           string
		api            api
		flag, variable string // the variable is NAME=VALUE without the prefix
		file           access.Settings
		origin         origin

		want, fails       string
		usesFile, guessed bool
	}{
		{name: "default", api: kafkaAPI, want: DefaultBootstrap},
		{name: "flag before variable", api: kafkaAPI, flag: "x", variable: "BOOTSTRAP=v", want: "x"},
		{name: "flag with a named file", api: kafkaAPI, flag: "x", file: brokers, origin: onCommandLine, want: "x", usesFile: true},
		{name: "named file before variable", api: kafkaAPI, variable: "BOOTSTRAP=v", file: brokers, origin: onCommandLine, want: "f1:9092,f2", usesFile: true},
		{name: "named file without address", api: kafkaAPI, variable: "BOOTSTRAP=v", file: noAddr, origin: onCommandLine, want: "v", usesFile: true},
		{name: "named file without brokers", api: kafkaAPI, variable: "BOOTSTRAP=v", file: access.Settings{access.AdminServers: "f1"}, origin: onCommandLine, fails: "has no bootstrap.servers"},
		{name: "variable with a file from the environment", api: kafkaAPI, variable: "BOOTSTRAP=v", file: brokers, origin: inEnvironment, want: "v", usesFile: true},
		{name: "one cluster in the environment", api: kafkaAPI, variable: "BOOTSTRAP=F2:9092", file: brokers, origin: inEnvironment, want: "F2:9092", usesFile: true},
		{name: "flag with a file from the environment", api: kafkaAPI, flag: "f1:19092", file: brokers, origin: inEnvironment, want: "f1:19092", usesFile: true},
		{name: "flag with a file that has a CA", api: kafkaAPI, flag: "x", file: ownCA, origin: inEnvironment, want: "x", usesFile: true},
		{name: "selected", api: kafkaAPI, file: both, origin: selected, want: "f1:9092", usesFile: true},
		{name: "flag before selected", api: kafkaAPI, flag: "x", file: ownCA, origin: selected, want: "x"},
		{name: "flag within selected", api: kafkaAPI, flag: "f2", file: brokers, origin: selected, want: "f2", usesFile: true},
		{name: "variable before selected", api: kafkaAPI, variable: "BOOTSTRAP=v", file: both, origin: selected, want: "v"},
		{name: "other API's variable before selected", api: adminAPI, variable: "BOOTSTRAP=v", file: both, origin: selected, want: DefaultAdmin},
		{name: "admin of a named file", api: adminAPI, variable: "ADMIN=v", file: both, origin: onCommandLine, want: "f1:9700", usesFile: true},
		{name: "admin on a broker's host", api: adminAPI, variable: "ADMIN=v", file: brokers, origin: onCommandLine, want: "f1:9644", usesFile: true, guessed: true},
		{name: "admin behind a CA", api: adminAPI, file: ownCA, origin: onCommandLine, want: DefaultAdmin, usesFile: true, guessed: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, name := range []string{"BOOTSTRAP", "ADMIN", "ADMIN_ADDR"} {
				t.Setenv(EnvPrefix+name, "")
			}
			if pairs, err := ParsePairs("", []string{c.variable}); err == nil {
				t.Setenv(EnvPrefix+pairs[0].Key, pairs[0].Value)
			}
			got, err := chooseTarget(c.api, c.flag, settingsFile{Settings: c.file, origin: c.origin})
			if c.fails != "" {
				require.ErrorContains(t, err, c.fails)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want, got.addresses)
			require.Equal(t, c.usesFile, got.file.Settings != nil)
			require.Equal(t, c.guessed, got.guessed)
		})
	}
}
