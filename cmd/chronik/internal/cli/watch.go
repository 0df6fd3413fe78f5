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

// watchPause is the refresh interval of --watch.
const watchPause = time.Second

// WatchPages prints the page from show repeatedly, until an interrupt or an error. With clearing,
// each page replaces the previous one on a terminal.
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
			page = "\x1b[H\x1b[2J" + page // clear the screen
		}
		if _, err := io.WriteString(out, page); err != nil {
			return err
		}
		if runtime.Sleep(ctx, watchPause) != nil {
			return nil
		}
	}
}
