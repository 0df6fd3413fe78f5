// Package backup implements "chronik backup" and "chronik restore".
package backup

import (
	"context"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
)

type backupFlags struct {
	cli.ClientFlags
	topics []string
	keep   int
	check  bool
	list   bool
}

// Command returns the backup command.
func Command() *cobra.Command {
	var f backupFlags
	cmd := &cobra.Command{
		Use: "backup DIR", Short: "Back up the topics and groups of a running cluster to a directory", GroupID: cli.GroupClient,
		Long: `Back up all topics of a running cluster, or chosen ones, to a directory, with
their configurations and the offsets that consumer groups have committed. Clients
keep running. 'chronik restore DIR' restores a backup to this or another cluster.

A backup holds every retained record that was acknowledged, and every transaction
that was committed, before the command started. It holds no record of an open or
aborted transaction, and no group offset that is ahead of its records. Open
transactions do not delay it. Internal topics are left out.

Each run adds a backup to DIR and copies only new records; compacted topics are
copied in full. An interrupted run leaves earlier backups intact, and the next
run resumes it.

A backup of all topics holds only the topics and groups that you may describe: brokers
do not list the others. The command warns if it detects that topics may be missing.
It also holds the ACLs, users, client quotas, cluster defaults and group
configurations, if you may describe them. Credentials are encrypted with the
cluster's bundle.

--json prints an object with name, topics, partitions, groups, records, bytes,
new_bytes, removed, users, rules (the number of ACLs), quotas, defaults and
group_configs.`,
		Example: `  chronik backup /backup/chronik                   all topics
  chronik backup /backup/chronik --keep 30         keep only the newest 30 backups
  chronik backup /backup/orders --topic orders
  chronik backup /backup/chronik --check           verify the checksums of all backups
  chronik backup /backup/chronik --list`,
		Args: cli.OneArg("directory"),
		RunE: func(cmd *cobra.Command, a []string) error {
			if cmd.Flags().Changed("keep") && f.keep < 1 {
				return cli.Usagef("--keep must be at least 1, not %d", f.keep)
			}
			switch {
			case f.check:
				return f.runCheck(cmd, a[0])
			case f.list:
				return f.runList(cmd, a[0])
			}
			return f.run(cmd, a[0])
		},
	}
	f.Add(cmd, "print the summary as JSON")
	fl := cmd.Flags()
	fl.StringSliceVarP(&f.topics, "topic", "t", nil, "only these topics")
	fl.IntVar(&f.keep, "keep", 0, "keep this many backups and remove older ones (default: all)")
	fl.BoolVar(&f.check, "check", false, "verify the checksums of all backups in DIR instead of making one")
	fl.BoolVar(&f.list, "list", false, "list the backups in DIR instead of making one")
	cmd.MarkFlagsMutuallyExclusive("check", "list", "keep")
	return cmd
}

func (f *backupFlags) run(cmd *cobra.Command, dir string) error {
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	client, err := f.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	s, err := engine.Backup(ctx, client, dir, engine.BackupOptions{Topics: f.topics, Keep: f.keep, Progress: cmd.ErrOrStderr()})
	if err != nil {
		return interruptedOr(ctx, err)
	}
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), s)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "created backup %s: %s (%s new)\n", s.Name, s.Contents(), cli.BytesText(s.NewBytes))
	if s.Removed > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "removed %s\n", cli.Count(s.Removed, "older backup"))
	}
	return nil
}

func (f *backupFlags) runList(cmd *cobra.Command, dir string) error {
	all, err := engine.List(dir)
	if err != nil {
		return err
	}
	return cli.PrintList(cmd, f.JSON, all, []string{"backup", "topics", "groups", "records", "bytes"}, func(s engine.Summary) table.Row {
		return table.Row{s.Name, s.Topics, s.Groups, s.Records, cli.BytesText(s.Bytes)}
	})
}

func (f *backupFlags) runCheck(cmd *cobra.Command, dir string) error {
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	n, bytes, err := engine.Check(ctx, dir, cmd.OutOrStdout())
	if err != nil {
		return interruptedOr(ctx, err)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s intact, %s read\n", cli.Count(n, "backup"), cli.BytesText(bytes))
	return err
}

// interruptedOr returns err, unless a signal caused it.
func interruptedOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	return err
}
