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
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
	"chronik/wal"
	"chronik/wal/vfs"
)

// Command returns the doctor command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "Find what is wrong in a running cluster, and recover shards of stopped nodes", GroupID: cli.GroupNode,
		Example: `  chronik doctor check
  chronik doctor inspect --data-dir ./chronik-data
  chronik doctor recover-shard --data-dir ./chronik-data --all --dry-run`,
		Args: cli.NoSubcommand, RunE: cli.NeedSubcommand,
	}
	cmd.AddCommand(newDoctorCheck(), newDoctorReady(), newDoctorInspect(), newDoctorRecover(), newDoctorRepair())
	return cmd
}

// readingStored is the progress message while a command opens a stopped node's write-ahead log.
const readingStored = "reading the node's log"

func newDoctorInspect() *cobra.Command {
	var dataDir string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "inspect", Short: "List the replicas on the disk of a stopped node",
		Long: `List the replicas on the disk of a stopped node: where the log of each ends (term and
index of its last entry), what of it was known to be committed, and the index of
its checkpoint. Of two replicas of a shard the one with the higher last term has
more, at equal terms the one with the higher last index.

--json prints an object with cluster_id, node, name, recovering (shards that the next
start recovers) and replicas (shard, replica, kind, role, last_term, last_index,
committed, checkpoint, partitions, damage); 'chronik doctor recover-shard' reads it
as --survivor.`,
		Example: `  chronik doctor inspect --data-dir ./chronik-data
  chronik doctor inspect --data-dir /var/lib/chronik --json >node2.json`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dataDir == "" {
				return cli.Usagef("--data-dir is missing (see 'chronik doctor inspect --help')")
			}
			var s *broker.Survey
			err := cli.ShowElapsed(cmd.ErrOrStderr(), readingStored, func() (err error) {
				s, err = broker.Inspect(vfs.OS(), dataDir, zerolog.Nop())
				return err
			})
			if err != nil {
				return doctorError(err)
			}
			if asJSON {
				return cli.PrintJSON(cmd.OutOrStdout(), s)
			}
			printSurvey(cmd.OutOrStdout(), s)
			return nil
		},
	}
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "the node's data `directory`")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}

func printSurvey(out io.Writer, s *broker.Survey) {
	text.Fprintf(out, "node %d (%s) of cluster %s\n", s.Node, s.Name, s.ClusterID)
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

func newDoctorRecover() *cobra.Command {
	var opts broker.RecoverOptions
	var shards []uint
	var survivors []string
	var all, asJSON bool
	cmd := &cobra.Command{
		Use: "recover-shard", Short: "Go on with one replica of shards that lost their majority for good",
		Long: `Go on with one replica of shards that lost their majority for good: the replica on
this disk becomes the only member of its shard, under a new id and with all that its
log has. What the lost nodes had acknowledged and this one never got is lost; the
command says in words what that may be. --dry-run only says it.

Use it when the lost nodes will never come back; while they might, wait for them.
They must never be started again with their old data. Stop all nodes that survived.
Of all of them the one with the longest replica of a shard recovers it; the others
are named by --survivor, a data directory or what 'chronik doctor inspect --json'
printed there. A shard that has a majority among them is refused, and so is a
replica that is shorter than another one, except with --force.

The metadata (shard 1) are rewritten at once. Any other shard is recovered when this
node starts the next time and the metadata have a leader. So after the loss of two
nodes of three: recover all shards on the one that is left, start it, remove the
lost nodes with 'chronik cluster remove', and start new ones with --join. Other
survivors are started after the one that the metadata were recovered on, and get new
copies of what was recovered elsewhere.

--json prints an object with cluster_id, node, dry_run, shards (shard, kind, replica,
last_term, last_index, topics, loss) and skipped (why others are not recovered here).`,
		Example: `  chronik doctor recover-shard --data-dir ./chronik-data --all --dry-run
  chronik doctor recover-shard --data-dir ./chronik-data --shard 1 --shard 5 --survivor node2.json`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if opts.DataDir == "" || all == (len(shards) > 0) {
				return cli.Usagef("--data-dir, and --shard or --all, are needed (see 'chronik doctor recover-shard --help')")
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
			var r *broker.Recovery
			err := cli.ShowElapsed(cmd.ErrOrStderr(), readingStored, func() (err error) {
				r, err = broker.RecoverShards(opts)
				return err
			})
			if err != nil {
				return doctorError(err)
			}
			if asJSON {
				return cli.PrintJSON(cmd.OutOrStdout(), r)
			}
			printRecovery(cmd.OutOrStdout(), r)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&opts.DataDir, "data-dir", "", "data `directory` of the node that goes on")
	f.UintSliceVar(&shards, "shard", nil, "shard to recover; can be repeated")
	f.BoolVar(&all, "all", false, "recover every shard that lost its majority and is longest here")
	f.StringArrayVar(&survivors, "survivor", nil, "another node that survived: its data directory, or a file from 'inspect --json'; can be repeated")
	f.BoolVar(&opts.Force, "force", false, "also if another survivor has more")
	f.BoolVar(&opts.DryRun, "dry-run", false, "say what would be done, and do nothing")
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
		return nil, fmt.Errorf("--survivor %s: it is not what 'chronik doctor inspect --json' prints", path)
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
		text.Fprintf(out, "shard %d (%s) %s from replica %d of node %d, whose log ends at term %d, index %d\n",
			s.Shard, s.Kind, verb, s.Replica, r.Node, s.LastTerm, s.LastIndex)
		if len(s.Topics) > 0 {
			text.Fprintf(out, "  topics: %s\n", strings.Join(s.Topics, ", "))
		}
		for _, l := range s.Loss {
			text.Fprintf(out, "  ! %s\n", l)
		}
	}
	for _, s := range r.Skipped {
		text.Fprintf(out, "not %s\n", s)
	}
	switch {
	case len(r.Shards) == 0:
		fmt.Fprintln(out, "nothing to recover")
	case !r.DryRun:
		fmt.Fprintln(out, "start this node to go on; the lost nodes must never run again with their old data")
	}
}

// doctorFlags are the flags of the doctor commands that query running nodes.
type doctorFlags struct{ cli.AdminFlags }
