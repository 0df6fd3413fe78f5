package root

import (
	"errors"

	"github.com/spf13/cobra"
)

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
