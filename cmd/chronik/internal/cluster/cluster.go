// Package cluster implements "chronik cluster": status, membership changes and upgrades through
// the admin API.
package cluster

import (
	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
)

// clusterFlags are the flags that all cluster commands have.
type clusterFlags struct{ cli.AdminFlags }

// Command returns the cluster command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "Inspect a cluster, and drain, remove or rebalance its nodes", GroupID: cli.GroupNode,
		Example: `  chronik cluster status
  chronik cluster rebalance --dry-run
  chronik cluster remove 3`,
		Args: cli.NoSubcommand, RunE: cli.NeedSubcommand,
	}
	cmd.AddCommand(newClusterStatus(), newClusterCanStop(), newClusterTransfer(), newClusterDrain(), newClusterUndrain(), newClusterRemove(), newClusterRebalance(), newClusterCompare(), newClusterFeatures())
	return cmd
}
