// Package doctor implements "chronik doctor": health checks of running nodes, and inspection and
// recovery of stopped ones.
package doctor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"chronik/actors/broker"
	"chronik/actors/node/datadir"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
	"chronik/wal"
	"chronik/wal/vfs"
)

// Command returns the doctor command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "doctor", Short: "Diagnose a running cluster, or inspect and recover a stopped node", GroupID: cli.GroupNode,
		Example: `  chronik doctor check
  chronik doctor inspect --data-dir ./chronik-data
  chronik doctor recover-shard --data-dir ./chronik-data --all --dry-run`,
	}, newDoctorCheck(), newDoctorReady(), newDoctorInspect(), newDoctorRecover(), newDoctorRepair())
}

// readStored shows progress while open reads a stopped node's write-ahead log.
func readStored[T any](cmd *cobra.Command, open func() (T, error)) (result T, err error) {
	err = cli.ShowElapsed(cmd.ErrOrStderr(), "reading the write-ahead log", func() (err error) {
		result, err = open()
		return err
	})
	return result, err
}

func newDoctorInspect() *cobra.Command {
	var dataDir string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "inspect", Short: "List the replicas on the disk of a stopped node",
		Long: `List the replicas on the disk of a stopped node. For each one, show the term and index
of its last Raft entry, the highest index known to be committed, and the index of its
checkpoint.

Of two replicas of a shard, the one with the higher last term is more up to date. At
equal terms, the one with the higher last index is.

--json prints an object with cluster_id, node, name (internal), label (the node's
--name, if any), recovering (shards that the next start recovers) and replicas (shard,
replica, kind, role, last_term, last_index, committed, checkpoint, partitions, damage).
Pass that output to 'chronik doctor recover-shard --survivor'.`,
		Example: `  chronik doctor inspect --data-dir ./chronik-data
  chronik doctor inspect --data-dir /var/lib/chronik --json >node2.json`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dataDir == "" {
				return cli.Usagef("--data-dir is missing (see 'chronik doctor inspect --help')")
			}
			s, err := readStored(cmd, func() (*broker.Survey, error) { return broker.Inspect(vfs.OS(), dataDir, zerolog.Nop()) })
			if err != nil {
				return doctorError(err)
			}
			return cli.Print(cmd, asJSON, s, func(out io.Writer) { printSurvey(out, s) })
		},
	}
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "the stopped node's data `directory`")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}

func printSurvey(out io.Writer, s *broker.Survey) {
	text.Fprintf(out, "%s of cluster %s\n", s.NodeName(), s.ClusterID)
	if len(s.Recovering) > 0 {
		text.Fprintf(out, "the next start recovers shards %s\n", strings.Trim(fmt.Sprint(s.Recovering), "[]"))
	}
	w := cli.NewTable(out, "shard", "kind", "replica", "role", "last term", "last index", "committed", "checkpoint", "partitions")
	for _, r := range s.Replicas {
		w.AppendRow([]any{r.Shard, r.Kind, r.Replica, r.Role, r.LastTerm, r.LastIndex, r.Committed, r.Checkpoint, r.Partitions})
	}
	w.Render()
	for _, r := range s.Replicas {
		if r.Damage != "" {
			text.Fprintf(out, "! shard %d, replica %d: %s\n", r.Shard, r.Replica, r.Damage)
		}
	}
}

const recoverHelp = `Recover shards that have permanently lost their quorum. The replica on this disk keeps
its whole log and becomes the only member of its shard, with a new replica id.
Acknowledged writes that never reached it are lost. The command describes what may be
lost; run it with --dry-run first.

Use it only if the lost nodes will never return. They must never be started again with
their old data.

Stop all surviving nodes first. Recover each shard on the survivor with the most
up-to-date replica, and pass the other survivors with --survivor. The command rejects
a shard whose survivors still form a quorum. It also rejects a replica that is behind
another survivor's, unless --force is given.

The metadata shard (shard 1) is rewritten immediately. Other shards are recovered at
this node's next start, once the metadata shard has a leader. Start the node on which
the metadata shard was recovered first. Other survivors then replicate the recovered
shards again.

After losing two of three nodes:
  1. Recover all shards on the remaining node, and start it.
  2. Remove the lost nodes with 'chronik cluster remove'.
  3. Start new nodes with --join.

--json prints an object with cluster_id, node, dry_run, shards (shard, kind, replica,
last_term, last_index, topics, loss) and skipped (why other shards are not recovered).`

func newDoctorRecover() *cobra.Command {
	var opts broker.RecoverOptions
	var shards []uint
	var survivors []string
	var all, asJSON bool
	cmd := &cobra.Command{
		Use: "recover-shard", Short: "Recover shards that have permanently lost their quorum",
		Long: recoverHelp,
		Example: `  chronik doctor recover-shard --data-dir ./chronik-data --all --dry-run
  chronik doctor recover-shard --data-dir ./chronik-data --shard 1 --shard 5 --survivor node2.json`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if opts.DataDir == "" || all == (len(shards) > 0) {
				return cli.Usagef("specify --data-dir, and either --shard or --all (see 'chronik doctor recover-shard --help')")
			}
			opts.FS, opts.Logger = vfs.OS(), zerolog.Nop()
			for _, s := range shards {
				opts.Shards = append(opts.Shards, uint64(s))
			}
			for _, path := range survivors {
				s, err := readSurvey(path)
				if err != nil {
					return err
				}
				opts.Survivors = append(opts.Survivors, s)
			}
			r, err := readStored(cmd, func() (*broker.Recovery, error) { return broker.RecoverShards(opts) })
			if err != nil {
				return doctorError(err)
			}
			return cli.Print(cmd, asJSON, r, func(out io.Writer) { printRecovery(out, r) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&opts.DataDir, "data-dir", "", "data `directory` of the surviving node to recover on")
	f.UintSliceVar(&shards, "shard", nil, "`id` of a shard to recover; can be repeated")
	f.BoolVar(&all, "all", false, "recover every shard that has lost its quorum and is most up to date on this node")
	f.StringArrayVar(&survivors, "survivor", nil, "`path` of another survivor's data directory, or of its 'doctor inspect --json' output; can be repeated")
	f.BoolVar(&opts.Force, "force", false, "recover even if another survivor has a more up-to-date replica, and discard the difference")
	f.BoolVar(&opts.DryRun, "dry-run", false, "print what would be done, and change nothing")
	f.BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}

// readSurvey inspects a data directory, or reads a file with the JSON output of "doctor inspect".
func readSurvey(path string) (*broker.Survey, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("--survivor: %w", err)
	}
	if info.IsDir() {
		s, err := broker.Inspect(vfs.OS(), path, zerolog.Nop())
		return s, doctorError(err)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--survivor: %w", err)
	}
	s := new(broker.Survey)
	if err := json.Unmarshal(raw, s); err != nil || s.ClusterID == "" || s.Name == "" {
		return nil, fmt.Errorf("--survivor %s: the file is not the output of 'chronik doctor inspect --json'", path)
	}
	return s, nil
}

// doctorError gives corruption the same exit code as "chronik start" does.
func doctorError(err error) error {
	if _, damaged := errors.AsType[*wal.CorruptionError](err); damaged {
		return cli.StorageFailure(err)
	}
	return err
}

func printRecovery(out io.Writer, r *broker.Recovery) {
	verb := "recovered"
	if r.DryRun {
		verb = "would be recovered"
	}
	for _, s := range r.Shards {
		text.Fprintf(out, "shard %d (%s) %s from replica %d on this node, whose log ends at term %d, index %d\n",
			s.Shard, s.Kind, verb, s.Replica, s.LastTerm, s.LastIndex)
		if len(s.Topics) > 0 {
			text.Fprintf(out, "  topics: %s\n", strings.Join(s.Topics, ", "))
		}
		for _, l := range s.Loss {
			text.Fprintf(out, "  ! %s\n", l)
		}
	}
	for _, s := range r.Skipped {
		text.Fprintf(out, "skipped %s\n", s)
	}
	switch {
	case len(r.Shards) == 0:
		fmt.Fprintln(out, "nothing to recover")
	case !r.DryRun:
		fmt.Fprintln(out, "start this node to complete the recovery; the lost nodes must never run again with their old data")
	}
}

// doctorFlags are the flags of the doctor commands that query running nodes.
type doctorFlags struct{ cli.AdminFlags }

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
