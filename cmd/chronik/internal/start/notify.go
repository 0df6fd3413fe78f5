package start

import (
	"net"
	"os"

	"chronik/actors/broker"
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
