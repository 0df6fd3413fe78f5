// Package why implements "chronik why": it explains why a consumer group makes no progress.
package why

import (
	"io"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

// rowsMax bounds the partitions in the text output.
const rowsMax = 10

// Command returns the why command.
func Command() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "why GROUP", Short: "Explain why a consumer group makes no progress", GroupID: cli.GroupNode,
		Long: `Explain why a consumer group makes no progress. The command lists causes, the most
likely one first, each with its evidence and the next step: a missing ACL, records
deleted before they were read, an open transaction, a quota, a suspected poison record,
a rebalance storm, a partition without an owner, or a hot key.

A healthy group gets no cause. Most causes appear once records have waited for 30 s.
The exit code is 0 whether or not a cause is found.

--json prints an object with group, type, state, members, coordinator, watched_since,
lag, causes (kind, certainty, summary, evidence, next_step, topics), partitions (topic,
partition, committed, end, lag, stalled_seconds, owner) and notes.`,
		Example: `  chronik why billing
  chronik why billing --json | jq -r '.causes[0].kind'`,
		Args: cli.OneArg("group"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var d adminapi.GroupDiagnosis
			if err := f.Get(cmd.Context(), adminapi.GroupPath(args[0], "why"), &d); err != nil {
				return err
			}
			return cli.Print(cmd, f.JSON, d, func(out io.Writer) { printDiagnosis(out, &d) })
		},
	}
	f.Add(cmd, "print one JSON object")
	return cmd
}

func printDiagnosis(out io.Writer, d *adminapi.GroupDiagnosis) {
	if d.Type == "" {
		text.Fprintf(out, "group %s does not exist yet\n", d.Group)
	} else {
		text.Fprintf(out, "%s, lag %d\n", cli.GroupHeading(&d.GroupSummary), d.Lag)
	}
	if len(d.Causes) == 0 {
		text.Fprintf(out, "\nno cause found\n")
	}
	for i, c := range d.Causes {
		text.Fprintf(out, "\n%d. %s (%s): %s\n", i+1, c.Kind, c.Certainty, c.Summary)
		for _, line := range c.Evidence {
			text.Fprintf(out, "   - %s\n", line)
		}
		text.Fprintf(out, "   next: %s\n", c.NextStep)
	}
	if len(d.Partitions) > 0 {
		text.Fprintf(out, "\n")
		w := cli.NewTable(out, "topic", "partition", "committed", "end", "lag", "stalled", "owner")
		for _, p := range d.Partitions[:min(len(d.Partitions), rowsMax)] {
			w.AppendRow(table.Row{p.Topic, p.Partition, cli.OrDash(p.Committed), p.End, p.Lag, time.Duration(p.StalledSeconds) * time.Second, cli.OrNone(p.Owner)})
		}
		w.Render()
	}
	if len(d.Partitions) > rowsMax {
		text.Fprintf(out, "more partitions lag; see 'chronik group describe'\n")
	}
	for _, note := range d.Notes {
		text.Fprintf(out, "note: %s\n", note)
	}
}
