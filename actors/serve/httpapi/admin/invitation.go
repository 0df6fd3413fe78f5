package admin

import (
	"net/http"
	"time"

	"chronik/protocol/adminapi"
)

func (a api) invite(w http.ResponseWriter, r *http.Request) {
	var q adminapi.Invite
	if !readJSON(w, r, &q) {
		return
	}
	if q.Seconds < 1 || q.Seconds > int64(adminapi.InvitationMax/time.Second) {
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
