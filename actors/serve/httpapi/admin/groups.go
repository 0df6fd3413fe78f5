package admin

import (
	"context"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/health/why"
	"chronik/actors/serve/httpapi"
	"chronik/protocol/adminapi"
)

func (a api) why(r *http.Request) (*adminapi.GroupDiagnosis, error) {
	f, err := groupFacts(r, a.opts.GroupFacts)
	if err != nil {
		return nil, err
	}
	d := why.Explain(f, viewerOf(r))
	if d.Type == "" && len(d.Causes) == 0 {
		if len(d.Notes) > 0 {
			return nil, adminapi.Refuse("%v. If its consumer is running, consider: %s", noGroup(d.Group), strings.Join(d.Notes, "; "))
		}
		return nil, noGroup(d.Group)
	}
	return d, nil
}

func (a api) groupHistory(r *http.Request) (*adminapi.GroupHistory, error) {
	f, err := groupFacts(r, a.opts.Group)
	if err != nil {
		return nil, err
	}
	if f.Group.Type == "" {
		return nil, noGroup(f.Group.Group)
	}
	return why.History(f, viewerOf(r)), nil
}

func groupFacts(r *http.Request, gather func(context.Context, string) (*why.Facts, error)) (*why.Facts, error) {
	group := r.PathValue("group")
	if !httpapi.PermissionsOf(r)(kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, group) {
		return nil, httpapi.Errorf(http.StatusForbidden, "you need DESCRIBE on group %q; see 'chronik acl explain'", group)
	}
	return gather(r.Context(), group)
}

func noGroup(name string) error {
	return adminapi.Refuse("group %q does not exist: no consumer has joined it or committed an offset; see 'chronik group list'", name)
}

func viewerOf(r *http.Request) why.Viewer {
	h := hiddenFrom(r)
	return why.Viewer{
		Denied: func(kind kmsg.ACLResourceType, name string) bool { return h != nil && h(kind, name) },
		May:    httpapi.PermissionsOf(r),
	}
}
