// Package root lists the commands and runs a command line.
package root

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/acl"
	"chronik/cmd/chronik/internal/backup"
	"chronik/cmd/chronik/internal/bench"
	"chronik/cmd/chronik/internal/chaos"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/cluster"
	"chronik/cmd/chronik/internal/config"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/demo"
	"chronik/cmd/chronik/internal/doctor"
	"chronik/cmd/chronik/internal/dump"
	"chronik/cmd/chronik/internal/group"
	"chronik/cmd/chronik/internal/produce"
	"chronik/cmd/chronik/internal/profile"
	"chronik/cmd/chronik/internal/quota"
	"chronik/cmd/chronik/internal/secure"
	"chronik/cmd/chronik/internal/sim"
	"chronik/cmd/chronik/internal/start"
	"chronik/cmd/chronik/internal/topic"
	"chronik/cmd/chronik/internal/txn"
	"chronik/cmd/chronik/internal/user"
	"chronik/cmd/chronik/internal/version"
	"chronik/cmd/chronik/internal/why"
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
		config.Command(),
		consume.Command(),
		demo.Command(),
		doctor.Command(),
		dump.Command(),
		group.Command(),
		newMan(),
		produce.Command(),
		profile.Command(),
		quota.Command(),
		secure.Command(),
		sim.Command(),
		start.Command(chaos.OwnProcess{}),
		topic.Command(),
		txn.Command(),
		user.Command(),
		version.Command(),
		why.Command(),
	)
	if runtime.GOOS == "windows" {
		clientsOnly(root)
	}
	cli.NormalizeAllFlags(root)
	cli.AcceptForeignFlags(root)
	root.SetUsageFunc(printUsage)
	return root
}

// Main runs the process's command line and exits.
func Main() {
	if len(os.Args) > 1 && os.Args[1] == "start" {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // SIGHUP reloads files; do not die of one during startup
		start.RelaxTimers()
		out, errOut := start.NewRelay(os.Stdout), start.NewRelay(os.Stderr)
		code := Run(context.Background(), os.Args[1:], os.Stdin, out, errOut)
		out.End()
		errOut.End()
		os.Exit(code)
	}
	os.Exit(Run(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// Run executes one command line and returns the process's exit code. An error
// is printed to errOut in one line.
func Run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	root := Command()
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errOut)
	var err error
	if cmd, rest, findErr := root.Find(args); findErr == nil {
		err = cli.CheckBoolArgs(cmd, rest)
	}
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if err != nil {
		fmt.Fprintf(errOut, "chronik: %s\n", cli.ErrorLine(err))
	}
	return cli.ExitCode(err)
}

// errNoNodes is the error of commands that run nodes, on systems that cannot.
var errNoNodes = errors.New("nodes run only on Linux and macOS, and this build has only the client commands; " +
	"install Chronik in WSL ('wsl --install' if there is none yet) and run the command there, " +
	"or run it as a container: docker run -p 9092:9092 chronik")

// clientsOnly disables the commands that run nodes or read their data.
func clientsOnly(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "start", "demo":
			cmd.DisableFlagParsing, cmd.Args = true, nil
			cmd.RunE = func(*cobra.Command, []string) error { return errNoNodes }
		case "backup", "bench", "chaos", "dump", "sim": // these need the storage layer
			root.RemoveCommand(cmd)
		case "doctor":
			for _, sub := range cmd.Commands() {
				if name := sub.Name(); name == "inspect" || name == "recover-shard" { // of a data directory
					cmd.RemoveCommand(sub)
				}
			}
		}
	}
}
