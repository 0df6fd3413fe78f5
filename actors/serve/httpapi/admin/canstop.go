package admin

import (
	"cmp"
	"net/http"
	"strconv"

	"chronik/protocol/adminapi"
)

func (a api) canStop(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	allow, err := strconv.ParseBool(cmp.Or(query.Get("allow_single_replica"), "false"))
	if err != nil {
		answer(w, http.StatusBadRequest, failure{"allow_single_replica must be true or false"})
		return
	}
	if query.Has("node") && query.Get("node") == "" {
		answer(w, http.StatusBadRequest, failure{"node is empty: give an id or a name, or omit it to check this node"})
		return
	}
	check, err := a.opts.CanStop(r.Context(), adminapi.StopQuery{Node: query.Get("node"), AllowSingleReplica: allow})
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, check)
}
