// Package version implements "chronik version".
package version

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
)

// Info is what version --json prints.
type Info struct {
	Version  string `json:"version"`
	Commit   string `json:"commit"`   // empty if built outside a repository
	Modified bool   `json:"modified"` // built with changes that are not committed
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// Command returns the version command.
func Command() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version", GroupID: cli.GroupNode,
		Long: `Print the version, commit, Go release and platform of this binary.

--json prints an object with version, commit, modified, go, platform.`,
		Example: `  chronik version
  chronik version --json | jq -r .commit`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := BuildVersion()
			return cli.Printf(cmd, asJSON, v, "%s\n", v.String())
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the version as JSON")
	return cmd
}

// BuildVersion returns the version of this binary.
func BuildVersion() Info {
	v := Info{Version: cli.Version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Commit = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	return v
}

// String returns the version in one line.
func (v Info) String() string {
	commit := v.Commit
	if commit == "" {
		commit = "unknown commit"
	} else {
		commit = "commit " + commit[:min(12, len(commit))]
	}
	if v.Modified {
		commit += " with changes"
	}
	return fmt.Sprintf("chronik %s (%s, %s, %s)", v.Version, commit, v.Go, v.Platform)
}
