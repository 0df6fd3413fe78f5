// Command chronik is the Chronik broker and its command line.
//
// Each command is a package under internal/; internal/root lists them and internal/cli holds the
// flags, clients and output that they share.
//
// Results go to stdout, as JSON with --json. Progress, summaries and errors go to stderr. The exit
// codes are 0 (success), 1 (failure), 2 (usage error) and 74 (storage failure of the node).
package main

import (
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/root"
)

// version overrides the version. Release builds set it with -ldflags "-X main.version=".
var version string

func main() {
	if version != "" {
		cli.Version = version
	}
	root.Main()
}
