// Package dump implements "chronik dump", which prints the files of a data directory.
package dump

import (
	"bufio"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
)

// Command returns the dump command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "dump", Short: "Print the files of a data directory", GroupID: cli.GroupNode,
		Long: `Print the files of a data directory. The commands only read, and work whether or not
the node is running.`,
		Example: `  chronik dump wal --data-dir ./chronik-data
  chronik dump segment chronik-data/replicas/s3/r1/p7/00000000000000000000.log`,
	}, newWAL(), newSegment())
}

// buffered calls fn with a buffered writer and flushes it, even after an error.
func buffered(out io.Writer, fn func(*bufio.Writer) error) error {
	w := bufio.NewWriterSize(out, 64<<10)
	return errors.Join(fn(w), w.Flush())
}
