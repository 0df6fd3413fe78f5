package cluster

import (
	"io"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

func newClusterFeatures() *cobra.Command {
	var f clusterFlags
	cmd := &cobra.Command{
		Use: "features", Short: "Show which level of its formats a cluster uses, and raise it",
		Long: `Show the level of the formats that the cluster has finalized, and which levels the
programs of its nodes support. A newer program writes what older ones cannot read
only after the level that has it was finalized, so that nodes can be replaced by
newer programs one after the other, and back.

--json prints an object with level, upgrade_to (the highest level that all nodes
support) and nodes (id, name, version, max_level).`,
		Example: `  chronik cluster features
  chronik cluster features upgrade --dry-run`,
		Args: cli.NoSubcommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := f.status(cmd.Context())
			if err != nil {
				return err
			}
			l := levelsOf(c)
			if f.JSON {
				return cli.PrintJSON(cmd.OutOrStdout(), l)
			}
			l.print(cmd.OutOrStdout())
			return nil
		},
	}
	f.Add(cmd, "print the levels as JSON")
	cmd.AddCommand(newFeaturesUpgrade())
	return cmd
}

func newFeaturesUpgrade() *cobra.Command {
	var f clusterFlags
	var dryRun bool
	cmd := &cobra.Command{
		Use: "upgrade", Short: "Finalize the highest level that all nodes support",
		Long: `Finalize the highest level that the programs of all nodes support, also of those
that are away. There is no way back: programs that support less are refused from
then on.

` + changeHelp,
		Example: `  chronik cluster features upgrade --dry-run
  chronik cluster features upgrade`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionUpgrade, DryRun: dryRun})
		},
	}
	f.Add(cmd, "print the outcome as JSON")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print what would be done, and do nothing")
	return cmd
}

// Levels are what a cluster uses and what its nodes support.
type Levels struct {
	Level     uint32      `json:"level"`
	UpgradeTo uint32      `json:"upgrade_to"`
	Nodes     []NodeLevel `json:"nodes"`
}

type NodeLevel struct {
	ID       int32  `json:"id"`
	Name     string `json:"name"`
	Version  string `json:"version"`
	MaxLevel uint32 `json:"max_level"`
}

func levelsOf(c *adminapi.Cluster) Levels {
	l := Levels{Level: c.Level, UpgradeTo: c.UpgradeTo, Nodes: []NodeLevel{}}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		l.Nodes = append(l.Nodes, NodeLevel{ID: n.ID, Name: n.Name, Version: n.Version, MaxLevel: n.MaxLevel})
	}
	return l
}

func (l *Levels) print(out io.Writer) {
	text.Fprintf(out, "level %d is finalized", l.Level)
	if l.UpgradeTo > l.Level {
		text.Fprintf(out, ", all nodes support %d: 'chronik cluster features upgrade' raises it", l.UpgradeTo)
	}
	text.Fprintf(out, "\n\n")
	w := cli.NewTable(out, "node", "name", "version", "supports up to")
	for _, n := range l.Nodes {
		w.AppendRow([]any{n.ID, n.Name, cli.OrNone(n.Version), n.MaxLevel})
	}
	w.Render()
}
