package start

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"

	"github.com/rs/zerolog"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
)

// notifyState calls notify and logs a failure, which does not affect the node.
func notifyState(cfg broker.Config, state string) {
	if err := notify(state); err != nil {
		cfg.Logger.Warn().Err(err).Msg("cannot notify the service manager")
	}
}

// notify sends a state to the service manager, as sd_notify(3) does. Without a service manager it
// does nothing.
func notify(state string) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // a datagram is gone by then
	_, err = conn.Write([]byte(state))
	return err
}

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
