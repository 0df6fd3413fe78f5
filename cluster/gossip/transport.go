package gossip

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// Faults blocks traffic from this node to others: packets are dropped and connections fail. Use it
// on both sides for a partition, or on one for a one-way cut. The zero value blocks nothing. Its
// methods are goroutine-safe.
type Faults struct {
	mu  sync.Mutex
	cut atomic.Pointer[map[string]bool]
}

// Cut stops what this node sends to these gossip addresses.
func (f *Faults) Cut(addrs ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := make(map[string]bool)
	if p := f.cut.Load(); p != nil {
		maps.Copy(next, *p)
	}
	for _, a := range addrs {
		next[a] = true
	}
	f.cut.Store(&next)
}

// Heal removes all cuts. Nodes that have declared each other dead stay separated until a Join.
func (f *Faults) Heal() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut.Store(nil)
}

func (f *Faults) isCut(addr string) bool {
	if f == nil {
		return false
	}
	p := f.cut.Load()
	return p != nil && (*p)[addr]
}

var errCut = errors.New("cut off by an injected fault")

// transport wraps memberlist's transport to add the advertised address and fault injection.
type transport struct {
	*memberlist.NetTransport
	faults *Faults
	ip     net.IP
	port   int
	seal   atomic.Pointer[sealer] // nil: memberlist encrypts everything or nothing

	streams chan net.Conn // inbound connections
	ended   chan struct{}
	end     func() // closes ended
}

// streamsMax limits the open inbound connections. Each is short-lived, or times out after
// Pace.TCPTimeout.
const streamsMax = 64

// stream is an inbound connection, not necessarily from a node.
type stream struct {
	net.Conn
	leave func()
}

// Close implements net.Conn.
func (s *stream) Close() error {
	s.leave()
	return s.Conn.Close()
}

// bound forwards inbound connections and closes those above streamsMax, until the transport shuts
// down.
func (t *transport) bound() {
	var open atomic.Int64
	for {
		select {
		case c := <-t.NetTransport.StreamCh():
			if open.Load() >= streamsMax {
				c.Close()
				continue
			}
			open.Add(1)
			if seal := t.seal.Load(); seal != nil {
				c = &answering{Conn: c, seal: seal}
			}
			select {
			case t.streams <- &stream{c, sync.OnceFunc(func() { open.Add(-1) })}:
			case <-t.ended:
				c.Close()
				return
			}
		case <-t.ended:
			return
		}
	}
}

// StreamCh returns the inbound connections.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown closes the transport. Its channels must be drained until it returns.
func (t *transport) Shutdown() error {
	defer t.end()
	return t.NetTransport.Shutdown()
}

// bindTries bounds the attempts to find a port that is free for both TCP and UDP.
const bindTries = 10

// listen binds TCP and UDP to the same port.
func listen(ip net.IP, port int, conf memberlist.NetTransportConfig, faults *Faults) (*transport, error) {
	conf.BindAddrs, conf.BindPort = []string{ip.String()}, port
	var err error
	for range bindTries {
		var t *memberlist.NetTransport
		if t, err = memberlist.NewNetTransport(&conf); err == nil {
			ended := make(chan struct{})
			own := &transport{
				NetTransport: t, faults: faults, ip: ip, port: t.GetAutoBindPort(),
				streams: make(chan net.Conn), ended: ended, end: sync.OnceFunc(func() { close(ended) }),
			}
			go own.bound()
			return own, nil
		}
		if port != 0 || !strings.Contains(err.Error(), "address already in use") {
			break
		}
	}
	return nil, fmt.Errorf("listen for gossip on %s: %w", ip, err)
}

// FinalAdvertiseAddr returns what Open has chosen.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) { return t.ip, t.port, nil }

// WriteToAddress sends a packet, unless it is cut.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if t.faults.isCut(a.Addr) {
		return time.Now(), nil
	}
	if seal := t.seal.Load(); seal != nil && seal.reads(a.Addr) {
		var err error
		if b, err = seal.packet(b); err != nil {
			return time.Time{}, err
		}
	}
	return t.NetTransport.WriteToAddress(b, a)
}

// WriteTo sends a packet, unless it is cut.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// DialAddressTimeout connects, unless it is cut.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if t.faults.isCut(a.Addr) {
		return nil, errCut
	}
	c, err := t.NetTransport.DialAddressTimeout(a, timeout)
	if seal := t.seal.Load(); err == nil && seal != nil && seal.reads(a.Addr) {
		c = &asking{Conn: c, seal: seal}
	}
	return c, err
}

// DialTimeout connects, unless it is cut.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// discard closes a transport that no memberlist owns. It drains the channels, because the
// transport's readers may be blocked on them.
func (t *transport) discard() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = t.Shutdown() // returns nil
	}()
	for {
		select {
		case <-done:
			return
		case <-t.PacketCh():
		case c := <-t.StreamCh():
			c.Close()
		}
	}
}
