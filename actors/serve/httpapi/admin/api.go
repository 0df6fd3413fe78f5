package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"

	"chronik/protocol/adminapi"
)

type api struct{ opts Options }

func (a api) cluster(w http.ResponseWriter, r *http.Request) {
	c, err := a.opts.Cluster(r.Context())
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, hiddenFrom(r).cluster(c))
}

func (a api) change(w http.ResponseWriter, r *http.Request) {
	c := adminapi.Change{Action: r.PathValue("action")}
	switch c.Action {
	case adminapi.ActionTransfer, adminapi.ActionDrain, adminapi.ActionUndrain, adminapi.ActionRemove, adminapi.ActionRebalance, adminapi.ActionUpgrade:
	default:
		answer(w, http.StatusNotFound, failure{fmt.Sprintf("there is no action %q", c.Action)})
		return
	}
	if !readJSON(w, r, &c) {
		return
	}
	p, err := a.opts.Change(r.Context(), c)
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, p)
}

// readJSON decodes the body of a request. On failure it sends the error response and returns false.
func readJSON(w http.ResponseWriter, r *http.Request, into any) bool {
	if t, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || t != "application/json" {
		answer(w, http.StatusUnsupportedMediaType, failure{"the content type must be application/json"})
		return false
	}
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		answer(w, http.StatusBadRequest, failure{"the request is not understood: " + err.Error()})
		return false
	}
	return true
}

// failure is the body of every error response.
type failure struct {
	Error string `json:"error"`
}

func fail(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	if _, refused := errors.AsType[*adminapi.Refusal](err); refused {
		status = http.StatusConflict
	}
	answer(w, status, failure{err.Error()})
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body) //nolint:errcheck // the client went away
}
