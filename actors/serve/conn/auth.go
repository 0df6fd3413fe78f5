package conn

import (
	"errors"
	"time"

	"chronik/protocol"
)

// loginTimeout is how long a client of a SASL listener may take to authenticate.
const loginTimeout = 30 * time.Second

// errNoLogin closes a connection after loginTimeout.
var errNoLogin = errors.New("the client did not authenticate in time")

// admission records a successful authentication.
type admission struct {
	user string
	// revoked returns an error once the connection must be closed. The watchdog calls it
	// periodically.
	revoked func() error
}

// Admit records that the client has authenticated as user. Until then, a listener with
// [Options.Login] reads only short requests, for a limited time. Only the reader goroutine may call
// it, always with the same user.
func (c *Conn) Admit(user string, revoked func() error) {
	c.admitted.Store(&admission{user, revoked})
	c.log = c.log.With().Str("user", user).Logger()
	c.user = user
}

// ReadBare sets whether the next frames lack a request header. Only the reader goroutine may call
// it.
func (c *Conn) ReadBare(bare bool) { c.bare = bare }

// Refuse closes the connection after the response to the current request. Only the reader goroutine
// may call it.
func (c *Conn) Refuse(reason error) { c.refused = &RefusalError{reason} }

// RefusalError closes the connection of a client that failed to authenticate.
type RefusalError struct{ Err error }

func (e *RefusalError) Error() string { return e.Err.Error() }
func (e *RefusalError) Unwrap() error { return e.Err }

// AsksForLogin reports whether the connection's listener requires SASL.
func (c *Conn) AsksForLogin() bool { return c.srv.opts.Login }

// unauthenticated reports whether the client still has to authenticate.
func (c *Conn) unauthenticated() bool { return c.srv.opts.Login && c.admitted.Load() == nil }

// frameBounds returns how long the next frame may be.
func (c *Conn) frameBounds() (least, most int64) {
	least, most = minRequestBytes, max(c.srv.opts.FrameBytesMax, c.srv.opts.CutBytesMax)
	if c.bare {
		least = 1
	}
	switch {
	case !c.unauthenticated():
	case c.tokenBytes > 0:
		most = tokenDiscardMax
	default:
		most = shortBytes // short requests never block other clients
	}
	return least, most
}

// parse reads the header of a request, if it has one.
func (c *Conn) parse(r *Request) (err error) {
	if c.bare {
		r.Header, r.Body = protocol.RequestHeader{Key: protocol.SaslAuthenticate}, r.frame.Bytes()
		return nil
	}
	r.Header, r.Body, err = protocol.ParseRequestHeader(r.frame.Bytes())
	return err
}

// checkAuthentication returns an error if authentication has timed out or was revoked.
func (c *Conn) checkAuthentication(now time.Time) error {
	if !c.srv.opts.Login {
		return nil
	}
	a := c.admitted.Load()
	if a == nil {
		if now.Sub(c.opened) > loginTimeout {
			return errNoLogin
		}
		return nil
	}
	return a.revoked()
}
