package handlers

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
)

// authorizeListGroups hides the groups that the client may not describe.
func (*Handler) authorizeListGroups(a *permissions, _ *kmsg.ListGroupsRequest) restricted {
	if a.sees(toDescribe, theCluster, authz.ClusterName) {
		return restricted{}
	}
	return restricted{complete: func(resp kmsg.Response) {
		r := resp.(*kmsg.ListGroupsResponse)
		r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !a.sees(toDescribe, aGroup, g.Group) })
	}}
}
