// Package root lists the commands and runs a command line.
package root

import (
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/acl"
	"chronik/cmd/chronik/internal/backup"
	"chronik/cmd/chronik/internal/bench"
	"chronik/cmd/chronik/internal/chaos"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/cluster"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/demo"
	"chronik/cmd/chronik/internal/doctor"
	"chronik/cmd/chronik/internal/dump"
	"chronik/cmd/chronik/internal/group"
	"chronik/cmd/chronik/internal/produce"
	"chronik/cmd/chronik/internal/profile"
	"chronik/cmd/chronik/internal/secure"
	"chronik/cmd/chronik/internal/sim"
	"chronik/cmd/chronik/internal/start"
	"chronik/cmd/chronik/internal/topic"
	"chronik/cmd/chronik/internal/txn"
	"chronik/cmd/chronik/internal/user"
	"chronik/cmd/chronik/internal/version"
)

// Command returns the root command.
func Command() *cobra.Command {
	root := &cobra.Command{
		Use:   "chronik",
		Short: "An event broker that any Kafka client can use",
		Long: `Chronik is an event broker that speaks the Kafka protocol: one binary, every
partition replicated by Raft and fsynced before it is acknowledged.

Exit codes: 0 success, 1 failure, 2 usage error, 74 storage failure of the node.`,
		Example: `  chronik start                                run a broker on 127.0.0.1:9092
  echo hello | chronik produce greetings       write a record
  chronik consume greetings --from-beginning   read it back`,
		Version:           strings.TrimPrefix(version.BuildVersion().String(), "chronik "), // cobra puts "chronik version " before it
		SilenceUsage:      true,
		SilenceErrors:     true,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
		Args:              cli.NoSubcommand,
		RunE:              cli.NeedSubcommand,
	}
	root.SetFlagErrorFunc(cli.FlagError)
	root.AddGroup(
		&cobra.Group{ID: cli.GroupNode, Title: "Node commands:"},
		&cobra.Group{ID: cli.GroupClient, Title: "Client commands (for any Kafka broker):"},
	)
	root.AddCommand(
		acl.Command(),
		backup.Command(),
		backup.RestoreCommand(),
		bench.Command(),
		chaos.Command(),
		cluster.Command(),
		consume.Command(),
		demo.Command(),
		doctor.Command(),
		dump.Command(),
		group.Command(),
		newMan(),
		produce.Command(),
		profile.Command(),
		secure.Command(),
		sim.Command(),
		start.Command(chaos.OwnProcess{}),
		topic.Command(),
		txn.Command(),
		user.Command(),
		version.Command(),
	)
	if runtime.GOOS == "windows" {
		clientsOnly(root)
	}
	cli.NormalizeAllFlags(root)
	cli.AcceptForeignFlags(root)
	root.SetUsageFunc(printUsage)
	return root
}
