package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/wal/vfs"
)

// Summary describes a backup in JSON output.
type Summary struct {
	Name         string `json:"name"`
	Topics       int    `json:"topics"`
	Partitions   int    `json:"partitions"`
	Groups       int    `json:"groups"`
	Records      int64  `json:"records"` // counts offsets, so it is too high for compacted topics
	Bytes        int64  `json:"bytes"`
	NewBytes     int64  `json:"new_bytes"`
	Removed      int    `json:"removed"`
	Users        int    `json:"users"`
	ACLs         int    `json:"rules"`
	Quotas       int    `json:"quotas"` // counts entities
	Defaults     int    `json:"defaults"`
	GroupConfigs int    `json:"group_configs"` // counts groups
}

func summaryOf(name string, c *archive.Manifest) Summary {
	s := Summary{Name: name, Topics: len(c.Topics), Groups: len(c.Groups), Users: countUsers(c.Users), ACLs: len(c.ACLs), Quotas: len(c.Quotas)}
	s.Defaults, s.GroupConfigs = len(c.Defaults), len(c.GroupConfigs)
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

// Contents describes the backup in one line.
func (s *Summary) Contents() string {
	all := fmt.Sprintf("%s, %s, %s, %s", cli.Count(s.Topics, "topic"), cli.Count(s.Records, "record"), cli.BytesText(s.Bytes), cli.Count(s.Groups, "group"))
	if s.Users+s.ACLs > 0 {
		all += fmt.Sprintf(", %s, %s", cli.Count(s.Users, "user"), cli.Count(s.ACLs, "ACL"))
	}
	if s.Quotas > 0 {
		all += ", " + cli.Count(s.Quotas, "quota")
	}
	if s.Defaults > 0 {
		all += ", " + cli.Count(s.Defaults, "cluster default")
	}
	if s.GroupConfigs > 0 {
		all += ", " + cli.Count(s.GroupConfigs, "group configuration")
	}
	return all
}

// openArchive returns the archive in a directory and the names of its complete backups. It fails if
// there is none.
func openArchive(dir string) (*archive.Archive, []string, error) {
	store := archive.Open(vfs.OS(), dir)
	names, err := store.Names()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("directory %s does not exist", dir)
	}
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("%s has no complete backup; create one with 'chronik backup %s'", dir, dir)
	}
	return store, names, err
}

// List returns the complete backups in a directory, oldest first.
func List(dir string) ([]Summary, error) {
	store, names, err := openArchive(dir)
	if err != nil {
		return nil, err
	}
	all := []Summary{}
	for _, name := range names {
		c, err := store.Load(name)
		if err != nil {
			return nil, err
		}
		all = append(all, summaryOf(name, c))
	}
	return all, nil
}

// Check verifies all backups in a directory and writes a line to out for each corrupt file. It
// returns the number of backups and of bytes read.
func Check(ctx context.Context, dir string, out io.Writer) (backups int, bytes int64, err error) {
	store, names, err := openArchive(dir)
	if err != nil {
		return 0, 0, err
	}
	seen := make(map[string]error)
	var bad []string
	for _, name := range slices.Backward(names) {
		c, err := store.Load(name)
		if err != nil {
			bad = append(bad, name)
			fmt.Fprintln(out, cli.ErrorLine(err))
			continue
		}
		whole := true
		for file := range c.Files() {
			if ctx.Err() != nil {
				return 0, 0, ctx.Err()
			}
			err, known := seen[file.Path]
			if !known {
				err = store.Verify(file)
				seen[file.Path] = err
				bytes += file.Bytes
				if err != nil {
					fmt.Fprintln(out, cli.ErrorLine(err))
				}
			}
			whole = whole && err == nil
		}
		if !whole {
			bad = append(bad, name)
		}
	}
	if len(bad) > 0 {
		return 0, 0, fmt.Errorf("%d of %d backups are corrupt: %v; back up to a new directory to get an intact one", len(bad), len(names), bad)
	}
	return len(names), bytes, nil
}
