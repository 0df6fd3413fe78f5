package dump

import (
	"bufio"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/wal"
	"chronik/wal/vfs"
)

// walSubdir is where a node keeps its write-ahead log in its data directory.
const walSubdir = "wal"

func newWAL() *cobra.Command {
	var dataDir string
	var asJSON, entries bool
	cmd := &cobra.Command{
		Use: "wal [DIR]", Short: "Print the records of a write-ahead log",
		Long: `Print every record of a node's write-ahead log, oldest file first, and the end of each
file. Give the log's directory as DIR, or the node's as --data-dir. Obsolete records
(truncated tails, released files) are included. While the node is running, the last
record may appear corrupt.

--json prints one object per line with file, offset, bytes, lsn, kind and, where
the record has them, synced, shard, replica, term, vote, commit, snapshot,
bootstrap, first_index, last_index, entries (index, term, bytes, command), link
(prev_file, prev_end, oldest_file). Kind "end" is where a file's records end,
"unused" a file without any; damage describes bytes that are not a valid record.

--entries and --json decode the commands inside the entries. A command of the
metadata shard has kind, origin, id and fields; one of another shard has run, seq,
time and its items in order. Items name partitions by id and have no offsets:
those are assigned when an entry is applied. Entries without a command are Raft's
own. A command that cannot be decoded has an error instead.`,
		Example: `  chronik dump wal --data-dir ./chronik-data
  chronik dump wal ./chronik-data/wal --entries
  chronik dump wal ./chronik-data/wal --json | jq -c '.entries[]?.command.items[]? | select(.partition == 7)'`,
		Args: cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			dir, err := walDir(a, dataDir)
			if err != nil {
				return err
			}
			return buffered(cmd.OutOrStdout(), func(out *bufio.Writer) error {
				enc := cli.NewEncoder(out)
				return wal.Dump(vfs.OS(), dir, func(r wal.DumpRecord) error {
					if asJSON {
						return enc.Encode(walRecordOf(r))
					}
					return printWALRecord(out, &r, entries)
				})
			})
		},
	}
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "the node's data `directory`")
	cmd.Flags().BoolVar(&entries, "entries", false, "print the Raft entries of each record and their commands")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per record")
	return cmd
}

// walDir returns the log's directory. Exactly one of the argument and --data-dir must be given.
func walDir(a []string, dataDir string) (string, error) {
	switch {
	case len(a) == 1 && dataDir == "":
		return a[0], nil
	case len(a) == 0 && dataDir != "":
		return filepath.Join(dataDir, walSubdir), nil
	}
	return "", cli.Usagef("either DIR or --data-dir is needed (see 'chronik dump wal --help')")
}

func printWALRecord(out io.Writer, r *wal.DumpRecord, entries bool) error {
	switch r.Kind {
	case wal.DumpUnused:
		fmt.Fprintf(out, "%s unused", r.File)
	case wal.DumpEnd:
		fmt.Fprintf(out, "%s offset=%d end", r.File, r.Offset)
	default:
		fmt.Fprintf(out, "%s offset=%d bytes=%d lsn=%d synced=%d %s", r.File, r.Offset, r.Bytes, r.LSN, r.Synced, r.Kind)
	}
	if r.ShardID != 0 {
		fmt.Fprintf(out, " shard=%d replica=%d", r.ShardID, r.ReplicaID)
	}
	if r.Term != 0 {
		fmt.Fprintf(out, " term=%d vote=%d commit=%d", r.Term, r.Vote, r.Commit)
	}
	if len(r.Entries) > 0 {
		fmt.Fprintf(out, " entries=%d-%d", r.FirstIndex, r.LastIndex)
	}
	if r.Snapshot != nil {
		fmt.Fprintf(out, " snapshot=%d", r.Snapshot.Index)
	}
	if r.Link != nil {
		fmt.Fprintf(out, " prev_file=%d prev_end=%d oldest_file=%d", r.Link.PrevFile, r.Link.PrevEnd, r.Link.OldestFile)
	}
	if r.Damage != "" {
		fmt.Fprintf(out, " DAMAGE %q", r.Damage)
	}
	_, err := fmt.Fprintln(out)
	if !entries || err != nil {
		return err
	}
	for _, e := range walRecordOf(*r).Entries {
		if err = e.print(out); err != nil {
			return err
		}
	}
	return err
}
