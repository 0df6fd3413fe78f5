package cli

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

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
