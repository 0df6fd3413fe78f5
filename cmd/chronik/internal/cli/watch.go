package cli

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/runtime"
)

// watchPause is the time between two looks with --watch.
const watchPause = time.Second

// WatchPages shows a page again and again, until interrupted or an error. On a
// terminal each takes the place of the one before if clearing is wanted.
func WatchPages(cmd *cobra.Command, clearing bool, show func(context.Context) (string, error)) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	out := cmd.OutOrStdout()
	for {
		page, err := show(ctx)
		if err != nil || ctx.Err() != nil {
			return err
		}
		if clearing && OnTerminal(out) {
			page = "\x1b[H\x1b[2J" + page // from the top of an empty screen
		}
		if _, err := io.WriteString(out, page); err != nil {
			return err
		}
		if runtime.Sleep(ctx, watchPause) != nil {
			return nil
		}
	}
}
