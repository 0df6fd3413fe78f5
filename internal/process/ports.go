package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Ports come in blocks, and a process that gives ports out holds the first one of
// its block as long as it runs: several test programs at a time, which start
// nodes that are told their ports before they listen, never give out the same.
const (
	firstPort  = 15_000
	lastPort   = 30_000
	blockPorts = 100
)

// ports is what this process may still give out.
var ports struct {
	mu     sync.Mutex
	guards []net.Listener // on the first ports of its blocks; never closed
	next   int
	end    int
}

// FreeAddr returns an address that nobody listens on and that it has not returned
// before. Its port is below those that the system gives to outgoing connections: a
// client that knocks at the port of a dead node may otherwise be connected to
// itself, and keep the node from coming back.
func FreeAddr() (string, error) {
	ports.mu.Lock()
	defer ports.mu.Unlock()
	last := errors.New("all are taken")
	for range 10 * blockPorts {
		if ports.next >= ports.end {
			if err := claim(); err != nil {
				last = err
				continue
			}
		}
		addr := local(ports.next)
		ports.next++
		ln, err := net.Listen("tcp", addr)
		if err == nil {
			return addr, ln.Close()
		}
		last = err
	}
	return "", fmt.Errorf("no free port: %w", last)
}

// claim takes one more block that no other process has.
func claim() error {
	first := firstPort + rand.IntN((lastPort-firstPort)/blockPorts)*blockPorts
	guard, err := net.Listen("tcp", local(first))
	if err != nil {
		return err
	}
	ports.guards = append(ports.guards, guard)
	ports.next, ports.end = first+1, first+blockPorts
	return nil
}

func local(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
