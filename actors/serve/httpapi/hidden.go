package httpapi

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Hidden reports whether the name of a topic, group or transactional id is withheld from the user
// of a request. A nil Hidden withholds nothing.
type Hidden func(kind kmsg.ACLResourceType, name string) bool

// Permissions reports whether the user of a request may perform an operation on a resource.
type Permissions func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool

// hiddenKey is the context key of a request's [view].
type hiddenKey struct{}

// view is what the user of a request may see.
type view struct {
	hidden Hidden
	may    Permissions
}

// hide attaches to an authorized request what its user must not see. The callers of a public
// route are not authenticated, so they see no name.
func (a *Access) hide(r *http.Request, user string, needed Permission) *http.Request {
	v := view{may: func(kmsg.ACLOperation, kmsg.ACLResourceType, string) bool { return a.User == nil }}
	switch {
	case a.isOpen():
		return r
	case needed == Public:
		v.hidden = func(kmsg.ACLResourceType, string) bool { return true }
	case a.Hidden != nil:
		v.hidden = a.Hidden(user, r)
	}
	if needed != Public && a.Permissions != nil {
		v.may = a.Permissions(user, r)
	}
	return r.WithContext(context.WithValue(r.Context(), hiddenKey{}, v))
}

// HiddenFrom returns the names that the response to a request must not contain.
func HiddenFrom(r *http.Request) Hidden {
	v, _ := r.Context().Value(hiddenKey{}).(view)
	return v.hidden
}

// PermissionsOf returns the permissions of a request's user, for a response that includes more than
// the route's permission covers.
func PermissionsOf(r *http.Request) Permissions {
	if v, ok := r.Context().Value(hiddenKey{}).(view); ok {
		return v.may
	}
	return func(kmsg.ACLOperation, kmsg.ACLResourceType, string) bool { return true } // the API is open
}
