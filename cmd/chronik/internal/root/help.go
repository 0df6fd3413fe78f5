package root

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"chronik/cmd/chronik/internal/cli"
)

// helpColumns is the width at which help wraps the descriptions of flags.
const helpColumns = 120

func init() {
	cobra.AddTemplateFunc("flagHelp", func(flags *pflag.FlagSet) string { return cli.FlagHelp(flags, helpColumns) })
}

// groupFlagsInHelp replaces the flag list in cobra's usage template by cli.FlagHelp.
func groupFlagsInHelp(root *cobra.Command) {
	const list = "Flags:\n{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}"
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), list, "{{flagHelp .LocalFlags}}", 1))
}
