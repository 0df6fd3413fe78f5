// Package backup implements "chronik backup" and "chronik restore".
package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/wal/vfs"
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

A backup of all topics also holds the ACLs and users, if you may describe them.
Credentials are encrypted with the cluster's bundle.

--json prints an object with name, topics, partitions, groups, records, bytes,
new_bytes, removed, users and rules.`,
		Example: `  chronik backup /backup/chronik                   all topics
  chronik backup /backup/chronik --keep 30         and removes copies but for the last 30
  chronik backup /backup/orders --topic orders
  chronik backup /backup/chronik --check           reads all copies: are they as they were written?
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
	f.Add(cmd, "print what was copied as JSON")
	fl := cmd.Flags()
	fl.StringSliceVarP(&f.topics, "topic", "t", nil, "only these topics")
	fl.IntVar(&f.keep, "keep", 0, "remove the oldest copies and keep so many (default: all)")
	fl.BoolVar(&f.check, "check", false, "copy nothing, but read all copies and compare them with their checksums")
	fl.BoolVar(&f.list, "list", false, "copy nothing, but list the copies")
	cmd.MarkFlagsMutuallyExclusive("check", "list", "keep")
	return cmd
}

// CopySummary is what a copy consists of, in JSON output.
type CopySummary struct {
	Name       string `json:"name"`
	Topics     int    `json:"topics"`
	Partitions int    `json:"partitions"`
	Groups     int    `json:"groups"`
	Records    int64  `json:"records"` // offsets, of which a compacted topic does not use all
	Bytes      int64  `json:"bytes"`
	NewBytes   int64  `json:"new_bytes"`
	Removed    int    `json:"removed"`
	Users      int    `json:"users"`
	Rules      int    `json:"rules"`
}

func summaryOf(name string, c *archive.Copy) CopySummary {
	s := CopySummary{Name: name, Topics: len(c.Topics), Groups: len(c.Groups), Users: countUsers(c.Users), Rules: len(c.Rules)}
	for _, t := range c.Topics {
		s.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			s.Records += p.End - p.Start
			for _, f := range p.Files {
				s.Bytes += f.Bytes
			}
		}
	}
	return s
}

func (s *CopySummary) contents() string {
	all := fmt.Sprintf("%s, %s, %s, %s", cli.Count(s.Topics, "topic"), cli.Count(s.Records, "record"), cli.BytesText(s.Bytes), cli.Count(s.Groups, "group"))
	if s.Users+s.Rules > 0 {
		all += fmt.Sprintf(", %s, %s", cli.Count(s.Users, "user"), cli.Count(s.Rules, "rule"))
	}
	return all
}

func (f *backupFlags) run(cmd *cobra.Command, dir string) (err error) {
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	client, err := f.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	store, err := archive.OpenToWrite(vfs.OS(), dir)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // it only lets others write
	c := &copier{Partitions: NewPartitions(client, cmd.ErrOrStderr()), store: store, only: f.topics}
	if err := c.run(ctx); err != nil {
		switch {
		case ctx.Err() != nil:
			return cli.ErrInterrupted
		case vfs.IsFull(err):
			return fmt.Errorf("the disk of %s is full: %w; earlier copies are as they were, and the next run goes on from here", dir, err)
		}
		return err
	}
	removed, err := store.Trim(f.keep)
	if err != nil {
		return fmt.Errorf("the copy is whole, but what is not needed any more could not be removed: %w", err)
	}
	s := summaryOf(c.name, c.copy)
	s.Removed = removed
	for file := range c.copy.Files() {
		if strings.HasPrefix(file.Path, c.name) {
			s.NewBytes += file.Bytes
		}
	}
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), s)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "copied %s as %s: %s of it new\n", s.contents(), s.Name, cli.BytesText(s.NewBytes))
	if removed > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "removed %s\n", cli.Count(removed, "older backup"))
	}
	return nil
}

// Copies returns the whole copies in a directory, of which there is one at least.
func Copies(dir string) (*archive.Archive, []string, error) {
	store := archive.Open(vfs.OS(), dir)
	names, err := store.Names()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("there is no directory %s", dir)
	}
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("%s has no whole copy; 'chronik backup %s' makes one", dir, dir)
	}
	return store, names, err
}

func (f *backupFlags) runList(cmd *cobra.Command, dir string) error {
	store, names, err := Copies(dir)
	if err != nil {
		return err
	}
	all := []CopySummary{}
	for _, name := range names {
		c, err := store.Load(name)
		if err != nil {
			return err
		}
		all = append(all, summaryOf(name, c))
	}
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), all)
	}
	w := cli.NewTable(cmd.OutOrStdout(), "copy", "topics", "groups", "records", "bytes")
	for _, s := range all {
		w.AppendRow(table.Row{s.Name, s.Topics, s.Groups, s.Records, cli.BytesText(s.Bytes)})
	}
	w.Render()
	return nil
}

// runCheck names everything that is damaged, and which copies that concerns.
func (f *backupFlags) runCheck(cmd *cobra.Command, dir string) error {
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	store, names, err := Copies(dir)
	if err != nil {
		return err
	}
	seen := make(map[string]error)
	var bad []string
	var bytes int64
	for _, name := range slices.Backward(names) {
		c, err := store.Load(name)
		if err != nil {
			bad = append(bad, name)
			fmt.Fprintln(cmd.OutOrStdout(), cli.ErrorLine(err))
			continue
		}
		whole := true
		for file := range c.Files() {
			if ctx.Err() != nil {
				return cli.ErrInterrupted
			}
			err, known := seen[file.Path]
			if !known {
				err = store.Verify(file)
				seen[file.Path] = err
				bytes += file.Bytes
				if err != nil {
					fmt.Fprintln(cmd.OutOrStdout(), cli.ErrorLine(err))
				}
			}
			whole = whole && err == nil
		}
		if !whole {
			bad = append(bad, name)
		}
	}
	if len(bad) > 0 {
		return fmt.Errorf("%d of %d copies are damaged: %v; the next backup into a new directory is whole again", len(bad), len(names), bad)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s whole, %s read\n", cli.Count(len(names), "backup"), cli.BytesText(bytes))
	return err
}

// notePause is the time between two notes of how far an unfinished copy is.
const notePause = 5 * time.Second

// isSelected tells if a list names something; an empty one names all.
func isSelected(list []string, name string) bool {
	return len(list) == 0 || slices.Contains(list, name)
}
