package main

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
)

type groupDeleteFlags struct {
	clientFlags
	yesFlag
}

func newGroupDelete() *cobra.Command {
	var f groupDeleteFlags
	cmd := &cobra.Command{
		Use: "delete GROUP...", Short: "Delete groups and their committed offsets", Aliases: []string{"rm"},
		Long: `Delete consumer groups and their committed offsets; they must have no members. On
a terminal it asks first; elsewhere it needs --yes. Every group is tried, and
the exit code is 0 only if all are gone.

--json prints an object with deleted, an array of names.`,
		Example: `  chronik group delete billing
  chronik group delete billing audit --yes`,
		Args: args(cobra.MinimumNArgs(1)),
		RunE: f.run,
	}
	f.add(cmd, "print the deleted groups as JSON")
	f.addYes(cmd)
	return cmd
}

func (f *groupDeleteFlags) run(cmd *cobra.Command, names []string) error {
	what := strings.Join(names, ", ")
	if err := f.confirmDelete(cmd, what, what+" and all committed offsets"); err != nil {
		return err
	}
	return f.withAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		deleted := []string{}
		var errs []error
		for _, name := range names {
			_, err := reach(ctx, func() (kadm.DeleteGroupResponse, error) { return a.DeleteGroup(ctx, name) })
			if err != nil {
				errs = append(errs, groupError(name, denied(err, onGroup(toDelete, name))))
				continue
			}
			deleted = append(deleted, name)
		}
		return errors.Join(append(errs, f.printDeleted(cmd, "group", deleted))...)
	})
}
