package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"
)

// confirmEvery is the interval between checks of whether a peer lists this process.
const confirmEvery = 200 * time.Millisecond

// Join contacts the nodes at the given host:port addresses, trying every IP address of a name, and
// waits until a peer lists this process. It can block for seconds at an unreachable address. ctx is
// checked between addresses.
//
// It returns the number of addresses reached. Even if some were reached, the error can be a
// [*JoinError] with the cause for each of the others, or wrap [ErrNameTaken] (fatal; a Conflict
// event was delivered) or [ErrUnconfirmed]. This node's own addresses are skipped, because
// memberlist would report a successful join with itself.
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
	if g.seal != nil && errors.Is(err, ErrKeys) { // the peer turns out to require encryption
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
		if turn > 0 { // check again immediately the first time: the peer responded before it merged our state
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
