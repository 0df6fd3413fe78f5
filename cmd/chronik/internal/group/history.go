package group

import (
	"io"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

func newHistory() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "history GROUP", Short: "List the recent rebalances of a group with their reasons",
		Long: `List the last 100 changes that made a group rebalance, oldest first. The coordinator
keeps them in memory, so the list starts again when another node becomes the
coordinator. The command uses the admin API and works only with Chronik.

--json prints an object with group, type, state, members, coordinator, watched_since
and changes (time, reason, detail, member, instance_id, client_id, host, epoch, owned,
rebalance_seconds).`,
		Example: `  chronik group history billing
  chronik group history billing --json | jq -r '.changes[].reason' | sort | uniq -c`,
		Args: cli.OneArg("group"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var h adminapi.GroupHistory
			if err := f.Get(cmd.Context(), adminapi.GroupPath(args[0], "history"), &h); err != nil {
				return err
			}
			return cli.Print(cmd, f.JSON, h, func(out io.Writer) { printHistory(out, &h) })
		},
	}
	f.Add(cmd, "print one JSON object")
	return cmd
}

func printHistory(out io.Writer, h *adminapi.GroupHistory) {
	text.Fprintf(out, "%s\n", cli.GroupHeading(&h.GroupSummary))
	if len(h.Changes) == 0 {
		text.Fprintf(out, "no changes since then\n")
		return
	}
	w := cli.NewTable(out, "time", "epoch", "reason", "client", "host", "owned", "rebalance", "detail")
	for _, c := range h.Changes {
		var owned []string
		for _, t := range c.Owned {
			owned = append(owned, t.Topic+":"+cli.JoinInts(t.Partitions))
		}
		took := "in progress"
		if c.RebalanceSeconds != nil {
			took = time.Duration(*c.RebalanceSeconds * float64(time.Second)).Round(time.Millisecond).String()
		}
		w.AppendRow(table.Row{
			c.Time.Local().Format(time.DateTime), c.Epoch, c.Reason, cli.OrNone(c.ClientID), cli.OrNone(c.Host), cli.OrNone(strings.Join(owned, " ")), took, cli.OrNone(c.Detail),
		})
	}
	w.Render()
}
