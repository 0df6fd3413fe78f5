package root

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/start"
)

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
