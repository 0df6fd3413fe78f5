package admin

import (
	"context"
	"net/http"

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
	if hiddenFrom(r).group(group) {
		return nil, httpapi.Errorf(http.StatusForbidden, "an ACL denies you DESCRIBE on group %q", group)
	}
	return gather(r.Context(), group)
}

func noGroup(name string) error {
	return adminapi.Refuse("group %q does not exist: no consumer has joined it or committed an offset; see 'chronik group list'", name)
}

func viewerOf(r *http.Request) why.Viewer {
	h := hiddenFrom(r)
	return why.Viewer{
		Hidden: func(kind kmsg.ACLResourceType, name string) bool { return h != nil && h(kind, name) },
		May:    httpapi.PermissionsOf(r),
	}
}
