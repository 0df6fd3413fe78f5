// Package group implements "chronik group": it lists, describes, resets and deletes consumer
// groups.
package group

import (
	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
)

// Command returns the group command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "group", Short: "List, describe, reset and delete consumer groups", GroupID: cli.GroupClient,
		Example: `  chronik group list
  chronik group describe billing
  chronik group reset billing --topic orders --from-beginning`,
	}, newList(), newDescribe(), newReset(), newDelete())
}
