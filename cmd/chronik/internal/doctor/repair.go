package doctor

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"chronik/actors/node/datadir"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
	"chronik/wal/vfs"
)

func newDoctorRepair() *cobra.Command {
	var opts datadir.RepairOptions
	var asJSON bool
	cmd := &cobra.Command{
		Use: "repair", Short: "Repair a stopped node whose checkpoints are corrupt or missing",
		Long: `Repair a stopped node that does not start because a checkpoint is corrupt or missing.
In a cluster, this is needed only for shards that have no other replica. The node
restores all other shards from its peers automatically.

If the write-ahead log still has the shard's whole history, the next start rebuilds
the shard and nothing is lost. Otherwise the shard's partitions restart empty at
offset 0, which needs --accept-data-loss. Other shards keep all their records. No
file is deleted: the shard's directory is renamed. The metadata shard can only be
rebuilt, not reset.

--json prints a list of objects with shard, replica, problem, action (replay, reset
or rejoin), lost (partitions that restart empty) and kept (the renamed directory).`,
		Example: `  chronik doctor repair --data-dir ./chronik-data --dry-run
  chronik doctor repair --data-dir ./chronik-data --accept-data-loss`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if opts.DataDir == "" {
				return cli.Usagef("--data-dir is missing (see 'chronik doctor repair --help')")
			}
			opts.FS, opts.Logger = vfs.OS(), zerolog.Nop()
			plan, err := readStored(cmd, func() ([]datadir.RepairedShard, error) { return datadir.RepairCheckpoints(opts) })
			switch {
			case errors.Is(err, datadir.ErrDataLoss):
				printRepair(cmd.ErrOrStderr(), plan)
				return fmt.Errorf("%w: restore a backup of the data directory, or repeat with --accept-data-loss", err)
			case err != nil:
				return doctorError(err)
			case asJSON:
				return cli.PrintJSON(cmd.OutOrStdout(), plan)
			}
			printRepair(cmd.OutOrStdout(), plan)
			switch {
			case len(plan) == 0:
				fmt.Fprintln(cmd.OutOrStdout(), "all checkpoints are intact")
			case opts.DryRun:
				fmt.Fprintln(cmd.OutOrStdout(), "dry run: nothing was changed")
			default:
				fmt.Fprintln(cmd.OutOrStdout(), "start the node to complete the repair")
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&opts.DataDir, "data-dir", "", "the stopped node's data `directory`")
	f.BoolVar(&opts.AcceptDataLoss, "accept-data-loss", false, "let partitions restart empty if their shard cannot be rebuilt")
	f.BoolVar(&opts.DryRun, "dry-run", false, "print what would be done, and change nothing")
	f.BoolVar(&asJSON, "json", false, "print the shards as JSON")
	return cmd
}

func printRepair(out io.Writer, plan []datadir.RepairedShard) {
	for _, r := range plan {
		text.Fprintf(out, "shard %d: %s\n", r.Shard, r.Problem)
		switch {
		case r.Action == datadir.RepairReplay:
			fmt.Fprintln(out, "  repair: rebuild it from the write-ahead log; nothing is lost")
		case r.Action == datadir.RepairRejoin:
			fmt.Fprintln(out, "  repair: none; start this node while the others run, and it replicates the shard from them")
		case len(r.Lost) == 0:
			fmt.Fprintln(out, "  repair: reset it; it has no partitions, so nothing is lost")
		default:
			text.Fprintf(out, "  repair: reset it; these partitions lose all records and restart at offset 0: %s\n", strings.Join(r.Lost, ", "))
			fmt.Fprintln(out, "  ! reset the offsets of groups that read them ('chronik group reset')")
		}
		if r.Kept != "" {
			text.Fprintf(out, "  its old files are in %s; delete them when you no longer need them\n", r.Kept)
		}
	}
}
