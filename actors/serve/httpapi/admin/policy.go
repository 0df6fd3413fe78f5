package admin

import (
	"context"
	"net/http"

	"chronik/protocol/adminapi"
)

// Policies shows and changes the access policy. A [adminapi.Refusal] results in status 409, any other
// error in 503.
type Policies interface {
	Policy() (*adminapi.AccessPolicy, error)
	ChangePolicy(ctx context.Context, c *adminapi.PolicyChange) (*adminapi.AccessPolicy, error)
}

func (a api) policy(w http.ResponseWriter, _ *http.Request) {
	p, err := a.opts.Policies.Policy()
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, p)
}

func (a api) changePolicy(w http.ResponseWriter, r *http.Request) {
	var c adminapi.PolicyChange
	if !readJSON(w, r, &c) {
		return
	}
	p, err := a.opts.Policies.ChangePolicy(r.Context(), &c)
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, p)
}
