package start

import (
	"net"
	"os"

	"chronik/actors/broker"
)

// tell is notify for a node. One that a service manager does not hear works all the same.
func notifyState(cfg broker.Config, state string) {
	if err := notify(state); err != nil {
		cfg.Logger.Warn().Err(err).Msg("the service manager cannot be told how the node gets on")
	}
}

// notify tells the service manager that started the program how it gets on, as
// sd_notify(3) does. Without one it does nothing.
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
