package admin

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"chronik/actors/chaos"

	"chronik/protocol/adminapi"
)

// Chaos injects faults into the node. [chaos.Client] implements it.
type Chaos interface {
	// Inject starts a fault. The error is a *chaos.Refusal if a retry cannot succeed.
	Inject(ctx context.Context, r chaos.Request) (chaos.Fault, error)
	// Clear ends a fault immediately. It returns chaos.ErrNotFound if it is not active.
	Clear(ctx context.Context, id uint64) error
	// ClearAll ends all faults immediately and returns how many there were.
	ClearAll(ctx context.Context) (int, error)
	// Status returns the active and the recent faults.
	Status() chaos.Status
}

// ErrChaosForbidden results in status 403.
var ErrChaosForbidden = errors.New("this node does not let itself be broken: start it with --chaos to allow fault injection")

func chaosStatus(w http.ResponseWriter, r *http.Request, c Chaos) {
	status, hidden := c.Status(), hiddenFrom(r)
	status.Active, status.Ended = hidden.faults(status.Active), hidden.faults(status.Ended)
	answer(w, http.StatusOK, status)
}

func clearFaults(w http.ResponseWriter, r *http.Request, c Chaos) {
	n, err := c.ClearAll(r.Context())
	answerChaos(w, adminapi.Cleared{Cleared: n}, err)
}

func clearFault(w http.ResponseWriter, r *http.Request, c Chaos) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil {
		answer(w, http.StatusBadRequest, failure{"a fault's id is a number"})
		return
	}
	answerChaos(w, adminapi.Cleared{Cleared: 1}, c.Clear(r.Context(), id))
}

// withChaos rejects requests if fault injection is disabled or unavailable.
func (a api) withChaos(serve func(http.ResponseWriter, *http.Request, Chaos)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if a.opts.Chaos == nil {
			answer(w, http.StatusForbidden, failure{ErrChaosForbidden.Error()})
			return
		}
		c, err := a.opts.Chaos()
		if err != nil {
			answerChaos(w, nil, err)
			return
		}
		serve(w, r, c)
	}
}

func injectFault(w http.ResponseWriter, r *http.Request, c Chaos) {
	var req chaos.Request
	if !readJSON(w, r, &req) {
		return
	}
	f, err := c.Inject(r.Context(), req)
	answerChaos(w, f, err)
}

func answerChaos(w http.ResponseWriter, body any, err error) {
	refusal := (*chaos.Refusal)(nil)
	switch {
	case err == nil:
		answer(w, http.StatusOK, body)
	case errors.Is(err, ErrChaosForbidden):
		answer(w, http.StatusForbidden, failure{err.Error()})
	case errors.Is(err, chaos.ErrNotFound):
		answer(w, http.StatusNotFound, failure{err.Error()})
	case errors.As(err, &refusal):
		answer(w, http.StatusConflict, failure{err.Error()})
	default:
		answer(w, http.StatusServiceUnavailable, failure{err.Error()})
	}
}
