package root

import (
	"errors"

	"github.com/spf13/cobra"
)

// errNoNodes is what commands say that run nodes, on a system where none does.
var errNoNodes = errors.New("nodes run on Linux and macOS, here only the commands that ask them; " +
	"install Chronik in WSL ('wsl --install' if there is none yet) and type the same there, " +
	"or run it as a container: docker run -p 9092:9092 chronik")

// clientsOnly leaves the commands that ask brokers and nodes.
func clientsOnly(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "start", "demo":
			cmd.DisableFlagParsing, cmd.Args = true, nil
			cmd.RunE = func(*cobra.Command, []string) error { return errNoNodes }
		case "backup", "bench", "chaos", "dump", "sim": // which need what a node's storage does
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
