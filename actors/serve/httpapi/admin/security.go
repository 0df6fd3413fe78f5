package admin

import (
	"net/http"
	"time"

	"chronik/actors/serve/httpapi"
	"chronik/protocol/adminapi"
)

func (a api) invite(_ *http.Request, q adminapi.Invite) (*adminapi.Invitation, error) {
	if most := int64(adminapi.InvitationMax / time.Second); q.Seconds < 1 || q.Seconds > most {
		return nil, httpapi.Errorf(http.StatusBadRequest, "the lifetime of an invitation must be between 1 and %d seconds (a week)", most)
	}
	return a.opts.Invite(time.Duration(q.Seconds) * time.Second)
}

func (a api) rotation(r *http.Request) (*adminapi.Rotation, error) {
	return a.opts.Rotation(r.Context())
}

func (a api) policy(*http.Request) (*adminapi.AccessPolicy, error) { return a.opts.Policies.Policy() }

func (a api) changePolicy(r *http.Request, c adminapi.PolicyChange) (*adminapi.AccessPolicy, error) {
	return a.opts.Policies.ChangePolicy(r.Context(), &c)
}
