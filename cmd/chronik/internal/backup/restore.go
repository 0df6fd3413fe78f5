package backup

import (
	"fmt"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
)

type restoreFlags struct {
	cli.ClientFlags
	opts engine.RestoreOptions
}

// RestoreCommand returns the restore command.
func RestoreCommand() *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use: "restore DIR", Short: "Restore topics and groups from a backup", GroupID: cli.GroupClient,
		Long: `Restore the latest backup in a directory, or an earlier one: topics with their
configurations and records, and the offsets of consumer groups. All files are
verified first; nothing is written if one is corrupt.

A restore of all topics includes users and ACLs (see 'chronik acl'). Existing users
keep their passwords, and ACLs are added to the existing ones. Missing users are
created only in the original cluster, or in one that has the same bundle.
Client quotas and group configurations are restored where there are none. Cluster
defaults are restored only if the cluster has no other topics. Where the cluster's
defaults differ, a topic gets the values that it had inherited as its own.

The topics must not exist. They get new IDs and the cluster's default replication
factor. Records keep their order, keys, headers and timestamps, but are numbered
from 0 without gaps; groups resume at the same records. Applications that store
offsets elsewhere must look them up again, by timestamp for example. Do not use
the topics before the command exits. Run it again to resume after an interruption.

Records keep their timestamps, so retention deletes old ones soon after a restore.
The command warns before it writes if retention.ms or retention.bytes will delete
records. --keep-expired sets those limits to -1 in the affected topics.

--json prints an object with name, topics, partitions, groups, records, bytes, users,
rules (the number of ACLs), quotas, defaults, group_configs, and renumbered, the number of
partitions whose offsets changed.`,
		Example: `  chronik restore /backup/chronik
  chronik restore /backup/chronik --topic orders --prefix restored-   next to the existing topic
  chronik restore /backup/chronik --copy 2026-12-24T02-00-00Z         an earlier backup
  chronik restore /backup/chronik --keep-expired                      also records beyond retention
  chronik restore /backup/chronik --dry-run`,
		Args: cli.OneArg("directory"),
		RunE: func(cmd *cobra.Command, a []string) error { return f.run(cmd, a[0]) },
	}
	f.Add(cmd, "print the summary as JSON")
	fl := cmd.Flags()
	fl.StringVar(&f.opts.Name, "copy", "", "`name` of the backup, as listed by 'chronik backup DIR --list' (default: the latest)")
	fl.StringSliceVarP(&f.opts.Topics, "topic", "t", nil, "only these topics")
	fl.StringVar(&f.opts.Prefix, "prefix", "", "prefix for the names of restored topics and groups; users and ACLs are then not restored")
	fl.BoolVar(&f.opts.DryRun, "dry-run", false, "verify the backup and show what would be restored")
	fl.BoolVar(&f.opts.KeepExpired, "keep-expired", false, "turn retention off in topics where it would delete restored records")
	return cmd
}

func (f *restoreFlags) run(cmd *cobra.Command, dir string) error {
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	f.opts.Progress = cmd.ErrOrStderr()
	plan, err := engine.PlanRestore(dir, f.opts)
	if err != nil {
		return err
	}
	client, err := f.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	r, err := engine.Restore(ctx, client, plan)
	if err != nil {
		return interruptedOr(ctx, err)
	}
	out := cmd.OutOrStdout()
	if f.JSON {
		return cli.PrintJSON(out, r)
	}
	s := engine.Summary{Topics: r.Topics, Groups: r.Groups, Records: r.Records, Bytes: r.Bytes, Users: r.Users, ACLs: r.ACLs, Quotas: r.Quotas}
	s.Defaults, s.GroupConfigs = r.Defaults, r.GroupConfigs
	if f.opts.DryRun {
		_, err := fmt.Fprintf(out, "backup %s is intact and would restore %s\n", r.Name, s.Contents())
		return err
	}
	fmt.Fprintf(out, "restored from backup %s: %s\n", r.Name, s.Contents())
	if r.Renumbered > 0 {
		fmt.Fprintf(out, "offsets changed in %s; groups resume at the same records\n", cli.Count(r.Renumbered, "partition"))
	}
	return nil
}
