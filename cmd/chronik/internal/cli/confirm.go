package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/protocol/text"
)

// YesFlag is the --yes flag of destructive commands.
type YesFlag struct{ yes bool }

// AddYes defines --yes on cmd.
func (f *YesFlag) AddYes(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "skip the confirmation prompt")
}

// ConfirmDelete prompts for confirmation unless --yes was given, and fails without a terminal. what
// names the object in errors, and all describes it in the prompt.
func (f *YesFlag) ConfirmDelete(cmd *cobra.Command, what, all string) error {
	return f.Confirm(cmd, deletion, what, all)
}

// act holds the verb forms of an action that needs confirmation.
type act struct{ question, doing, done string }

// The actions that need confirmation.
var (
	deletion = act{"Delete", "deleting", "deleted"}
	Aborting = act{"Abort", "aborting", "aborted"}
)

// Confirm is ConfirmDelete for any action.
func (f *YesFlag) Confirm(cmd *cobra.Command, a act, what, all string) error {
	if f.yes {
		return nil
	}
	if !OnTerminal(cmd.InOrStdin()) {
		return Usagef("%s %s needs --yes, because stdin is not a terminal", a.doing, what)
	}
	text.Fprintf(cmd.ErrOrStderr(), "%s %s? [y/N] ", a.question, all)
	line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	if answer := strings.ToLower(strings.TrimSpace(line)); err != nil || answer != "y" && answer != "yes" {
		return fmt.Errorf("nothing was %s", a.done)
	}
	return nil
}

// A Deleter deletes named objects and calls outcome for each. It returns an error only if it tried
// none of them.
type Deleter func(ctx context.Context, a *kadm.Client, names []string, outcome func(name string, err error)) error

// DeleteCommand completes and returns a command that deletes the objects of a kind that its arguments
// name. prompt is a format that describes their names in the confirmation prompt.
func DeleteCommand(kind, prompt string, remove Deleter, cmd *cobra.Command) *cobra.Command {
	var f ClientFlags
	var yes YesFlag
	f.Add(cmd, "print the deleted "+kind+"s as JSON")
	yes.AddYes(cmd)
	cmd.Aliases, cmd.Args = []string{"rm"}, SomeArgs(kind+" name")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		what := strings.Join(names, ", ")
		if err := yes.ConfirmDelete(cmd, what, fmt.Sprintf(prompt, what)); err != nil {
			return err
		}
		return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
			deleted := []string{}
			var errs []error
			if err := remove(ctx, a, names, func(name string, err error) {
				if errs = append(errs, err); err == nil {
					deleted = append(deleted, name)
				}
			}); err != nil {
				return err
			}
			return errors.Join(append(errs, f.printDeleted(cmd, kind, deleted))...)
		})
	}
	return cmd
}

func (f *ClientFlags) printDeleted(cmd *cobra.Command, kind string, names []string) error {
	if f.JSON {
		return PrintJSON(cmd.OutOrStdout(), map[string]any{"deleted": names})
	}
	for _, name := range names {
		if _, err := text.Fprintf(cmd.OutOrStdout(), "deleted %s %s\n", kind, name); err != nil {
			return err
		}
	}
	return nil
}
