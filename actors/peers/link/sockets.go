package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"chronik/actors/runtime"
)

const (
	readBufferBytes = 64 << 10
	// writeBytes is about how much one write takes.
	writeBytes = 1 << 20
	// tlsPieceBytes is how much one write through TLS takes: a write that
	// timed out cannot be continued there, so that each piece gets its time.
	tlsPieceBytes = 64 << 10
)

// sockets is the port to the real network.
type sockets struct {
	n     *Network
	slots chan struct{} // connections that have not said who they are
}

func newSockets(n *Network) *sockets {
	return &sockets{n: n, slots: make(chan struct{}, n.opts.Limits.Handshakes)}
}

// dial implements dialer.
func (s *sockets) dial(req dialRequest, done func(conn, answer, error)) (cancel func()) {
	ctx, cancel := context.WithTimeout(s.n.ctx, s.n.opts.Timing.Connect)
	s.n.wg.Go(func() {
		defer cancel()
		c, a, err := s.connect(ctx, req)
		if err != nil {
			done(nil, a, err)
			return
		}
		done(c, a, nil)
	})
	return cancel
}

func (s *sockets) connect(ctx context.Context, req dialRequest) (*socket, answer, error) {
	if s.n.opts.Faults.cut(req.hello.target, req.hello.lane, Out) {
		return nil, answer{}, errors.New("cut by an injected fault")
	}
	nc, err := s.open(ctx, req)
	if err != nil {
		return nil, answer{}, err
	}
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	c := newSocket(s.n, nc, req.hello.lane)
	a, err := c.introduce(req.hello)
	if err != nil {
		c.close()
		return nil, answer{}, fmt.Errorf("%s: %w", req.addr, err)
	}
	return c, a, nil
}

// introduce sends this node's hello and reads the response.
func (c *socket) introduce(h hello) (answer, error) {
	if err := c.nc.SetDeadline(time.Now().Add(c.n.opts.Timing.Connect)); err != nil {
		return answer{}, err
	}
	if _, err := c.nc.Write(h.encode()); err != nil {
		return answer{}, err
	}
	body, err := readHandshake(c.br)
	if err != nil {
		return answer{}, err
	}
	a, err := decodeAnswer(body)
	if err != nil {
		return answer{}, err
	}
	return a, c.nc.SetDeadline(time.Time{})
}

// accept serves the listener until it is closed.
func (s *sockets) accept() {
	pause := 5 * time.Millisecond
	for {
		nc, err := s.n.opts.Listener.Accept()
		if err == nil {
			pause = 5 * time.Millisecond
			s.greeted(nc)
			continue
		}
		if s.n.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		s.n.log.Error().Err(err).Msg("accept") // out of descriptors, most likely
		if runtime.Sleep(s.n.ctx, pause) != nil {
			return
		}
		pause = min(2*pause, time.Second)
	}
}

// greeted starts the handshake of a connection, if there is a place for it.
func (s *sockets) greeted(nc net.Conn) {
	select {
	case s.slots <- struct{}{}:
	default:
		nc.Close()
		return
	}
	s.n.wg.Go(func() {
		ctx, cancel := context.WithTimeout(s.n.ctx, s.n.opts.Timing.Connect)
		dialed := nc // nc is wrapped below, while this may run
		stop := context.AfterFunc(ctx, func() { dialed.Close() })
		err := s.welcome(ctx, nc)
		if stop(); err != nil {
			nc.Close()
			s.n.log.Debug().Stringer("from", nc.RemoteAddr()).Err(err).Msg("handshake failed")
		}
		cancel()
		<-s.slots
	})
}

// welcome ends with a connection that was taken in, or an error.
func (s *sockets) welcome(ctx context.Context, nc net.Conn) error {
	nc, err := s.unwrap(ctx, nc)
	if err != nil {
		return err
	}
	if err := nc.SetDeadline(time.Now().Add(s.n.opts.Timing.Connect)); err != nil {
		return err
	}
	if isGuest(nc) {
		return s.answerGuest(nc)
	}
	c := newSocket(s.n, nc, 0)
	if err := s.receive(c); err != nil {
		c.close()
		return err
	}
	return nil
}

// receive reads a hello, responds to it and accepts the connection.
func (s *sockets) receive(c *socket) error {
	nc := c.nc
	body, err := readHandshake(c.br)
	if err != nil {
		return err
	}
	h, err := decodeHello(body)
	if err != nil {
		return err
	}
	if s.n.opts.Faults.cut(h.name, h.lane, In) {
		return errors.New("cut by an injected fault")
	}
	c.lane = h.lane
	misnamed := s.n.checkCaller(leafOf(nc), h.name)
	if errors.Is(misnamed, errUnannounced) {
		return misnamed
	}
	a := s.n.admit(h, misnamed)
	if _, err := nc.Write(a.encode()); err != nil {
		return err
	}
	if !a.accepted {
		return &refusedError{a.sentence}
	}
	if err := nc.SetDeadline(time.Time{}); err != nil {
		return err
	}
	b := s.n.arrived(h, a, c)
	if b == nil {
		return errReplaced // or the node is closing
	}
	c.start(b)
	return nil
}
