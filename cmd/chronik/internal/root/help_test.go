package root

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/golden"
)

// allCommands returns the visible commands below cmd, each before its subcommands.
func allCommands(cmd *cobra.Command) []*cobra.Command {
	var all []*cobra.Command
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			all = append(append(all, sub), allCommands(sub)...)
		}
	}
	return all
}

// Goal: no help shows Go type names, a value after a switch, or two defaults for a flag, and the
// connection flags follow the command's own.
func TestFlagHelpOfAllCommands(t *testing.T) {
	t.Parallel()
	defaults := regexp.MustCompile(`[(;] ?default\b`)
	for _, cmd := range allCommands(Command()) {
		cmd.InitDefaultHelpFlag()
		help := cmd.UsageString()
		require.NotRegexp(t, `\[=|Slice\b|Array\b|u?int(16|32|64)\b|float64`, help, cmd.CommandPath())
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			_, usage := cli.DescribeFlag(f)
			require.LessOrEqual(t, len(defaults.FindAllString(usage, -1)), 1, "%s --%s: %s", cmd.CommandPath(), f.Name, usage)
		})
		if cmd.Flags().Lookup("profile") != nil {
			require.Regexp(t, `(?s)\nFlags:\n.*--help.*\nConnection flags:\n.*--profile`, help, cmd.CommandPath())
		}
	}
}

// Goal: docs/reference/cli.md matches the commands' help.
func TestReferenceCLI(t *testing.T) {
	t.Parallel()
	root := Command()
	var page strings.Builder
	page.WriteString("# Command reference\n\n<!-- Generated from the commands' help by \"make docs\". Do not edit. -->\n\n")
	page.WriteString("`chronik COMMAND --help` prints the same text. Results go to stdout; progress, warnings and errors go to\n" +
		"stderr. The exit code is 0 on success, 1 on failure, 2 for a usage error and 74 if a node's storage fails.\n\n")
	page.WriteString("| Command | Purpose |\n|--|--|\n")
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() {
			fmt.Fprintf(&page, "| [%s](#chronik-%[1]s) | %s |\n", cmd.Name(), cmd.Short)
		}
	}
	page.WriteString("\n## Connection flags\n\nKafka commands take `--bootstrap`. Admin API commands take `--admin` and `--admin-plaintext`. Both take\n" +
		"the other flags. [chronik profile](#chronik-profile) explains which source of settings takes precedence.\n")
	shared := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, path := range [][]string{{"topic", "list"}, {"cluster", "status"}} {
		cmd, _, err := root.Find(path)
		require.NoError(t, err)
		shared.AddFlagSet(cmd.Flags())
	}
	for _, section := range cli.FlagSections(shared) {
		if section.Title == cli.ConnectionGroup {
			writeFlagTable(&page, section.Flags)
		}
	}
	for _, cmd := range allCommands(root) {
		writeCommand(&page, cmd)
	}
	golden.Check(t, "docs/reference/cli.md", page.String())
}

func writeCommand(page *strings.Builder, cmd *cobra.Command) {
	level := "###"
	if !cmd.Parent().HasParent() {
		level = "##"
	}
	fmt.Fprintf(page, "\n%s %s\n\n", level, cmd.CommandPath())
	if cmd.HasSubCommands() && !cmd.HasAvailableFlags() && cmd.Long == "" {
		fmt.Fprintf(page, "%s.\n", cmd.Short)
		return
	}
	description := cmd.Long
	if description == "" {
		description = cmd.Short + "."
	}
	fmt.Fprintf(page, "```text\n%s\n\n%s\n\nExamples:\n%s\n```\n", cmd.UseLine(), description, cmd.Example)
	if cmd.CommandPath() == "chronik start" {
		page.WriteString("\nIts flags are the settings in [configuration.md](configuration.md).\n")
		return
	}
	var own []*pflag.Flag
	var connection string
	for _, section := range cli.FlagSections(cmd.Flags()) {
		if section.Title == cli.ConnectionGroup {
			connection = fmt.Sprintf("\nAlso takes `--%s` and the other [connection flags](#connection-flags).\n", section.Flags[0].Name)
		} else {
			own = append(own, section.Flags...)
		}
	}
	writeFlagTable(page, own)
	page.WriteString(connection)
}

func writeFlagTable(page *strings.Builder, flags []*pflag.Flag) {
	if len(flags) > 0 {
		page.WriteString("\n| Flag | Description |\n|--|--|\n")
	}
	escape := strings.NewReplacer("|", `\|`, "*", `\*`, "<", `\<`, `\`, `\\`, "\n", " ").Replace
	for _, f := range flags {
		syntax, usage := cli.DescribeFlag(f)
		fmt.Fprintf(page, "| `%s` | %s |\n", strings.ReplaceAll(syntax, "|", `\|`), escape(usage))
	}
}
