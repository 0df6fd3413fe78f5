package group

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

type deleteFlags struct {
	cli.ClientFlags
	cli.YesFlag
}

func newDelete() *cobra.Command {
	var f deleteFlags
	cmd := &cobra.Command{
		Use: "delete GROUP...", Short: "Delete groups and their committed offsets", Aliases: []string{"rm"},
		Long: `Delete consumer groups and their committed offsets. The groups must have no members.
The command asks for confirmation on a terminal, and requires --yes otherwise. It tries
every group; the exit code is 0 only if all were deleted.

--json prints an object with deleted, an array of names.`,
		Example: `  chronik group delete billing
  chronik group delete billing audit --yes`,
		Args: cli.SomeArgs("group name"),
		RunE: f.run,
	}
	f.Add(cmd, "print the deleted groups as JSON")
	f.AddYes(cmd)
	return cmd
}

func (f *deleteFlags) run(cmd *cobra.Command, names []string) error {
	what := strings.Join(names, ", ")
	if err := f.ConfirmDelete(cmd, what, what+" and all committed offsets"); err != nil {
		return err
	}
	return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		deleted := []string{}
		var errs []error
		for _, name := range names {
			_, err := cli.RetryDial(ctx, func() (kadm.DeleteGroupResponse, error) { return a.DeleteGroup(ctx, name) })
			if err != nil {
				errs = append(errs, cli.GroupError(name, cli.Denied(err, cli.OnGroup(cli.ToDelete, name))))
				continue
			}
			deleted = append(deleted, name)
		}
		return errors.Join(append(errs, f.PrintDeleted(cmd, "group", deleted))...)
	})
}
