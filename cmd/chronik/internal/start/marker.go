package start

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/rs/zerolog"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
)

// withFailureMarker runs a node, and breaks the restart loop of a process manager that cannot tell
// exit codes apart, such as Docker. A storage failure is recorded in the marker file. The next start
// finds it and, instead of running, waits until it is stopped; the start after that runs again.
func withFailureMarker(ctx context.Context, marker string, log *zerolog.Logger, run func() error) error {
	if marker == "" {
		return run()
	}
	failure, err := os.ReadFile(marker)
	if errors.Is(err, fs.ErrNotExist) {
		err := run()
		if cli.ExitCode(err) == broker.ExitStorage {
			return errors.Join(err, os.WriteFile(marker, []byte(failureMarkerPrefix+err.Error()), 0o600))
		}
		return err
	}
	if err != nil {
		return fmt.Errorf("--storage-failure-marker: %w", err)
	}
	cause, ours := strings.CutPrefix(string(failure), failureMarkerPrefix)
	if !ours {
		return cli.Usagef("--storage-failure-marker: %s exists and was not written by a node; choose another file", marker)
	}
	ctx, stop := cli.UntilSignal(ctx)
	defer stop()
	if err := os.Remove(marker); err != nil {
		return fmt.Errorf("--storage-failure-marker: %w", err)
	}
	log.Error().Str("failure", cause).Msg("the previous run ended with a storage failure, so this node does not start; check the disk, then restart it")
	<-ctx.Done()
	return &cli.ExitError{Code: broker.ExitStorage, Err: errors.New(cause)}
}

// failureMarkerPrefix identifies a marker file, so that no other file is removed in its place.
const failureMarkerPrefix = "chronik exited: "
