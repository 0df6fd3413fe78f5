package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"
)

// confirmEvery is the pause between two looks at what a peer shows.
const confirmEvery = 200 * time.Millisecond

// Join meets the nodes at the given addresses (host:port; names are resolved
// here, all their addresses are tried) and waits until a peer shows this
// process. It blocks, for seconds at unreachable addresses: run it on a
// goroutine. ctx ends it between two addresses.
//
// It returns how many addresses were reached. The error, also with some reached,
// is a [*JoinError] with the reason of each that was not, or wraps
// [ErrNameTaken] (fatal; a Conflict event was handed over) or [ErrUnconfirmed].
// Our own addresses are left out silently; memberlist would report that it has joined itself.
func (g *Gossip) Join(ctx context.Context, addrs []string) (int, error) {
	g.joinMu.Lock()
	defer g.joinMu.Unlock()
	var failed []JoinFailure
	var reached []string
	for _, addr := range addrs {
		if err := ctx.Err(); err != nil {
			failed = append(failed, JoinFailure{Addr: addr, Err: err})
			continue
		}
		at, err := g.joinOne(ctx, addr)
		if err != nil {
			failed = append(failed, JoinFailure{Addr: addr, Err: err})
		}
		if at != "" {
			reached = append(reached, at)
		}
	}
	if len(reached) > 0 {
		if err := g.confirm(ctx, reached); err != nil {
			return len(reached), err
		}
	}
	if len(failed) > 0 {
		return len(reached), &JoinError{Failures: failed}
	}
	return len(reached), nil
}

// joinOne returns the IP and port that was reached; empty without an error for ourselves.
func (g *Gossip) joinOne(ctx context.Context, addr string) (string, error) {
	host, port, err := splitPort(addr)
	if err != nil {
		return "", err
	}
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	exchange := g.exchange
	if g.isSeed(addr) {
		g.noteSeed(addr, ips, port)
		exchange = g.exchangeWithSeed
	}
	if err != nil {
		return "", err
	}
	reached := ""
	for _, ip := range ips {
		if g.isSelf(ip.IP, port) {
			continue
		}
		at := net.JoinHostPort(ip.String(), strconv.Itoa(port))
		if e := exchange(at); e != nil {
			err = e
			continue
		}
		reached = at
	}
	if reached != "" {
		return reached, nil
	}
	return "", err
}

func (g *Gossip) exchange(at string) error {
	if g.closed.Load() {
		return ErrClosed
	}
	_, err := g.list.Join([]string{at})
	if err == nil {
		return nil
	}
	err = classify(err)
	if g.seal != nil && errors.Is(err, ErrKeys) { // it was not known to have keys, and reads nothing else
		g.seal.insisted.Store(&at)
		defer g.seal.insisted.Store(nil)
		if _, err := g.list.Join([]string{at}); err != nil {
			return classify(err)
		}
		return nil
	}
	return err
}

// isSelf recognizes our own listener under any of the machine's addresses.
func (g *Gossip) isSelf(ip net.IP, port int) bool {
	if net.JoinHostPort(ip.String(), strconv.Itoa(port)) == g.addr {
		return true
	}
	if port != g.bound.Port {
		return false
	}
	if !g.bound.IP.IsUnspecified() {
		return ip.Equal(g.bound.IP)
	}
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	own, err := g.opts.interfacesForTesting()
	if err != nil {
		return false
	}
	for _, o := range own {
		if o.Equal(ip) {
			return true
		}
	}
	return false
}

// confirm waits until a peer shows our name with our address and boot epoch.
func (g *Gossip) confirm(ctx context.Context, peers []string) error {
	deadline := time.NewTimer(g.opts.Profile.ConfirmTimeout)
	defer deadline.Stop()
	late := false
	for turn := 0; ; turn++ {
		ok, r, epoch := g.table.standing()
		if ok {
			return nil
		}
		if r.addr != "" && (epoch >= r.epoch || late) && g.answers(r.addr) {
			return g.taken(r.addr)
		}
		if late {
			return g.unconfirmed(r.addr)
		}
		if turn > 0 { // the first look comes at once: the peer's answer preceded our merge
			select {
			case <-ctx.Done():
				return fmt.Errorf("%w: %w", ErrUnconfirmed, ctx.Err())
			case <-deadline.C:
				late = true
			case <-time.After(confirmEvery):
			}
		}
		// An error here shows again below, as no confirmation.
		_ = g.exchange(peers[turn%len(peers)])
	}
}

// answers reports whether a process at addr answers to our name. It asks twice,
// because packets get lost.
func (g *Gossip) answers(addr string) bool {
	udp, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return false
	}
	for range 2 {
		if _, err := g.list.Ping(g.opts.Self.Name, udp); err == nil {
			return true
		}
	}
	return false
}

func (g *Gossip) taken(theirs string) error {
	name := g.opts.Self.Name
	g.log.Error().Str("node", name).Str("addr", g.addr).Str("other", theirs).
		Msg("node name is taken by a live process")
	g.opts.Events(&Conflict{Name: name, Ours: g.addr, Theirs: theirs, Fatal: true})
	return fmt.Errorf("%w: a live node at %s is named %s, as is this node at %s; give each node a unique name, or stop the other node",
		ErrNameTaken, theirs, name, g.addr)
}

func (g *Gossip) unconfirmed(rival string) error {
	if rival == "" {
		return fmt.Errorf("%w: peers were reached but do not list node %s yet", ErrUnconfirmed, g.opts.Self.Name)
	}
	return fmt.Errorf("%w: peers still list node %s at %s, which does not respond; they will accept this node at %s once they declare the old address dead",
		ErrUnconfirmed, g.opts.Self.Name, rival, g.addr)
}
