// Package group implements "chronik group": it lists, describes, resets and deletes consumer
// groups.
package group

import (
	"context"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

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

// Info is a group in JSON output.
type Info struct {
	Group        string `json:"group"`
	State        string `json:"state"`
	ProtocolType string `json:"protocol_type"`
	Coordinator  int32  `json:"coordinator"`
}

func newList() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List consumer groups", Aliases: []string{"ls"},
		Long: `List consumer groups by name.

--json prints an array of objects with group, state, protocol_type, coordinator
(the id of the broker that coordinates the group).`,
		Example: `  chronik group list
  chronik group list --json | jq -r '.[] | select(.state == "Empty") | .group'`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
				return listGroups(ctx, cmd, a, f.JSON)
			})
		},
	}
	f.Add(cmd, "print the groups as JSON")
	return cmd
}

func listGroups(ctx context.Context, cmd *cobra.Command, a *kadm.Client, asJSON bool) error {
	groups, err := cli.RetryDial(ctx, func() (kadm.ListedGroups, error) { return a.ListGroups(ctx) })
	if err != nil {
		return cli.KafkaError(err, "")
	}
	infos := []Info{}
	for _, g := range groups.Sorted() {
		infos = append(infos, Info{g.Group, g.State, g.ProtocolType, g.Coordinator})
	}
	return cli.PrintList(cmd, asJSON, infos, []string{"group", "state", "type", "coordinator"}, func(g Info) table.Row {
		return table.Row{g.Group, g.State, g.ProtocolType, g.Coordinator}
	})
}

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
