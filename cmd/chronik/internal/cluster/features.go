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
		Use: "features", Short: "Show or upgrade the cluster's feature level",
		Long: `Show the cluster's finalized feature level and the highest level that each node supports.
Nodes use a new format only after its level is finalized. Until then they can be upgraded
or downgraded one at a time.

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
			if f.JSON {
				return cli.PrintJSON(cmd.OutOrStdout(), levelsOf(c))
			}
			printLevels(cmd.OutOrStdout(), c)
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
		Use: "upgrade", Short: "Finalize the highest feature level that all nodes support",
		Long: `Finalize the highest feature level that all nodes support, including nodes that are down.
This cannot be undone: the cluster then rejects binaries that do not support the level.

` + changeHelp,
		Example: `  chronik cluster features upgrade --dry-run
  chronik cluster features upgrade`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.change(cmd, adminapi.Change{Action: adminapi.ActionUpgrade, DryRun: dryRun})
		},
	}
	f.Add(cmd, "print the result as JSON")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the steps without applying them")
	return cmd
}

// Levels is the JSON output of "cluster features".
type Levels struct {
	Level     uint32      `json:"level"`
	UpgradeTo uint32      `json:"upgrade_to"`
	Nodes     []NodeLevel `json:"nodes"`
}

// NodeLevel is the highest feature level that a node supports.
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

func printLevels(out io.Writer, c *adminapi.Cluster) {
	text.Fprintf(out, "level %d is finalized", c.Level)
	if c.UpgradeTo > c.Level {
		text.Fprintf(out, ", all nodes support %d: 'chronik cluster features upgrade' raises it", c.UpgradeTo)
	}
	text.Fprintf(out, "\n\n")
	w := cli.NewTable(out, "node", "name", "version", "supports up to")
	for i := range c.Nodes {
		n := &c.Nodes[i]
		w.AppendRow([]any{n.ID, nodeName(n), cli.OrNone(n.Version), n.MaxLevel})
	}
	w.Render()
}
