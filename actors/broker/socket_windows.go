package broker

import (
	"errors"
	"net"
)

// port is a stub, because nodes do not run on Windows.
type port struct{ net.Listener }

func takePort(string) (*port, error) { return nil, errors.ErrUnsupported }

func (*port) open() (net.Listener, error) { return nil, errors.ErrUnsupported }
