//go:build unix

package broker

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// port is a TCP port that is bound but does not listen until open is called. The kernel refuses
// connections meanwhile, so clients try the next node immediately. As a [net.Listener] it accepts
// nothing.
type port struct {
	fd   int
	addr net.Addr
}

// errClosedPort aborts the creation of a listener between bind and listen. Accept returns it too.
var errClosedPort = errors.New("the port is not open yet")

// backlog requests the maximum; the kernel lowers it to its own limit.
const backlog = 1<<16 - 1

// takePort binds addr, a host:port; port 0 picks a free port. It fails if another process listens
// there.
func takePort(addr string) (*port, error) {
	var p *port
	// Package net resolves the address and creates the socket, and Control keeps a duplicate of its
	// descriptor.
	config := net.ListenConfig{Control: func(network, resolved string, c syscall.RawConn) (err error) {
		if ctlErr := c.Control(func(fd uintptr) { p, err = bindPort(fd, network, resolved) }); ctlErr != nil {
			return ctlErr
		}
		if err != nil {
			return err
		}
		return errClosedPort
	}}
	config.SetMultipathTCP(false) // MPTCP would create another socket before this one
	if _, err := config.Listen(context.Background(), "tcp", addr); !errors.Is(err, errClosedPort) {
		return nil, err
	}
	return p, nil
}

func bindPort(socket uintptr, network, resolved string) (*port, error) {
	at, err := net.ResolveTCPAddr("tcp", resolved) // tcp6 does not resolve 0.0.0.0
	if err != nil {
		return nil, err
	}
	fd, err := unix.FcntlInt(socket, unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("fcntl", err)
	}
	p := &port{fd: fd}
	if err := unix.Bind(fd, socketAddr(at, strings.HasSuffix(network, "6"))); err != nil {
		p.Close() //nolint:errcheck // the first error is returned
		return nil, os.NewSyscallError("bind", err)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		p.Close() //nolint:errcheck // the first error is returned
		return nil, os.NewSyscallError("getsockname", err)
	}
	switch a := bound.(type) {
	case *unix.SockaddrInet4:
		p.addr = &net.TCPAddr{IP: a.Addr[:], Port: a.Port}
	case *unix.SockaddrInet6:
		p.addr = &net.TCPAddr{IP: a.Addr[:], Port: a.Port, Zone: at.Zone}
	}
	return p, nil
}

// socketAddr converts an address for an IPv4 or IPv6 socket. An IPv6 wildcard socket accepts both
// families.
func socketAddr(at *net.TCPAddr, v6 bool) unix.Sockaddr {
	if !v6 {
		a := &unix.SockaddrInet4{Port: at.Port}
		copy(a.Addr[:], at.IP.To4())
		return a
	}
	a := &unix.SockaddrInet6{Port: at.Port}
	if !at.IP.IsUnspecified() {
		copy(a.Addr[:], at.IP.To16())
	}
	if link, err := net.InterfaceByName(at.Zone); err == nil {
		a.ZoneId = uint32(link.Index)
	} else if n, err := strconv.ParseUint(at.Zone, 10, 32); err == nil {
		a.ZoneId = uint32(n)
	}
	return a
}

// open starts listening. The returned listener owns the port.
func (p *port) open() (net.Listener, error) {
	if err := unix.Listen(p.fd, backlog); err != nil {
		return nil, os.NewSyscallError("listen", err)
	}
	file := os.NewFile(uintptr(p.fd), "port")
	defer file.Close() // the listener has a descriptor of its own
	p.fd = -1
	return net.FileListener(file)
}

// Accept implements net.Listener.
func (p *port) Accept() (net.Conn, error) { return nil, errClosedPort }

// Close implements net.Listener.
func (p *port) Close() error { return unix.Close(p.fd) }

// Addr implements net.Listener.
func (p *port) Addr() net.Addr { return p.addr }
