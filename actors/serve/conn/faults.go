package conn

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// errInjected closes a connection because of an injected fault.
var errInjected = errors.New("closed by an injected fault")

// Fault describes a fault to inject into client requests.
type Fault struct {
	// Match selects the affected clients by address.
	Match func(client string) bool
	// Kill closes the connection, alternately before the request is handled and before its
	// response.
	Kill bool
	// Delay is how long a request waits before it is handled.
	Delay time.Duration
	// Probability for each request, in (0, 1].
	Probability float64
	// Count ends the fault after that many hits. 0 means no limit.
	Count uint64
	Seed  uint64
}

// Faults inject faults into a node's client connections. Unused they cost one
// atomic load per request. All methods are goroutine-safe.
type Faults struct {
	armed atomic.Bool

	mu    sync.Mutex // guards the rest
	rules []*InjectedFault
}

// InjectedFault is an active fault.
type InjectedFault struct {
	faults *Faults
	fault  Fault
	done   chan struct{}

	// Guarded by faults.mu.
	rng     *rand.Rand
	struck  uint64
	clients []string // that it has hit, the first few
}

// clientsMax bounds the clients that a fault remembers to have hit.
const clientsMax = 16

// Inject activates a fault.
func (f *Faults) Inject(fault Fault) *InjectedFault {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := &InjectedFault{faults: f, fault: fault, done: make(chan struct{}), rng: rand.New(rand.NewPCG(fault.Seed, 7))}
	f.rules = append(f.rules, i)
	f.armed.Store(true)
	return i
}

// Remove deactivates the fault immediately and releases delayed requests. Call it once.
func (i *InjectedFault) Remove() {
	f := i.faults
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = slices.DeleteFunc(f.rules, func(o *InjectedFault) bool { return o == i })
	f.armed.Store(len(f.rules) > 0)
	close(i.done)
}

// Struck returns how many requests it has hit.
func (i *InjectedFault) Struck() uint64 {
	i.faults.mu.Lock()
	defer i.faults.mu.Unlock()
	return i.struck
}

// Clients returns some of the clients that it has hit.
func (i *InjectedFault) Clients() []string {
	i.faults.mu.Lock()
	defer i.faults.mu.Unlock()
	return slices.Clone(i.clients)
}

// choose returns the faults that hit a client's request, and whether to drop the response.
func (f *Faults) choose(client string) (hit []*InjectedFault, lose bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, i := range f.rules {
		if i.fault.Count > 0 && i.struck >= i.fault.Count || !i.fault.Match(client) || i.rng.Float64() >= i.fault.Probability {
			continue
		}
		i.struck++
		if len(i.clients) < clientsMax && !slices.Contains(i.clients, client) {
			i.clients = append(i.clients, client)
		}
		hit = append(hit, i)
		if i.fault.Kill {
			lose = lose || i.struck%2 == 0
		}
	}
	return hit, lose
}

// injectFaults applies the faults before a request is handled. An error closes the connection.
func (c *Conn) injectFaults() error {
	f := c.srv.opts.Faults
	if f == nil || !f.armed.Load() {
		return nil
	}
	hit, lose := f.choose(c.nc.RemoteAddr().String())
	if lose {
		c.socket.Close() // the request is handled, but its response is lost
	}
	for _, i := range hit {
		if i.fault.Kill {
			if lose {
				continue
			}
			return errInjected
		}
		c.waited = true
		wait := time.NewTimer(i.fault.Delay)
		select {
		case <-wait.C:
		case <-i.done:
		case <-c.ctx.Done():
		}
		wait.Stop()
	}
	return nil
}
