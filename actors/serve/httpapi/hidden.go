package httpapi

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Hidden reports whether the name of a topic, group or transactional id is withheld from the user
// of a request. A nil Hidden withholds nothing.
type Hidden func(kind kmsg.ACLResourceType, name string) bool

// hiddenKey is the context key of a request's [Hidden].
type hiddenKey struct{}

// hide attaches to an authorized request what its user must not see. The callers of a public
// route are not authenticated, so they see no name.
func (a *Access) hide(r *http.Request, user string, needed Permission) *http.Request {
	var h Hidden
	switch {
	case a.isOpen():
		return r
	case needed == Public:
		h = func(kmsg.ACLResourceType, string) bool { return true }
	case a.Hidden != nil:
		h = a.Hidden(user, r)
	}
	return r.WithContext(context.WithValue(r.Context(), hiddenKey{}, h))
}

// HiddenFrom returns the names that the response to a request must not contain.
func HiddenFrom(r *http.Request) Hidden {
	h, _ := r.Context().Value(hiddenKey{}).(Hidden)
	return h
}
