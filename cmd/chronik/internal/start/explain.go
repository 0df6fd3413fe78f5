package start

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/internal/machine"
)

// explainResources adds the responsible flag and the next step to errors about the data directory
// or a port. Other errors, which may be joined with them, stay unchanged.
func explainResources(err error) error {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		var all []error
		for _, e := range several.Unwrap() {
			all = append(all, explainResources(e))
		}
		return errors.Join(all...)
	}
	if dir, ok := errors.AsType[*broker.DirError](err); ok {
		return explainDir(dir)
	}
	refused, ok := errors.AsType[*broker.PortError](err)
	if !ok {
		return err
	}
	setting := "--" + refused.Setting
	if strings.HasPrefix(refused.Setting, "listener ") {
		setting = refused.Setting
	}
	if isTransient(refused.Err) {
		return fmt.Errorf("%s %s: %w; check the address, or start again when the network is up", setting, refused.Addr, refused.Err)
	}
	_, port, splitErr := net.SplitHostPort(refused.Addr)
	if splitErr != nil || !errors.Is(err, syscall.EADDRINUSE) {
		return cli.Usagef("%s %s: %w", setting, refused.Addr, refused.Err)
	}
	return fmt.Errorf("%s %s: port %s is taken by %s; choose another one, or 0 for a free port", setting, refused.Addr, port, ownerOf(port))
}

// isTransient reports whether an address failed for a reason that can pass: the machine does not have
// it yet, or its name does not resolve yet. That is not a usage error, so that a service manager
// restarts the node.
func isTransient(err error) bool {
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return !strings.HasPrefix(dns.Name, "tcp/") // the lookup of a port that is not a number
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.ENODEV)
}

// ownerOf describes the process that listens on a local port, as far as the system reveals it.
func ownerOf(port string) string {
	var owners []string
	for _, pid := range machine.Listeners([]string{net.JoinHostPort("127.0.0.1", port)}) {
		name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if err == nil {
			owners = append(owners, fmt.Sprintf("%s, process %d", strings.TrimSpace(string(name)), pid))
		}
	}
	if len(owners) == 0 {
		return "another process"
	}
	return "another process (" + strings.Join(owners, "; ") + ")"
}

// explainDir returns the cause and the next step for an unusable data directory.
func explainDir(e *broker.DirError) error {
	why := e.Err
	if errno, ok := errors.AsType[syscall.Errno](e.Err); ok {
		why = errno // the system call and the path add nothing
	}
	if errors.Is(e.Err, fs.ErrPermission) {
		return cli.Usagef("data directory %s: %w; give this user write permission, or choose another one with --data-dir", e.Dir, why)
	}
	return cli.Usagef("data directory %s: %w; choose another one with --data-dir", e.Dir, why)
}
