package admin

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"chronik/actors/chaos"
	"chronik/actors/serve/httpapi"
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

// ErrChaosForbidden is the error of a node that runs without --chaos.
var ErrChaosForbidden = httpapi.Errorf(http.StatusForbidden, "fault injection is disabled on this node: start it with --chaos")

// injector returns the fault injector, or why it is unavailable.
func (a api) injector() (Chaos, error) {
	if a.opts.Chaos == nil {
		return nil, ErrChaosForbidden
	}
	return a.opts.Chaos()
}

func (a api) chaosAvailable() error {
	_, err := a.injector()
	return err
}

// withInjector calls f with the fault injector and gives its error an HTTP status.
func withInjector[T any](a api, f func(Chaos) (T, error)) (result T, err error) {
	c, err := a.injector()
	if err != nil {
		return result, err
	}
	result, err = f(c)
	if _, refused := errors.AsType[*chaos.Refusal](err); refused {
		err = httpapi.Errorf(http.StatusConflict, "%v", err)
	} else if errors.Is(err, chaos.ErrNotFound) {
		err = httpapi.Errorf(http.StatusNotFound, "%v", err)
	}
	return result, err
}

func (a api) chaosStatus(r *http.Request) (chaos.Status, error) {
	return withInjector(a, func(c Chaos) (chaos.Status, error) {
		status, h := c.Status(), hiddenFrom(r)
		status.Active, status.Ended = h.faults(status.Active), h.faults(status.Ended)
		return status, nil
	})
}

func (a api) injectFault(r *http.Request, req chaos.Request) (chaos.Fault, error) {
	return withInjector(a, func(c Chaos) (chaos.Fault, error) { return c.Inject(r.Context(), req) })
}

func (a api) clearFaults(r *http.Request) (adminapi.Cleared, error) {
	n, err := withInjector(a, func(c Chaos) (int, error) { return c.ClearAll(r.Context()) })
	return adminapi.Cleared{Cleared: n}, err
}

func (a api) clearFault(r *http.Request) (adminapi.Cleared, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil {
		return adminapi.Cleared{}, httpapi.Errorf(http.StatusBadRequest, "fault id %q is not a number", r.PathValue("id"))
	}
	return withInjector(a, func(c Chaos) (adminapi.Cleared, error) { return adminapi.Cleared{Cleared: 1}, c.Clear(r.Context(), id) })
}
