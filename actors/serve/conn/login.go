package conn

import (
	"errors"
	"time"

	"chronik/protocol"
)

// loginTimeout is how long a client may take to log in where that is asked for.
const loginTimeout = 30 * time.Second

// errNoLogin ends the connection of a client that does not say who it is.
var errNoLogin = errors.New("the client has not logged in in time")

// admission is that a client has logged in.
type admission struct {
	user string
	// revoked returns why the user may not stay, nil if he may. It is asked from time to time
	// from another goroutine.
	revoked func() error
}

// Admit tells that the client has logged in as a user. Until then a listener with
// [Options.Login] reads short requests only, and not for long. Only the reader goroutine may
// call it; a later call has to name the same user.
func (c *Conn) Admit(user string, revoked func() error) {
	c.admitted.Store(&admission{user, revoked})
	c.log = c.log.With().Str("user", user).Logger()
	c.user = user
}

// ReadBare has the next frames be read without a request header, until it is called with
// false. Only the reader goroutine may call it.
func (c *Conn) ReadBare(bare bool) { c.bare = bare }

// Refuse ends the connection once the request that is being handled is answered. Only the
// reader goroutine may call it.
func (c *Conn) Refuse(reason error) { c.refused = &RefusalError{reason} }

// RefusalError ends the connection of a client that is not let in.
type RefusalError struct{ Err error }

func (e *RefusalError) Error() string { return e.Err.Error() }
func (e *RefusalError) Unwrap() error { return e.Err }

// AsksForLogin tells if the connection is one of a listener whose clients have to log in.
func (c *Conn) AsksForLogin() bool { return c.srv.opts.Login }

// shut tells if nobody has logged in who has to.
func (c *Conn) shut() bool { return c.srv.opts.Login && c.admitted.Load() == nil }

// frameBounds returns how long the next frame may be.
func (c *Conn) frameBounds() (least, most int64) {
	least, most = minRequestBytes, max(c.srv.opts.FrameBytesMax, c.srv.opts.CutBytesMax)
	if c.bare {
		least = 1
	}
	switch {
	case !c.shut():
	case c.tokenBytes > 0:
		most = tokenDiscardMax
	default:
		most = shortBytes // which takes nothing from others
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

// judgeLogin returns why a client may not stay.
func (c *Conn) judgeLogin(now time.Time) error {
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
