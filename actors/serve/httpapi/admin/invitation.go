package admin

import (
	"net/http"
	"time"
)

// Invite is the request for an [Invitation].
type Invite struct {
	// Seconds is its lifetime.
	Seconds int64 `json:"seconds"`
}

// Invitation lets one new node join a secured cluster.
type Invitation struct {
	Token string `json:"token"`
	// Addr is where the new node redeems the token.
	Addr    string    `json:"addr"`
	Expires time.Time `json:"expires"`
}

// InvitationMax is the longest lifetime of an invitation.
const InvitationMax = 7 * 24 * time.Hour

func (a api) invite(w http.ResponseWriter, r *http.Request) {
	var q Invite
	if !readJSON(w, r, &q) {
		return
	}
	if q.Seconds < 1 || q.Seconds > int64(InvitationMax/time.Second) {
		answer(w, http.StatusBadRequest, failure{"an invitation holds for a second at least, and a week at most"})
		return
	}
	i, err := a.opts.Invite(time.Duration(q.Seconds) * time.Second)
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	answer(w, http.StatusOK, i)
}
