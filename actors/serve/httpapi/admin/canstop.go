package admin

import (
	"cmp"
	"net/http"
	"strconv"
)

// StopQuery is a request to GET /api/v1/cluster/can-stop, with the query parameters node and
// allow_single_replica.
type StopQuery struct {
	// Node is a broker id or a node name; empty means the node that gets the request.
	Node string
	// AllowSingleReplica accepts that shards whose only replica is on the node go offline.
	AllowSingleReplica bool
}

// StopCheck reports whether every shard keeps its quorum if a node is stopped now. It reserves
// nothing: checks for two nodes can both succeed.
type StopCheck struct {
	Node    int32 `json:"node"`
	CanStop bool  `json:"can_stop"`
	// Reasons say why the node cannot be stopped, or why that is unknown.
	Reasons []string `json:"reasons"`
	// Warnings are conditions and consequences of stopping it.
	Warnings []string `json:"warnings"`
}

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
	check, err := a.opts.CanStop(r.Context(), StopQuery{Node: query.Get("node"), AllowSingleReplica: allow})
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, check)
}
