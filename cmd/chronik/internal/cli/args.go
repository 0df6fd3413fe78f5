package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"chronik/protocol/text"
)

// IDs of the command groups in the root command's help.
const (
	GroupNode   = "node"
	GroupClient = "client"
)

// Args turns cobra's argument errors into usage errors.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		if err := check(cmd, a); err != nil {
			return WithHint(cmd, err)
		}
		return nil
	}
}

// OneArg requires exactly one argument, named by what in errors. An empty argument, as from an
// unset shell variable, counts as missing.
func OneArg(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		switch {
		case len(a) == 0, len(a) == 1 && a[0] == "":
			return WithHint(cmd, fmt.Errorf("%s is missing", what))
		case len(a) == 1:
			return nil
		}
		return WithHint(cmd, fmt.Errorf("one %s expected, not %d: %s", what, len(a), strings.Join(a, " ")))
	}
}

// SomeArgs requires at least one argument, named by what in errors. None may be empty.
func SomeArgs(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		if len(a) == 0 || slices.Contains(a, "") {
			return WithHint(cmd, fmt.Errorf("%s is missing", what))
		}
		return nil
	}
}

// CountGiven returns how many of some alternative flags are given.
func CountGiven(given ...bool) (n int) {
	for _, g := range given {
		if g {
			n++
		}
	}
	return n
}

// Parent completes and returns a command that only has subcommands.
func Parent(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.Args, cmd.RunE = NoSubcommand, NeedSubcommand
	cmd.AddCommand(subcommands...)
	return cmd
}

// NoSubcommand rejects an unknown subcommand and suggests a similar one.
func NoSubcommand(cmd *cobra.Command, a []string) error {
	if len(a) == 0 {
		return nil
	}
	err := fmt.Errorf("there is no command %q", cmd.CommandPath()+" "+a[0])
	cmd.SuggestionsMinimumDistance = 2
	if near := cmd.SuggestionsFor(a[0]); len(near) > 0 {
		err = fmt.Errorf("%w, did you mean %q?", err, near[0])
	}
	return WithHint(cmd, err)
}

// NeedSubcommand prints the help and fails. It is the RunE of commands that only have subcommands.
func NeedSubcommand(cmd *cobra.Command, _ []string) error {
	cmd.SetOut(cmd.ErrOrStderr())
	if err := cmd.Help(); err != nil {
		return err
	}
	return &UsageError{Err: fmt.Errorf("%s needs a command", cmd.CommandPath())}
}

// FlagError turns a flag parsing error into a usage error with a hint.
func FlagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if hint := foreignFlagHint(cmd, unknown.GetSpecifiedName()); hint != "" {
			err = fmt.Errorf("%w; %s", err, hint)
		} else if near := text.Nearest(unknown.GetSpecifiedName(), names); near != "" && unknown.GetSpecifiedShortnames() == "" {
			err = fmt.Errorf("%w, did you mean --%s?", err, near)
		}
	} else if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		err = fmt.Errorf("--%s: %w", invalid.GetFlag().Name, invalid.Unwrap())
	}
	return WithHint(cmd, err)
}

// WithHint makes err a usage error that refers to the command's help.
func WithHint(cmd *cobra.Command, err error) error {
	return &UsageError{Err: fmt.Errorf("%w (see '%s --help')", err, cmd.CommandPath())}
}
