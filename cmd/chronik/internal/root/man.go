package root

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
)

// manColumns is the width of a flag table: a terminal less the page's margin.
const manColumns = 72

// newMan generates man pages from the commands' help. Cobra's generator expects Markdown, and would
// reflow the plain-text tables and drop asterisks.
func newMan() *cobra.Command {
	return &cobra.Command{
		Use: "man DIR", Hidden: true, Short: "Write manual pages of all commands into a directory",
		Long: `Write manual pages of all commands into a directory. SOURCE_DATE_EPOCH is their
date, if it is set.`,
		Example: `  chronik man /usr/local/share/man/man1`,
		Args:    cli.Args(cli.OneArg("directory")),
		RunE: func(cmd *cobra.Command, a []string) error {
			date := time.Now()
			if epoch := os.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
				seconds, err := strconv.ParseInt(epoch, 10, 64)
				if err != nil {
					return cli.Usagef("SOURCE_DATE_EPOCH %q is not a number of seconds", epoch)
				}
				date = time.Unix(seconds, 0)
			}
			if err := os.MkdirAll(a[0], 0o755); err != nil {
				return err
			}
			return writeManual(cmd.Root(), a[0], date.UTC().Format(time.DateOnly))
		},
	}
}

// writeManual writes the page of a command and those of its subcommands.
func writeManual(cmd *cobra.Command, dir, date string) error {
	var page strings.Builder
	printPage(&page, cmd, date)
	if err := os.WriteFile(filepath.Join(dir, pageName(cmd)+".1"), []byte(page.String()), 0o644); err != nil {
		return err
	}
	for _, c := range cmd.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		if err := writeManual(c, dir, date); err != nil {
			return err
		}
	}
	return nil
}

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

func printPage(out io.Writer, cmd *cobra.Command, date string) {
	fmt.Fprintf(out, ".TH %q 1 %q %q Chronik\n", strings.ToUpper(pageName(cmd)), date, "Chronik "+cli.Version)
	fmt.Fprintf(out, ".SH NAME\n%s \\- %s\n.SH SYNOPSIS\n%s\n", Roff(pageName(cmd)), Roff(cmd.Short), Roff(cmd.UseLine()))
	if cmd.Long != "" {
		fmt.Fprintf(out, ".SH DESCRIPTION\n")
		for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
			if strings.Contains(paragraph, "  ") { // a table or an example
				printAsIs(out, paragraph)
			} else {
				fmt.Fprintf(out, ".PP\n%s\n", Roff(paragraph))
			}
		}
	}
	if flags := cmd.LocalFlags(); flags.HasAvailableFlags() {
		fmt.Fprintf(out, ".SH OPTIONS\n")
		printAsIs(out, cli.FlagHelp(flags, manColumns))
	}
	if cmd.Example != "" {
		fmt.Fprintf(out, ".SH EXAMPLES\n")
		printAsIs(out, cmd.Example)
	}
	var also []string
	if cmd.HasParent() {
		also = append(also, pageName(cmd.Parent()))
	}
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			also = append(also, pageName(c))
		}
	}
	if len(also) > 0 {
		fmt.Fprintf(out, ".SH SEE ALSO\n.BR %s (1)\n", strings.Join(also, " (1),\n.BR "))
	}
}

func printAsIs(out io.Writer, lines string) { fmt.Fprintf(out, ".PP\n.nf\n%s\n.fi\n", Roff(lines)) }

// Roff escapes backslashes, hyphens and lines that roff would read as requests.
func Roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, `-`, `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'").Replace(text)
	if strings.HasPrefix(text, ".") || strings.HasPrefix(text, "'") {
		text = `\&` + text
	}
	return text
}
