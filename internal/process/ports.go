package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Ports are allocated in blocks. A process reserves a block by listening on its first port until it
// exits, so concurrent test binaries never hand out the same port.
const (
	firstPort  = 15_000
	lastPort   = 30_000
	blockPorts = 100
)

// ports is the state of this process's allocator.
var ports struct {
	mu     sync.Mutex
	guards []net.Listener // on the first ports of its blocks; never closed
	next   int
	end    int
}

// FreeAddr returns an unused loopback address that it has not returned before. The port is below
// the ephemeral range: otherwise a client that dials a dead node could connect to itself and keep
// the node from restarting.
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

// claim reserves a random block.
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
