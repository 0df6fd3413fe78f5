package root

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
)

// helpColumns is the width at which help wraps the descriptions of flags.
const helpColumns = 120

// printUsage prints a command's usage with its flags in groups. It is not a cobra template, because
// text/template disables the linker's removal of unused methods, which adds megabytes.
func printUsage(cmd *cobra.Command) error {
	usage := "Usage:\n  " + cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		usage += "\n  " + cmd.CommandPath() + " [command]"
	}
	sections := []string{usage}
	if len(cmd.Aliases) > 0 {
		sections = append(sections, "Aliases:\n  "+cmd.NameAndAliases())
	}
	if cmd.HasExample() {
		sections = append(sections, "Examples:\n"+cmd.Example)
	}
	ungrouped := &cobra.Group{Title: "Available Commands:"}
	if len(cmd.Groups()) > 0 {
		ungrouped.Title = "Additional Commands:"
	}
	for _, group := range slices.Concat(cmd.Groups(), []*cobra.Group{ungrouped}) {
		lines := []string{group.Title}
		for _, sub := range cmd.Commands() {
			if sub.GroupID == group.ID && (sub.IsAvailableCommand() || sub.Name() == "help") {
				lines = append(lines, fmt.Sprintf("  %-*s %s", sub.NamePadding(), sub.Name(), sub.Short))
			}
		}
		if len(lines) > 1 {
			sections = append(sections, strings.Join(lines, "\n"))
		}
	}
	if cmd.HasAvailableFlags() {
		sections = append(sections, cli.FlagHelp(cmd.LocalFlags(), helpColumns))
	}
	if cmd.HasAvailableSubCommands() {
		sections = append(sections, fmt.Sprintf("Use %q for more information about a command.", cmd.CommandPath()+" [command] --help"))
	}
	_, err := fmt.Fprintln(cmd.OutOrStderr(), strings.Join(sections, "\n\n"))
	return err
}
