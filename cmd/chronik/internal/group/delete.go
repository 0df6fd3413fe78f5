package group

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

func newDelete() *cobra.Command {
	return cli.DeleteCommand("group", "%s and all committed offsets", deleteGroups, &cobra.Command{
		Use: "delete GROUP...", Short: "Delete groups and their committed offsets",
		Long: `Delete consumer groups and their committed offsets. The groups must have no members.
The command asks for confirmation on a terminal, and requires --yes otherwise. It tries
every group; the exit code is 0 only if all were deleted.

--json prints an object with deleted, an array of names.`,
		Example: `  chronik group delete billing
  chronik group delete billing audit --yes`,
	})
}

func deleteGroups(ctx context.Context, a *kadm.Client, names []string, outcome func(string, error)) error {
	for _, name := range names {
		_, err := cli.RetryDial(ctx, func() (kadm.DeleteGroupResponse, error) { return a.DeleteGroup(ctx, name) })
		if err != nil {
			err = cli.GroupError(name, cli.Denied(err, cli.OnGroup(cli.ToDelete, name)))
		}
		outcome(name, err)
	}
	return nil
}
