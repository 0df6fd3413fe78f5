// Package group implements "chronik group": it lists, describes, resets and deletes consumer
// groups.
package group

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
)

// Command returns the group command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "group", Short: "List, describe, reset and delete consumer groups", GroupID: cli.GroupClient,
		Example: `  chronik group list
  chronik group describe billing
  chronik group reset billing --topic orders --from-beginning`,
	}, newList(), newDescribe(), newHistory(), newReset(), newDelete())
}

// The group types, named as the values of the consumer setting group.protocol.
const (
	typeClassic  = "classic"
	typeConsumer = "consumer"
)

// Info is a group in JSON output.
type Info struct {
	Group        string `json:"group"`
	State        string `json:"state"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocol_type"`
	Coordinator  int32  `json:"coordinator"`
}

func newList() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List consumer groups", Aliases: []string{"ls"},
		Long: `List consumer groups by name. TYPE is the protocol type of the members, such as
consumer or connect. GROUP PROTOCOL is classic or consumer (KIP-848), as in the
client setting group.protocol.

--json prints an array of objects with group, state, protocol_type, coordinator
(the id of the broker that coordinates the group) and type (the group protocol).`,
		Example: `  chronik group list
  chronik group list --json | jq -r '.[] | select(.state == "Empty") | .group'`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
				infos, err := cli.RetryDial(ctx, func() ([]Info, error) { return listGroups(ctx, c) })
				if err != nil {
					return cli.KafkaError(err, "")
				}
				return cli.PrintList(cmd, f.JSON, infos, []string{"group", "state", "type", "coordinator", "group protocol"}, func(g Info) table.Row {
					return table.Row{g.Group, g.State, g.ProtocolType, g.Coordinator, g.Type}
				})
			})
		},
	}
	f.Add(cmd, "print the groups as JSON")
	return cmd
}

// listGroups sends its own request, because kadm omits the group type.
func listGroups(ctx context.Context, c *kgo.Client) ([]Info, error) {
	infos := []Info{}
	for _, shard := range c.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return nil, err
		}
		for _, g := range resp.Groups {
			infos = append(infos, Info{g.Group, g.GroupState, cmp.Or(strings.ToLower(g.GroupType), typeClassic), g.ProtocolType, shard.Meta.NodeID})
		}
	}
	slices.SortFunc(infos, func(a, b Info) int { return cmp.Compare(a.Group, b.Group) })
	// Two nodes may list a group while its coordinator moves.
	return slices.CompactFunc(infos, func(a, b Info) bool { return a.Group == b.Group }), nil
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
